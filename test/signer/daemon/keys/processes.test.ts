// Tests what commands report about the backups and the holders of a key, with daemon processes. Each test
// continues from the previous one.
import '../../../support/shortcuts.js';
import '../../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { writeRecoveryKey } from '../../../support/backups/settings.js';
import { assertSigned, DaemonProcesses } from '../../../support/daemons/daemon-processes.js';
import { freePort } from '../../../support/network/ports.js';
import { clusterFolders } from '../../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../../support/processes/reused-processes.js';
import { until } from '../../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let monitor: string;
/** alice's backup settings. The other parties want no backup at first. */
let backup: { readonly to: string; readonly folder: string };

/** Runs a command, asserts that it succeeds, and returns its output. */
async function run(self: PartyName, ...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await daemons.run(self, ...args);
  assert.equal(status, 0, stderr);
  return stdout;
}

before(async () => {
  const policy = { threshold: 2, of: PARTIES };
  const { cwd } = await makeFolder('keys', PARTIES, { multiplication: 'ot', policy });
  monitor = `127.0.0.1:${await freePort()}`;
  backup = { to: join(cwd, 'recovery.pub.pem'), folder: join(cwd, 'backups-of-alice') };
  mkdirSync(backup.folder);
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    presignatures: 0,
    approval: 'auto',
    approveAlso: ['reshare'],
    ...(self === 'alice' && { monitor, backup }),
  }));
  await run('alice', 'backup', 'keygen', '--type=p256', '--out=recovery');
  await daemons.startAll();
  await run('alice', 'keygen', '--name=treasury');
  await daemons.atRest();
});

test('refresh and reshare print the path of the backup that was written to the configured folder', async () => {
  for (const command of ['refresh', 'reshare']) {
    const earlier = readdirSync(backup.folder);
    const stdout = await run('alice', command);
    const file = readdirSync(backup.folder).find(
      (name) => name.endsWith('.backup') && !earlier.includes(name),
    );
    assert.ok(stdout.includes(`written to ${backup.folder}/${file}\n`), stdout);
    await daemons.atRest();
  }
});

test('`status` and the metrics of a daemon say whose backups are missing', async () => {
  const line = async () => /^Backups: +(.+)$/m.exec((await daemons.run('alice', 'status')).stdout)?.[1];
  assert.equal(await line(), 'MISSING for treasury (bob, charlie)');
  for (const self of ['bob', 'charlie']) {
    const to = writeRecoveryKey(daemons.cwd, self);
    rmSync(join(daemons.cwd, `${self}.key.pem`));
    await run(self, 'backup', 'setup', to);
  }
  await until(async () => (await daemons.status('alice')).backups.complete === 1, 'alice knows it');
  assert.equal(await line(), 'all shares of the key have a backup');
  const metrics = await (await fetch(`http://${monitor}/metrics`)).text();
  assert.match(metrics, /^ecdsa_mpc_keys_backed_up 1$/m);
});

test('a holder that was down during its removal cannot sign, and `keys forget` erases its share', async () => {
  await daemons.kill('charlie');
  await until(
    async () => (await daemons.status('alice')).links.some(({ up }) => !up),
    'alice misses charlie',
  );
  assert.match(
    await run('alice', 'reshare', '--policy={"and":["alice","bob"]}'),
    /is held by alice, bob now\n/,
  );
  await daemons.startAll();
  const items = [{ message: Buffer.from('pay') }];
  assertSigned(await daemons.request('bob', 'sign', { items }), 'pay');
  await assert.rejects(daemons.request('charlie', 'sign', { items }));
  await run('charlie', 'keys', 'forget', 'treasury');
  assert.deepEqual((await daemons.call('charlie', 'keys', {})).keys, []);
  await daemons.stopAll();
  assert.deepEqual((await daemons.verifyLogs()).faults, []);
});
