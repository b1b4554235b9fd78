// Tests the move of the setting `api.nodes` to `nodes`.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { migrateSettings } from '#src/apps/cli/migrate-settings.js';
import { ApiNodesError } from '#src/signer/config/node-list.js';
import { loadSettings } from '#src/signer/config/settings.js';
import { withApiNodesMoved } from '#src/signer/migrations/files/settings.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { onFaultyDisk } from '../../support/storage/faulty-disk.js';
import { freePort } from '../network/node.js';

const { cwd } = await clusterFolders()('api-nodes', ['alice', 'bob'], { multiplication: 'ot' });
const daemons = await DaemonProcesses.prepare(cwd, ['alice'], () => ({}));
after(() => daemons.stopAll());
const stateFolder = daemons.stateOf('alice');
const path = join(stateFolder, 'settings.json');
const read = (): string => fs.readFileSync(path, 'utf8');

const address = `127.0.0.1:${await freePort()}`;
const url = `http://127.0.0.1:${await freePort()}/SECRET`;
const [first, second, third] = [1, 10, 8453].map((chain) => ({ chain, url }));
const OLD = { nodes: [third, first], api: { address, nodes: [first, second] } };

test('the entries go to the front, each node stays once, and the rest of the text is kept', () => {
  const start = '{\n\t"keepResults":   "8d",';
  const moved = withApiNodesMoved(start + JSON.stringify(OLD).slice(1))!;
  assert.ok(moved.startsWith(start));
  assert.deepEqual(JSON.parse(moved), { keepResults: '8d', nodes: [first, second, third], api: { address } });
  assert.deepEqual(JSON.parse(withApiNodesMoved(JSON.stringify({ api: OLD.api }))!).nodes, [first, second]);
  assert.equal(withApiNodesMoved(JSON.stringify({ ...OLD, nodes: url })), undefined);
});

test('a command names the upgrade step, and quotes no URL', async () => {
  daemons.configure('alice', OLD);
  const { stderr } = await daemons.run('alice', 'nodes');
  assert.match(stderr, /api\.nodes is no longer a setting.*front of/s);
  assert.doesNotMatch(stderr, /SECRET/);
});

test('a read-only file is left to the operator', ({ mock }) => {
  daemons.configure('alice', OLD);
  const before = read();
  // File modes do not stop root, who may be running the tests.
  mock.method(fs, 'accessSync', () => {
    throw Object.assign(new Error('denied'), { code: 'EACCES' });
  });
  syncBuiltinESMExports();
  try {
    assert.throws(() => migrateSettings(new ApiNodesError(path)), ApiNodesError);
  } finally {
    mock.restoreAll();
    syncBuiltinESMExports();
  }
  assert.equal(read(), before);
});

test('root does not replace a file whose mode is read-only', () => {
  daemons.configure('alice', OLD);
  const before = read();
  fs.chmodSync(path, 0o400);
  try {
    assert.throws(() => migrateSettings(new ApiNodesError(path)), ApiNodesError);
  } finally {
    fs.chmodSync(path, 0o600);
  }
  assert.equal(read(), before);
});

test('a kill at any write leaves the old or the new settings', () => {
  for (let at = 0, isDone = false; !isDone; at += 1) {
    daemons.configure('alice', OLD);
    const before = read();
    const migrate = (): unknown => migrateSettings(new ApiNodesError(path));
    isDone = onFaultyDisk(migrate, { at, kind: 'dies writing' }).error === undefined;
    if (read() === before) migrate();
    assert.deepEqual(loadSettings({ stateFolder }).nodes, [first, second, third]);
  }
});

test('a start that fails leaves the settings that the previous release can read', async () => {
  daemons.configure('alice', { ...OLD, monitor: address });
  const before = read();
  assert.match((await daemons.run('alice', 'serve')).stderr, /EADDRINUSE/);
  assert.equal(read(), before);
});

test('a daemon moves the entries when it starts, and uses them', async () => {
  daemons.configure('alice', OLD);
  await daemons.start('alice');
  const { nodes } = await daemons.call('alice', 'nodes', {});
  assert.deepEqual(
    nodes.map(({ chain }) => chain),
    [1, 10, 8453],
  );
  await daemons.stopAll();
  assert.deepEqual(loadSettings({ stateFolder }).nodes, [first, second, third]);
});
