// Tests that `approvals setup` checks the consoles' addresses, and that the commands of
// docs/deploy/console.md move the consoles from localhost to a domain.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { before, test } from 'node:test';
import { freezeChallenge } from '#src/signer/approvals/people/freeze.js';
import { freePort } from '../../signer/network/node.js';
import { Authenticator, PEOPLE } from '../../support/approvals/approvals.js';
import { NO_BACKUP } from '../../support/backups/settings.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { WEB_DOMAIN, writeWebCertificate } from '../../support/network/web-certificate.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { blocksOf } from '../../support/programs/guide.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob'] as const;
type Party = (typeof PARTIES)[number];
type Name = keyof typeof PEOPLE;
const ports = { alice: await freePort(), bob: await freePort() };
const OLD = {
  rpId: 'localhost',
  alice: `http://localhost:${await freePort()}`,
  bob: `http://localhost:${await freePort()}`,
  devices: PEOPLE,
};
const NEW = {
  rpId: WEB_DOMAIN,
  alice: `https://alice.${WEB_DOMAIN}:${ports.alice}`,
  bob: `https://bob.${WEB_DOMAIN}:${ports.bob}`,
  devices: { ann: new Authenticator(), bea: new Authenticator(), cleo: new Authenticator() },
};
const [START = '', SERVE = '', INVITE = '', FINISH = ''] = (await blocksOf('deploy/console.md')).blocks.slice(
  -4,
);
const makeFolder = clusterFolders();
reuseProcesses();
let daemons: DaemonProcesses;

before(async () => {
  const { cwd } = await makeFolder('move', PARTIES, { multiplication: 'ot' });
  writeWebCertificate(cwd, `*.${WEB_DOMAIN}`);
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({}));
});

const known = (self: Party = 'alice') => daemons.call(self, 'approval-policy', {});
const settingsOf = (self: Party): string =>
  readFileSync(join(daemons.stateOf(self), 'settings.json'), 'utf8');

/** Runs a command, which must fail with `error` if that is given. */
async function run(self: Party, line: string, error?: RegExp): Promise<string> {
  const local = line
    .replace(/^ecdsa-mpc | charlie=\S+/g, '')
    .replace(/https:\/\/(\w+)\.mpc\.example\.org:9443/g, (_, party: Party) => NEW[party]);
  const ended = await daemons.run(self, ...local.split(' '));
  assert.equal(ended.status === 0, error === undefined, ended.stdout + ended.stderr);
  if (error) assert.match(unfolded(ended), error);
  return ended.stdout.trim();
}

const serveNew = (self: Party): Promise<string> =>
  run(self, `${SERVE.replace('alice', self)} --console-listen 127.0.0.1:${ports[self]}`);

async function restart(...parties: Party[]): Promise<void> {
  for (const self of parties) await daemons.stop(self);
  await daemons.startAll();
  for (const self of PARTIES)
    await until(async () => (await daemons.status(self)).links[0]?.version, 'a greeting');
}

/** Calls a console's API in the same way as its web page. */
async function post(
  origin: string,
  path: string,
  body: object,
  session = '',
): Promise<Record<string, string>> {
  const { host, port, protocol } = new URL(origin);
  const [ca, headers] = [
    readFileSync(join(daemons.cwd, 'web.pem')),
    { host, authorization: `Bearer ${session}` },
  ];
  const request = (protocol === 'https:' ? https : http).request({
    host: '127.0.0.1',
    port,
    path,
    method: 'POST',
    headers,
    ca,
    agent: false,
  });
  const [response] = await once(request.end(JSON.stringify(body)), 'response');
  const answer = (await json(response)) as Record<string, string>;
  if (response.statusCode !== 200) throw new Error(answer.message);
  return answer;
}

