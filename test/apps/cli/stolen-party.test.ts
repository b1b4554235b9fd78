/** Follows a theft with real daemons: a second machine, `certs lock`, and a replacement with a new key. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { chmodSync, cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { makeCertificates } from '#src/signer/certificates/trial-ca.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { keyFingerprint } from '#src/signer/network/certificate.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { freePort } from '../../support/network/ports.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const clusterFolder = clusterFolders();
let daemons: DaemonProcesses;
const at = (path: string): string => join(daemons.cwd, path);
const keyOf = (party: string): string =>
  keyFingerprint(createPrivateKey(readFileSync(at(`certs/${party}-key.pem`))));

function pinKeys(): void {
  const json = JSON.parse(readFileSync(at('cluster.json'), 'utf8'));
  for (const party of json.parties) party.public_key = keyOf(party.name);
  writeFileSync(at('cluster.json'), JSON.stringify(json));
}

before(async () => {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await clusterFolder('theft', PARTIES, { multiplication: 'ot', policy });
  // The script gets the same events and texts as a chat's webhook.
  writeFileSync(join(cwd, 'notify'), '#!/bin/sh\nprintf "%s\\n" "$(cat)" >>chat\n', { mode: 0o700 });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
    approval: 'auto',
    notify: [join(cwd, 'notify')],
    notifyEvents: ['two-machines', 'key-locked', 'key-unlocked', 'pin-changed'],
  }));
  pinKeys();
  cpSync(daemons.stateOf('bob'), at('copy'), { recursive: true });
  chmodSync(at('copy'), 0o700);
  await daemons.startAll();
  await succeeds('alice', 'keygen --name k --curve Ed25519 --kinds text');
});
after(() => daemons.stopAll());

async function succeeds(self: string, line: string): Promise<string> {
  const { status, stdout, stderr } = await daemons.run(self, ...line.split(' '));
  assert.equal(status, 0, `${line}: ${stderr}`);
  return stdout;
}

function chatOf(self: string, event: string): string[] {
  const file = join(daemons.stateOf(self), 'chat');
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line)).flatMap((each) => (each.event === event ? each.text : []));
}
const posted = (self: string, event: string): Promise<string> =>
  until(() => chatOf(self, event).at(-1), `${event} in the chat of ${self}`);

/** Waits until `self` has refused bob for his locked key. */
const refusesBob = (self: string): Promise<boolean> =>
  until(async () => {
    const { up, problem = '' } = (await daemons.status(self)).links.find(({ peer }) => peer === 'bob')!;
    assert.equal(up, false);
    return /was locked/.test(problem);
  }, `${self} refuses bob`);

test('two machines under one name show in every status and chat, also where only one of them dials', async () => {
  const json = JSON.parse(readFileSync(at('cluster.json'), 'utf8'));
  json.parties[2].address = `127.0.0.1:${await freePort()}`;
  writeFileSync(at('copy.json'), JSON.stringify(json), { mode: 0o600 });
  writeFileSync(at('copy/settings.json'), JSON.stringify({ listen: `127.0.0.1:${await freePort()}` }));
  const copy = daemons.command('bob', 'serve', '--state=copy', '--config=copy.json', '--json');
  await copy.prints(/"event":"serving"/);
  for (const self of ['alice', 'charlie']) {
    assert.match(await posted(self, 'two-machines'), /^Two machines under one name.*Party: `bob`/s);
    assert.match(await succeeds(self, 'status'), /two machines run under the name bob, as seen by alice\./);
  }
  await until(async () => /two machines/.test(await succeeds('bob', 'status')), 'the status of bob');
  copy.child.kill('SIGKILL');
  await copy.ended;
});

