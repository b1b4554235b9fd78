/** Tests `passphrase change` and `passphrase check` at a party that has already signed. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';

reuseProcesses();
const clusterFolder = clusterFolders();

test('a daemon starts with the new passphrase, and has its keys and idempotency keys', async () => {
  const names = ['alice', 'bob'];
  const { cwd } = await clusterFolder('passphrase', names, { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, names, () => ({ approval: 'auto' }));
  const run = (line: string) => daemons.run('alice', ...line.split(' '));
  const change = (file: string) => run(`passphrase change --new-passphrase-file ${file}`);
  const sign = async (key: string) =>
    resultIn(await run(`sign --json --message hi --idempotency-key ${key}`)).signature;
  writeFileSync(join(cwd, 'new'), 'the next passphrase\n', { mode: 0o600 });
  writeFileSync(join(cwd, 'short'), 'short', { mode: 0o600 });
  await daemons.startAll();
  resultIn(await run('keygen --json --curve Ed25519 --kinds text'));
  const signature = await sign('first');
  assert.equal((await run('passphrase check')).status, 0);
  assert.match((await change('new')).stderr, /the daemon of alice is running/);
  await daemons.stop('alice');
  assert.match((await run('passphrase change')).stderr, /give --new-passphrase-file/);
  assert.match((await change('typo')).stderr, /typo does not exist/);
  assert.match((await change('short')).stderr, /fewer than 8/);
  assert.match((await change('new')).stdout, /now has the new passphrase/);
  assert.match((await change('new')).stdout, /already has this passphrase/);
  assert.match((await run('passphrase check')).stderr, /wrong passphrase/);
  renameSync(join(cwd, 'new'), join(cwd, 'passphrase'));
  await daemons.startAll();
  assert.equal(await sign('first'), signature);
  assert.notEqual(await sign('second'), signature);
  await daemons.stopAll();
});