async function enrol(site: typeof OLD, person: Name, self: Party): Promise<string> {
  const [origin = '', secret = ''] = (await run(self, INVITE.replace('ann', person))).split('/#/invitation/');
  assert.equal(origin, site[self]);
  const { passkey } = site.devices[person];
  const { challenge = '', rpId = '', ...signed } = await post(origin, '/invitation', { secret, passkey });
  const proof = { person, ...signed, ...site.devices[person].sign(challenge, { origin, rpId }) };
  await post(origin, '/invitation', { secret, passkey, proof });
  return secret;
}

async function signIn(site: typeof OLD, person: Name, self: Party): Promise<string> {
  const { ticket, challenge } = await post(site[self], '/sign-in-challenge', { person });
  const proof = site.devices[person].sign(challenge!, { origin: site[self], rpId: site.rpId });
  return (await post(site[self], '/sign-in', { person, ticket, ...proof })).session!;
}

async function give(site: typeof OLD, person: Name, self: Party, id: string): Promise<unknown> {
  await until(() => daemons.call(self, 'explain', { id }).catch(() => false), 'the request');
  const decided = {
    person,
    decision: 'approved',
    until: Date.now() + 3_600_000,
    policy: (await known()).hash!,
  } as const;
  const approval = site.devices[person].approve(id, decided, { origin: site[self], rpId: site.rpId });
  return await daemons.call(self, 'give-approval', { id, approval });
}

/**
 * Runs a command that ann and bea approve at `site`. Checks that the other site's passkeys and addresses are
 * refused.
 */
async function approved(site: typeof OLD, line: string): Promise<void> {
  const id = await run('alice', `${line} --detach`);
  const other = site === OLD ? NEW : OLD;
  await assert.rejects(give(other, 'ann', 'alice', id), /no such passkey/);
  await assert.rejects(give({ ...other, devices: site.devices }, 'ann', 'alice', id), { code: 'FORBIDDEN' });
  for (const self of PARTIES) await signIn(site, 'ann', self);
  await give(site, 'ann', 'alice', id);
  await give(site, 'bea', 'bob', id);
  await run('alice', `requests ${id} --wait`);
  await daemons.atRest();
}

test('setup fails and changes nothing if passkeys cannot work', async () => {
  const setup = 'approvals setup ann bea';
  await serveNew('alice');
  await restart();
  await run('bob', setup, /bob serves no console/);
  await run('alice', setup, /bob serves no console/);
  await run('bob', 'console setup https://127.0.0.1:9443', /IP address/);
  assert.equal(settingsOf('bob'), JSON.stringify(NO_BACKUP));
  await run('bob', `console setup ${OLD.bob}`);
  await run('bob', setup, /restart the daemon/);
  await restart('bob');
  await run('alice', setup, /no common domain/);
  writeWebCertificate(daemons.cwd, 'other.test');
  await run('alice', 'reload');
  await run('alice', setup, /does not cover alice/);
  await until(async () => !(await known('bob')).consoles.alice, 'the report of alice');
  await run('bob', setup, /alice serves no console, or its certificate/);
  for (const self of PARTIES) assert.equal((await known(self)).hash, undefined);
  writeWebCertificate(daemons.cwd, `*.${WEB_DOMAIN}`);
  await run('alice', 'reload');
});

test('an address can be corrected until there are approvers, and an invitation enrols one passkey', async () => {
  const { rpId, alice, bob } = NEW;
  const text = JSON.stringify({
    version: 1,
    previous: null,
    rpId,
    consoles: { alice, bob },
    people: {},
    rules: [],
  });
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text });
  await enrol(NEW, 'ann', 'alice');
  await run('alice', `console setup ${OLD.alice}`);
  await restart('alice');
  for (const self of PARTIES)
    assert.match(await run(self, 'approvals setup --timeout 1s', /./), /phones cannot reach localhost/);
  assert.deepEqual((await known()).enrolments, []);
  let secret = '';
  for (const name of ['ann', 'bea', 'cleo'] as const)
    for (const self of PARTIES) secret = await enrol(OLD, name, self);
  await assert.rejects(
    post(OLD.bob, '/invitation', { secret, passkey: new Authenticator().passkey }),
    /has been used/,
  );
  await assert.rejects(post(OLD.alice, '/invitation', { secret }), /expired/);
  await assert.rejects(post(OLD.bob, '/session', { link: secret }), /expired/);
  await assert.rejects(post(OLD.bob, '/challenge', {}, secret), /signed out/);
  const hash = (await run('alice', `approvals setup ann bea cleo --hash ${'0'.repeat(64)}`, /--hash/)).slice(
    -64,
  );
  await run('alice', `approvals setup ann bea cleo --hash ${hash}`);
  await run('bob', `approvals setup --hash ${hash}`);
});

