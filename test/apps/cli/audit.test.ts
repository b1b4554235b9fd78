/**
 * Tests the `ecdsa-mpc audit` commands, including on a log that is being written and on logs that fail
 * verification.
 */
import assert from 'node:assert/strict';
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { AuditLog } from '#src/signer/storage/audit/log.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command, type Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import {
  everything,
  forgedLines,
  linesIn,
  requestId,
  signature,
  textOf,
  writeLog,
} from '../../support/storage/audit-logs.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();

let cwd: string;
const path = (...names: string[]): string => join(cwd, ...names);
const stateOf = (party: string): string => path('state', party);
const run = (...args: string[]): Promise<Ended> => command(['audit', ...args], { cwd });

/**
 * The test logs declare an old format, because their request ids are made up and only old formats allow that.
 */
const openedOld = (party: string): AuditEvent => ({ event: 'opened', party, version: '0.2.1', format: 3 });

before(async () => {
  ({ cwd } = await makeFolder('audit', PARTIES));
  for (const party of PARTIES) {
    mkdirSync(stateOf(party), { recursive: true, mode: 0o700 });
    writeLog(stateOf(party), party, everything(party).with(0, openedOld(party)));
  }
});

const headOf = (party: string): string => JSON.parse(linesIn(stateOf(party)).at(-1)!).hash;

/**
 * Asserts that a command exits with `status`. Returns the lines of its standard output and standard error.
 */
async function ends(ended: Promise<Ended>, status: number) {
  const { status: found, stdout, stderr } = await ended;
  assert.equal(found, status, stderr);
  const linesOf = (text: string): string[] => text.split('\n').slice(0, -1);
  return { out: linesOf(stdout), err: linesOf(stderr) };
}

test("verify: checks this party's log, even while its daemon writes to it", async () => {
  using daemon = AuditLog.open(stateOf('alice'), 'alice');
  daemon.append(openedOld('alice'));
  daemon.sync();
  const { out, err } = await ends(run('verify', '--self=alice'), 0);
  assert.deepEqual(err, []);
  assert.deepEqual(out, [
    ...['state/alice/audit.log', '  Party:       alice', '  Records:     18', '  Requests:    5'],
    ...['  Signatures:  1', '  Approved:    1 by "approval": "auto"'],
    '  Older:       5 requests of versions before 0.3, whose ids cannot be computed again',
    ...[`  Head:        18 ${daemon.head.hash}`, '✓ The log is valid'],
  ]);
  copyFileSync(path('state', 'alice', 'audit.log'), path('copy.log'));
  appendFileSync(path('copy.log'), '{"n":1');
  const copy = await ends(run('verify', 'copy.log'), 0);
  assert.match(copy.out.at(-2)!, /Unfinished: {2}6 bytes of a record/);
  daemon.append({ event: 'closed' });
  daemon.sync();
});

test('verify: checks the logs of several parties, and heads that were saved earlier', async () => {
  const logs = PARTIES.map((party) => join('state', party, 'audit.log'));
  const contains = PARTIES.flatMap((party) => ['--contains', headOf(party)]);
  const { out } = await ends(run('verify', ...logs, ...contains), 0);
  assert.equal(out.at(-1), '✓ The logs are valid and consistent');
  const json = await ends(run('verify', '--json', ...logs), 0);
  const { event, logs: reports, faults } = JSON.parse(json.out.join('\n'));
  assert.deepEqual([event, faults], ['audit-verify', []]);
  assert.deepEqual(
    reports.map(({ party, head }: { party: string; head: { hash: string } }) => [party, head.hash]),
    PARTIES.map((party) => [party, headOf(party)]),
  );
});

test('verify: reports errors by file and line, and exits with status 2', async () => {
  const lines = linesIn(stateOf('bob'));
  writeFileSync(path('changed.log'), textOf(lines.with(4, lines[4]!.replace('"epoch":1', '"epoch":2'))));
  const changed = await ends(run('verify', 'changed.log'), 2);
  assert.deepEqual(changed.out.slice(-2), [
    '✗ changed.log, line 5: has another hash than it says: it was changed',
    `✗ changed.log, line 6: is done, and the signing of ${requestId(1)} has not begun`,
  ]);
  assert.equal(changed.err[0], 'ecdsa-mpc: 2 errors in the audit logs');
  assert.match(changed.err[1]!, /^hint: keep the files/);

  writeFileSync(path('cut.log'), textOf(lines.slice(0, 4)));
  await ends(run('verify', 'cut.log'), 0);
  const head = headOf('bob');
  const cut = await ends(run('verify', 'cut.log', '--contains', head.toUpperCase()), 2);
  assert.ok(cut.out.at(-1)!.startsWith(`✗ cut.log: there is no record with the hash ${head}: `));
  const other = join('state', 'alice', 'audit.log');
  const both = await ends(run('verify', 'cut.log', other), 3);
  assert.match(
    both.out.at(-2)!,
    /^! Missing in the log of bob: 3 requests that other logs mention, the first one /,
  );
  const [, accept = ''] = /add (--lost bob=\S+)$/.exec(both.err[1]!)!;
  const accepted = await ends(run('verify', 'cut.log', other, ...accept.split(' ')), 0);
  assert.deepEqual(accepted.out.slice(-2), [
    '0 of 1 signatures are confirmed by the logs of all their signers',
    '✓ The logs are valid and consistent',
  ]);
});