test('a lock takes effect at once, the others sign, and it is shown, recorded and posted', async () => {
  await daemons.linked();
  assert.match(await succeeds('alice', 'certs lock bob'), /✓ Locked.*every party.*charlie.*Freeze/s);
  await refusesBob('alice');
  const shown = await succeeds('alice', 'status');
  assert.match(shown, new RegExp(`Locked: +the key ${keyOf('bob').slice(0, 16)}… of bob`));
  assert.doesNotMatch(shown, /CA key/);
  assert.ok(
    daemons.records('alice').some((each) => each.event === 'key-locked' && each.publicKey === keyOf('bob')),
  );
  assert.match(await posted('alice', 'key-locked'), /Party: `bob`/);
  await succeeds('alice', 'sign --message m');
  assert.deepEqual(daemons.records('alice').find((each) => each.event === 'signing')?.quorum, [
    'alice',
    'charlie',
  ]);
  assert.equal(chatOf('alice', 'two-machines').length, 1);
});

test('a lock works without a daemon, and binds commands', async () => {
  await daemons.stop('charlie');
  await succeeds('charlie', 'certs lock bob');
  assert.match((await daemons.run('charlie', 'status')).stdout, /Locked: +the key/);
  const signing = daemons.command('charlie', 'sign', '--message=m', '--quorum=bob,charlie');
  await until(async () => {
    const { problem = '' } = (await daemons.status('bob')).links.find(({ peer }) => peer === 'charlie')!;
    return /was locked/.test(problem);
  }, 'the command refuses bob');
  signing.child.kill('SIGINT');
  await signing.ended;
});

test('a new key connects without unlocking, and its pin is recorded and posted, also after a stop', async () => {
  await daemons.stop('bob');
  const formerPin = keyOf('bob');
  for (const file of ['key', 'cert']) renameSync(at(`certs/bob-${file}.pem`), at(`stolen-${file}.pem`));
  await makeCertificates(loadCluster(at('cluster.json')));
  pinKeys();
  await daemons.call('alice', 'reload', {});
  await daemons.startAll();
  for (const self of PARTIES) {
    const changes = daemons.records(self).flatMap((each) => (each.event === 'pin-changed' ? each : []));
    assert.deepEqual(
      changes.map((each) => [each.peer, each.formerPin, each.pin]),
      [['bob', formerPin, keyOf('bob')]],
    );
    assert.match(await posted(self, 'pin-changed'), new RegExp(`${formerPin}.*${keyOf('bob')}`, 's'));
  }
  assert.match(await succeeds('alice', 'status'), /Locked: +the former key/);
});

test('a cluster file that pins the stolen key again does not admit it, even after a restart', {
  skip: !TORTURE,
}, async () => {
  await daemons.stop('bob');
  for (const file of ['key', 'cert']) renameSync(at(`stolen-${file}.pem`), at(`certs/bob-${file}.pem`));
  pinKeys();
  await daemons.call('alice', 'reload', {});
  await daemons.stop('charlie');
  await Promise.all([daemons.start('bob'), daemons.start('charlie')]);
  await Promise.all([refusesBob('alice'), refusesBob('charlie')]);
});

test('--off lifts the lock', async () => {
  assert.match(await succeeds('alice', 'certs lock bob --off'), /✓ Unlocked/);
  await daemons.linked('alice');
  await posted('alice', 'key-unlocked');
  assert.doesNotMatch(await succeeds('alice', 'status'), /Locked/);
});

test("status warns while the CA's key is on the machine of one party, and keeps its exit status", async () => {
  await daemons.stop('charlie');
  const warning = /CA key: +\S+rootCA-key\.pem is on this machine/;
  renameSync(at('certs/bob-key.pem'), at('elsewhere.pem'));
  assert.match(await succeeds('alice', 'status'), warning);
  const stopped = await daemons.run('charlie', 'status');
  assert.match(stopped.stdout, warning);
  assert.match(unfolded(stopped), /no daemon of charlie/);
  rmSync(at('certs/rootCA-key.pem'));
  assert.doesNotMatch(await succeeds('alice', 'status'), warning);
});
