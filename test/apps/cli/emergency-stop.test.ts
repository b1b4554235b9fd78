/**
 * Tests that commands reach a running daemon, and that a key can be frozen, even if the configuration is
 * damaged or missing.
 */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { z } from 'zod';
import { isEmergency } from '#src/apps/endpoints/control/calls.js';
import { ask } from '#src/apps/endpoints/control/client.js';
import { socketsOf } from '#src/apps/endpoints/control/location.js';
import { ControlServer } from '#src/apps/endpoints/control/server.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const clusterFolder = clusterFolders();
let daemons: DaemonProcesses;
const at = (path: string): string => join(daemons.cwd, path);

before(async () => {
  const { cwd } = await clusterFolder('stop', PARTIES, { multiplication: 'ot' });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'auto' }));
  mkdirSync(at('run'), { mode: 0o700 });
  daemons.configure('bob', { approval: 'auto', control: at('run/bob.sock') });
  await Promise.all(PARTIES.map((self) => daemons.start(self)));
  await daemons.linked('alice');
  await succeeds('alice', 'keygen --name k --curve Ed25519 --kinds text');
});
after(() => daemons.stopAll());

async function succeeds(self: string, line: string): Promise<string> {
  const { status, stdout, stderr } = await daemons.run(self, ...line.split(' '));
  assert.equal(status, 0, `${line}: ${stderr}`);
  return stdout;
}

const UNRELATED = [
  { notify: ['gone'] },
  { approval: { command: ['gone'] } },
  { approval: { command: ['gone'], input: 'messages' } },
  { backup: { to: 'gone' } },
  { monitor: 1, unknown: 1 },
];

/**
 * For each kind of damage to the configuration: freezes the key, runs the commands `more`, repairs the files,
 * and checks that the freeze took effect.
 */
async function freezeUnderDamage(self: string, more: readonly string[]): Promise<void> {
  const [settings, cluster] = [at(`state/${self}/settings.json`), at('cluster.json')];
  const saved = new Map([settings, cluster].map((path) => [path, readFileSync(path, 'utf8')]));
  for (const damage of [
    ...[...UNRELATED, { control: 'moved.sock' }].map((fields) => () => daemons.configure(self, fields)),
    ...[settings, cluster].flatMap((path) => [
      () => writeFileSync(path, '{'),
      () => rmSync(path),
      () => chmodSync(path, 0o666),
    ]),
    () => writeFileSync(cluster, saved.get(cluster)!.replace('{', '{"known_hosts":"gone",')),
  ]) {
    damage();
    for (const line of ['keys freeze k', ...more]) await succeeds(self, line);
    for (const [path, text] of saved) {
      writeFileSync(path, text);
      chmodSync(path, 0o600);
    }
    assert.match(await succeeds(self, 'keys unfreeze k'), /Unfrozen/);
  }
}

test('reaches a running daemon despite any damage to the configuration, even if its socket is in another folder', async () => {
  for (const self of PARTIES) await freezeUnderDamage(self, ['status', 'requests', 'audit show']);
  await succeeds('bob', 'status --settings gone.json');
});

test("`keys unfreeze --detach` warns that it does not lift the operator's freeze", async () => {
  const detached = async () => (await daemons.run('alice', 'keys', 'unfreeze', 'k', '--detach')).stderr;
  await succeeds('alice', 'keys freeze k');
  assert.match(
    await detached(),
    /^warning: the operator's freeze stays; to lift it: .* unfreeze k --self alice$/m,
  );
  await succeeds('alice', 'keys unfreeze k');
  assert.doesNotMatch(await detached(), /warning/);
});

test('a copy of a state folder does not lead to the daemon of the original', () => {
  copyFileSync(at('state/bob/control.path'), at('run/control.path'));
  assert.deepEqual([...socketsOf(at('state/bob'))], [at('run/bob.sock')]);
  assert.deepEqual([...socketsOf(at('run'))], []);
});

test('without a daemon the freeze works too, and other commands ignore settings that they do not need', async () => {
  await daemons.stop('bob');
  await freezeUnderDamage('bob', []);
  daemons.configure('bob', Object.assign({}, ...UNRELATED));
  await succeeds('bob', 'keys');
  assert.match((await daemons.run('bob', 'refresh')).stderr, /gone does not exist/);
  assert.match((await daemons.run('bob', 'serve')).stderr, /settings.json/);
});

test('without a valid cluster file, the only state folder or the environment names the party', async () => {
  writeFileSync(at('cluster.json'), '{');
  const freeze = (ECDSA_MPC_SELF = '') =>
    command(['keys', 'freeze', 'k'], { cwd: daemons.cwd, env: { ...process.env, ECDSA_MPC_SELF } });
  assert.match((await freeze()).stderr, /several parties: alice, bob/);
  assert.match((await freeze('alice')).stdout, /Frozen: alice/);
  renameSync(at('state/bob'), at('state/old'));
  assert.match((await freeze()).stdout, /Frozen: alice/);
});

test('a daemon with too many clients still accepts a freeze and a suspension', async (t) => {
  const socket = at('run/full.sock');
  const handle = async (): Promise<object> => ({ event: 'done' });
  const server = await ControlServer.listen({
    path: socket,
    party: 'bob',
    handle,
    isEmergency,
    limits: { connections: 0 },
  });
  t.after(() => server.close());
  await assert.rejects(ask({ socket }, { do: 'status' }, z.unknown()), /too many clients/);
  for (const name of ['freeze', 'suspend'])
    assert.deepEqual(await ask({ socket }, { do: name }, z.unknown()), { event: 'done' });
});
