/**
 * Follows "Recover from a peer's folder" in docs/operate/recovery.md with real daemons. One machine of 2 of 2
 * is lost during a refresh, together with its backup folder.
 */
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { backupFolders } from '../support/backups/folders.js';
import { assertSigned, DaemonProcesses, resultIn } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { command, type Ended, unfolded } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { until } from '../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const SETTINGS = { approval: 'auto', presignatures: 0 };
const NAMES = ['releases', 'treasury'];
const WAIT_SECONDS = 240;
const folderFor = clusterFolders();
const safe = backupFolders()();

async function outputOf(ended: Promise<Ended>, expected = 0): Promise<string> {
  const result = await ended;
  assert.equal(result.status, expected, result.stdout + result.stderr);
  return `${result.stdout}${unfolded(result)}`;
}

test("a lost machine of 2 of 2 comes back from its peer's folder, and signs once its operator has confirmed", async () => {
  const { cwd } = await folderFor('peer-recovery', PARTIES, { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => SETTINGS);
  const run = (self: string, ...args: readonly string[]) => outputOf(daemons.run(self, ...args));
  const setUpBackups = (self: string) => run(self, 'backup', 'setup', `${self}.pub.pem`);
  for (const self of PARTIES) {
    await outputOf(command(['backup', 'keygen', '--type=p256', `--out=${join(safe, self)}`], { cwd }));
    cpSync(join(safe, `${self}.pub.pem`), join(cwd, `${self}.pub.pem`));
    daemons.configure(self, SETTINGS);
    await setUpBackups(self);
  }
  await daemons.startAll();
  for (const name of NAMES) await run('alice', 'keygen', `--name=${name}`, '--curve=P-256', '--kinds=text');
  const ids = (await daemons.status('bob')).keys.map(({ keyId }) => keyId).toSorted();

  const refresh = daemons.command('alice', 'refresh', '--all');
  const copies = (): string[] => readdirSync(join(cwd, 'backups', 'bob', 'alice'));
  await until(() => copies().some((file) => file.includes('-epoch-1-')), 'a copy of epoch 1', WAIT_SECONDS);
  await Promise.all(PARTIES.map((self) => daemons.kill(self)));
  await refresh.ended;
  for (const path of [daemons.stateOf('alice'), join(cwd, 'backups', 'alice')])
    rmSync(path, { recursive: true });
  cpSync(join(cwd, 'backups', 'bob'), join(cwd, 'brought', 'bob'), { recursive: true });

  const recover = [
    'backup',
    'recover',
    'brought',
    `--recovery-key=${join(safe, 'alice.key.pem')}`,
    '--trust=bob',
  ];
  assert.match(
    await run('alice', ...recover),
    /next:.*backup setup.*serve.*approvals setup.*keys confirm.*refresh --all/s,
  );
  const again = JSON.parse((await daemons.run('alice', ...recover, '--json')).stdout);
  assert.deepEqual([again.present, again.withoutAttributes], [ids, ids]);
  daemons.configure('alice', SETTINGS);
  await setUpBackups('alice');
  await daemons.startAll();
  const recoveryAtAlice = async (): Promise<string> => (await daemons.status('alice')).recovery?.join() ?? '';
  await until(async () => /2 keys .*keys confirm/.test(await recoveryAtAlice()), 'the reports', WAIT_SECONDS);
  const sign = (self: string, key: string) =>
    daemons.run(self, 'sign', `--key=${key}`, '--kind=text', '--message=back', '--json');
  assert.match((await sign('alice', ids[0]!)).stdout, /"code":"DISAGREEMENT".*keys confirm/);
  for (const self of PARTIES) assert.equal((await daemons.status(self)).differentAttributes, undefined);

  const confirm = (input: string) => command(['keys', 'confirm', '--self=alice'], { cwd, input });
  assert.match(await outputOf(confirm('no\n'), 2), /at bob: treasury, signs text, enabled/);
  assert.match(await recoveryAtAlice(), /keys confirm/);
  await outputOf(confirm('yes\n'));
  await until(async () => (await recoveryAtAlice()) === '', 'the release', WAIT_SECONDS);
  assertSigned(resultIn(await sign('alice', 'treasury')), 'back');
  await run('alice', 'refresh', '--all');
  assertSigned(resultIn(await sign('bob', 'releases')), 'back');
  await daemons.atRest();
  assert.match(
    await outputOf(command(['backup', 'verify', 'backups/alice'], { cwd })),
    /rebuild 2 of 2 keys/,
  );
  await daemons.stopAll();
});