test('setup reports a console whose address was changed by hand', async () => {
  const settings = JSON.parse(settingsOf('alice'));
  daemons.configure('alice', { ...settings, console: { ...settings.console, origin: NEW.alice } });
  await run('alice', 'approvals setup', /the approval policy expects http:\/\/localhost.*move-consoles/s);
  daemons.configure('alice', settings);
});

test('a move that is cancelled halfway locks nobody out', async () => {
  await run('alice', FINISH, /no move of the consoles/);
  await run('alice', `approvals move-consoles alice=${NEW.alice}`, /no common domain/);
  await approved(OLD, START);
  await run(
    'alice',
    `console setup ${NEW.alice} --console-listen 127.0.0.1:${new URL(OLD.alice).port}`,
    /still need port/,
  );
  await serveNew('alice');
  await restart('alice');
  await run('alice', FINISH, /bob is offline, or does not serve/);
  await approved(OLD, 'approvals move-consoles --cancel');
  assert.ok((await run('alice', INVITE)).startsWith(OLD.alice));
  assert.deepEqual((await daemons.status('alice')).approvalPolicy.consolesElsewhere, []);
});

test('a move waits for every approver, and keeps suspensions and freezes', async () => {
  await approved(OLD, 'keygen --name k --curve Ed25519 --kinds text');
  const frozen = {
    key: (await daemons.call('alice', 'keys', {})).keys[0]!.keyId,
    policy: (await known()).hash!,
    id: '1'.repeat(32),
  };
  const proof = PEOPLE.cleo.sign(Buffer.from(freezeChallenge(frozen)).toString('base64url'), {
    origin: OLD.alice,
  });
  await daemons.call('alice', 'give-freeze', { freeze: { person: 'cleo', ...frozen, ...proof } });
  await run('bob', 'approvals suspend cleo');
  await approved(OLD, START);
  await serveNew('bob');
  await restart('bob');
  const isConfirmed = async (count: number): Promise<unknown> => {
    for (const self of PARTIES)
      if ((await known(self)).nextEnrolments!.filter(({ confirmedAt }) => confirmedAt.length).length < count)
        return false;
    return true;
  };
  for (const name of ['ann', 'bea'] as const) for (const self of PARTIES) await enrol(NEW, name, self);
  await enrol(NEW, 'cleo', 'alice');
  await until(() => isConfirmed(2), 'two passkeys');
  await run('alice', FINISH, /: cleo would be locked out/);
  await run('alice', 'approvals add-person ann', /only after the consoles have moved/);
  await enrol(NEW, 'cleo', 'bob');
  await until(() => isConfirmed(3), 'three passkeys');
  await approved(OLD, FINISH);

  await serveNew('bob');
  assert.doesNotMatch(settingsOf('bob'), /localhost/);
  await restart('bob');
  for (const self of PARTIES) {
    await assert.rejects(signIn(NEW, 'cleo', self), /suspended/);
    assert.match(await run(self, 'status'), /Frozen: .*cleo/);
  }
  await approved(NEW, 'keys unfreeze k');
  await daemons.stopAll();
  assert.deepEqual((await daemons.verifyLogs()).faults, []);
});
