/**
 * Tests which servers a rule's `host` matches, for the sorts of lines that real `known_hosts` files contain.
 */

import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { parseKnownHosts } from '#src/policy/catalog/known-hosts.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { withAny } from '../../support/approvals/any.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { policyWith } from '../../support/approvals/people.js';
import { keyOn } from '../../support/input/content.js';
import {
  certificateContent,
  edwardsKey,
  FOR_HOST,
  keyBlob,
  loginContent,
  principals,
  string,
  strings,
} from '../../support/programs/ssh.js';

const blob = keyBlob(p256.Point.BASE.multiply(7n).toBytes(false));
const [server, other, authority] = [edwardsKey(), edwardsKey(), edwardsKey()];
const LOGIN = loginContent(blob, server.blob);

/** Builds `known_hosts` lines with the server's key, one line for each list of names. */
const linesOf = (...lists: readonly string[]): string[] => lists.map((names) => `${names} ${server.line}`);

function hashed(name: string): string {
  const salt = randomBytes(20);
  return `|1|${salt.toString('base64')}|${createHmac('sha1', salt).update(name).digest('base64')}`;
}

const read = (lines: readonly string[], login: Uint8Array = LOGIN) =>
  decodeMessage('ssh', login, { key: keyOn('P-256', 7n), hosts: parseKnownHosts(lines.join('\n')) });

/**
 * Evaluates a login against a rule with these conditions. Returns `approved`, or the reasons for refusing.
 */
async function said(conditions: object, lines: readonly string[], login?: Uint8Array): Promise<string> {
  const rule = { name: 'it', operation: 'sign', approvals: 0, ...withAny(conditions) };
  const messages = [{ kind: 'ssh', ...(await read(lines, login)) }];
  const policy = parseApprovalPolicy(policyWith(rule), 'it');
  const { decision, verdicts } = evaluatePolicy(policy, { from: 'alice', operation: 'sign', messages }, [], {
    now: new Date(),
    spent: () => '0',
  });
  return verdicts[0]!.reasons.join('; ') || decision;
}

type Host = string | readonly string[];

/** Asserts that each `host` value in `yes` allows the login, and that each value in `no` does not. */
async function check(
  lines: readonly string[],
  yes: readonly Host[],
  no: readonly Host[],
  login?: Uint8Array,
) {
  for (const host of yes) assert.equal(await said({ host }, lines, login), 'approved', String(host));
  for (const host of no) assert.match(await said({ host }, lines, login), / is not /, String(host));
}

test('a server matches by any name on its line, and by its fingerprint', async () => {
  const names = 'web1,web1.example.com,10.0.0.5';
  const lines = ['# web1:22 SSH-2.0-OpenSSH_9.2p1', `${names} ${other.line}`, ...linesOf(names)];
  await check(
    lines,
    ['web1', 'WEB1.example.com', '10.0.0.5', '*.example.com', '10.0.0.*', names, server.fingerprint],
    ['web', 'web2,10.0.0.5', '*', '*.com', other.fingerprint, server.fingerprint.toLowerCase()],
  );
  const { summary, facts } = await read(lines);
  assert.deepEqual([summary, facts.host], [`a login as "deploy" on ${names}`, names]);
  assert.equal(await said({ host: 'db' }, lines), 'the server web1 is not db');
});

test("lines that repeat a server's names count as the same server", async () => {
  const lines = linesOf(
    'web1',
    '10.0.0.5',
    hashed('web1'),
    'WEB1,10.0.0.6',
    'web1,web1.example.com,10.0.0.5',
  );
  for (const each of [lines, lines.toReversed()])
    await check(each, ['web1', 'web1.example.com', '10.0.0.5', '10.0.0.6', server.fingerprint], ['web2']);
  assert.equal((await read(lines)).facts.host, 'web1');
});

test('a host key that two servers share satisfies only a rule that names both', async () => {
  for (const lines of [
    linesOf('staging', 'production'),
    linesOf('production', 'staging'),
    linesOf('staging,10.0.0.5', 'production,10.0.0.5'),
    linesOf('web,staging', 'web,production', 'web'),
    linesOf('staging', hashed('production')),
    linesOf(hashed('staging'), 'production'),
    linesOf('[staging]:2222', '[production]:2222'),
  ])
    await check(lines, [['staging', 'production']], ['staging', 'production', server.fingerprint]);
  await check(linesOf('a,b', 'c,d', 'a,c'), [['a', 'd']], [['b', 'd']]);
  await check(linesOf('staging', '10.0.0.9'), [['staging', '10.0.0.9']], ['staging']);
  await check(linesOf('a.example.com', 'b.example.com'), ['*.example.com'], ['a.example.com']);
});

test('approvers, hooks and denials show every server that has the host key', async () => {
  const lines = linesOf('staging,10.0.0.5', 'production');
  const { summary, fields, facts } = await read(lines);
  assert.equal(
    summary,
    'a login as "deploy" on ANY of 2 servers that share a host key: staging,10.0.0.5 or production',
  );
  assert.deepEqual(fields.slice(1, 3), [
    { name: 'server', value: 'staging,10.0.0.5' },
    { name: 'or server', value: 'production' },
  ]);
  assert.equal(facts.host, 'staging,10.0.0.5 production');
  assert.equal(
    await said({ host: 'staging' }, lines),
    'the servers staging and production share the host key, and production is not staging',
  );
  const fleet = await read(linesOf(...Array.from({ length: 300 }, (_, at) => `web${at}`)));
  assert.match(fleet.summary, /ANY of 300 servers .*: web0 or web1 or web2 or 297 more$/);
  assert.equal(fleet.fields.filter(({ name }) => name === 'or server').length, 299);
});