test('verify: fails for a state folder without a log', async () => {
  mkdirSync(path('empty'), { mode: 0o700 });
  const { out, err } = await ends(run('verify', '--state', 'empty'), 2);
  assert.deepEqual([out, err[0]], [[], 'ecdsa-mpc: the state folder has no audit log']);
});

test('show: prints all records or those of one request, as text or as JSON', async () => {
  const { out } = await ends(run('show', '--self=bob'), 0);
  const lines = linesIn(stateOf('bob'));
  assert.equal(out.length, lines.length);
  const { time } = JSON.parse(lines[7]!);
  const reason = 'reason="it’s “time”"';
  assert.equal(out[7], `8 ${time} decided id=${requestId(2)} decision=approved by=user ${reason}`);
  const json = await ends(run('show', '--json', '--state', stateOf('bob')), 0);
  const parsed = (each: readonly string[]) => each.map((line) => JSON.parse(line));
  assert.deepEqual(parsed(json.out), parsed(lines));
  const one = await ends(run('show', '--json', '--self=bob', '--request', requestId(1)), 0);
  assert.deepEqual(one.out, lines.slice(2, 2 + signature(1, 'bob').length));
});

test('show: quotes a note and decoded fields, so that they cannot imitate other fields', async () => {
  const id = requestId(1);
  const facts = [{ to: ['0x35', '0x66'], amount: '0.5' }, { subject: 'x to=0x77\u202e' }];
  const read: AuditEvent = { event: 'facts', id, note: 'a "b"\n\u0430', facts };
  writeFileSync(path('facts.log'), textOf(forgedLines('bob', [openedOld('bob'), read])));
  const { out } = await ends(run('show', 'facts.log'), 0);
  assert.equal(
    out[1]!.split(`${id} `)[1],
    'note="a \\"b\\"\\u{a}\u0430" 1.to=0x35,0x66 1.amount=0.5 2.subject="x to=0x77\\u{202e}"',
  );
});

test('show: stops at the first invalid line', async () => {
  const lines = linesIn(stateOf('bob'));
  writeFileSync(path('dropped.log'), textOf(lines.toSpliced(3, 1)));
  const { out, err } = await ends(run('show', 'dropped.log', '--json'), 2);
  assert.deepEqual(out, lines.slice(0, 3));
  assert.deepEqual(err, [
    'ecdsa-mpc: dropped.log, line 4: has number 5, and should have 4',
    'hint: see all errors with `ecdsa-mpc audit verify dropped.log`',
  ]);
});

test('reports usage errors with a hint', async () => {
  const isRefused = async (args: string[], message: RegExp, hint: RegExp): Promise<void> => {
    const { out, err } = await ends(run(...args), 2);
    assert.deepEqual(out, []);
    assert.match(err[0]!, message);
    assert.match(err[1]!, hint);
  };
  await isRefused(['verify'], /--self is missing/, /--self alice, .*or name a file$/);
  await isRefused(['verify', '--self=dave'], /dave/, /./);
  await isRefused(['show', 'nowhere.log'], /nowhere.log does not exist/, /check the name/);
  await isRefused(['verify', '--lost=bob', 'x'], /'bob' is invalid/, /write a party and a time/);
  await isRefused(['verify', '--contains=abc', 'x'], /'abc' is invalid/, /64 hex digits of a head/);
});

test('verify and show never change a log', async () => {
  const file = join(stateOf('charlie'), 'audit.log');
  appendFileSync(file, 'x');
  const bytes = readFileSync(file);
  await ends(run('verify', '--self=charlie'), 0);
  await ends(run('show', '--self=charlie'), 0);
  assert.deepEqual(readFileSync(file), bytes);
});