test('evaluates claimedHost in the same way as host', async () => {
  const signature = server.sign(Buffer.alloc(32, 9));
  const login = strings('session-bind@openssh.com', server.blob, signature, loginContent(blob, undefined));
  const by = (conditions: object, ...lists: string[]) =>
    said({ allow: 'unbound-logins', ...conditions }, linesOf(...lists), login);
  assert.equal(await by({ claimedHost: 'forge' }, 'git,forge'), 'approved');
  assert.match(await by({ claimedHost: 'forge' }, 'forge', 'live'), /claimed servers forge and live share/);
  assert.equal(await by({ host: 'forge' }, 'forge'), 'the server is not known');
});

test('a rule may omit the port, unless the same host has a different key on another port', async () => {
  const own = linesOf('[git.example.com]:2222');
  const [bare, full] = ['git.example.com', '[Git.example.com]:2222'];
  await check([...own, `${full} ${other.line}`], [bare, full, '*.example.com'], ['[git.example.com]:22']);
  await check([...own, ...linesOf(bare), `${bare} ${other.line}`], [bare], [full]);
  for (const names of [bare, '[git.example.com]:2223', hashed(bare), '*.example.com', '@cert-authority *'])
    await check([...own, `${names} ${other.line}`], [full], [bare, '*.example.com']);
  await check(linesOf('[gate]:2201', '[gate]:2202'), [['[gate]:2201', '[gate]:2202']], ['[gate]:2201']);
});

test('a hashed name matches that name, and a key with only hashed names also matches by fingerprint', async () => {
  const one = linesOf(hashed('web1.example.com'));
  await check(one, ['Web1.example.com', server.fingerprint], ['web2.example.com', '*.example.com']);
  assert.match((await read(one)).summary, /on a server with a hashed name, SHA256:/);
  const two = linesOf(hashed('web1'), hashed('10.0.0.5'));
  await check(two, [['web1', '10.0.0.5'], server.fingerprint], ['web1']);
  assert.equal((await read(two)).facts.host, server.fingerprint);
});

test('for a key with very many lines, hashed names and names with ports are not resolved as aliases', async () => {
  const fleet = (count: number): string[] => Array.from({ length: count }, (_, at) => `n${at}.example.com`);
  const twice = (count: number) => linesOf(...fleet(count), ...fleet(count).map(hashed));
  const withPorts = (count: number) => fleet(count).map((name) => `[${name}]:2222`);
  for (const lines of [twice(64), linesOf(...withPorts(64))]) await check(lines, ['*.example.com'], []);
  await check(twice(65), [fleet(65)], ['*.example.com']);
  await check(linesOf(...withPorts(65)), [withPorts(65)], ['*.example.com']);
  assert.equal((await read(linesOf(...fleet(1000), ...fleet(1000)))).facts.servers!.length, 1000);
});

test('a pattern in known_hosts counts as many servers, and a negated name as none', async () => {
  const no = ['web.example.com', '*.*.com', server.fingerprint];
  await check(linesOf('*.example.com'), ['*.example.com'], no);
  await check(linesOf('staging,prod?'), [['staging', 'prod?'], 'staging,prod?'], ['staging']);
  await check(linesOf('web,lab,!lab'), ['web'], ['lab', '!lab']);
  await check([...linesOf('web'), `@revoked * ${server.line}`], [], ['web']);
});

test('a host certificate gives a server only the names for which its CA is trusted', async () => {
  const names = principals('web.example.com', 'www.example.com', 'bank.example.org');
  const content = certificateContent(authority.blob, {
    ...FOR_HOST,
    key: string(server.point),
    principals: names,
  });
  const login = loginContent(blob, Buffer.concat([content, string(authority.sign(content))]));
  const trust = `@cert-authority *.example.com ${authority.line}`;
  for (const lines of [[trust], [trust, ...linesOf('www.example.com')]])
    await check(lines, ['web.example.com', 'www.example.com'], ['bank.example.org'], login);
  const atPort = [trust, ...linesOf('[web.example.com]:2222')];
  await check(atPort, ['web.example.com'], ['www.example.com'], login);
  await check([...atPort, `[web.example.com]:2223 ${other.line}`], [], ['web.example.com'], login);
  const both = ['staging', 'web.example.com'];
  await check([trust, ...linesOf('staging')], [both], both, login);
});

test('policy tests can describe aliases and a shared host key', () => {
  const rules = [{ name: 'it', operation: 'sign', host: 'staging', approvals: 0 }];
  const tests = Object.entries({ 'staging,10.0.0.5': 'approved', 'staging production': 'rejected' }).map(
    ([host, expect]) => ({
      name: host,
      request: { operation: 'sign', from: 'alice', kind: 'ssh', host },
      expect,
    }),
  );
  assert.equal(readApprovalPolicy(JSON.stringify({ ...policyFile(), rules, tests }), 'it').tests.length, 2);
});

test('a clone that is listed with only one type of host key counts for the other keys of its original', async () => {
  const lines = [...linesOf('web'), `web ${other.line}`];
  assert.equal(await said({ host: 'web' }, lines), 'approved');
  assert.match(await said({ host: 'web' }, [...lines, `prod ${other.line}`]), /prod/);
  assert.equal(await said({ host: ['web', 'prod'] }, [...lines, `prod ${other.line}`]), 'approved');
});
