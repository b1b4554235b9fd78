// Tests the output for disabled, archived, frozen and deleted keys, without daemons.
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { openKeystore } from '../../support/storage/stored-keys.js';
import '../../support/shortcuts.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();
let processes: DaemonProcesses;

/** Runs the same command at both parties. */
const together = (...args: readonly string[]) =>
  Promise.all(PARTIES.map((self) => processes.run(self, ...args)));

const keys = async (...args: readonly string[]): Promise<string> =>
  (await processes.run('alice', 'keys', ...args)).stdout;

before(async () => {
  const { cwd } = await makeFolder('states', PARTIES, { multiplication: 'ot' });
  processes = await DaemonProcesses.prepare(cwd, PARTIES, () => ({}));
  (await together('keygen', '--json', '--name=treasury')).forEach(resultIn);
});

test('shows how to enable a disabled key, and omits an archived key from lists', async () => {
  for (const { stdout } of await together('keys', 'disable', 'treasury')) assert.match(stdout, /✓ Disabled/);
  assert.match(
    await keys(),
    /\nState: +disabled: the key signs nothing; `ecdsa-mpc keys enable treasury --self alice`/,
  );
  const { status, stderr } = await processes.run('alice', 'sign', '--message=x');
  assert.equal(status, 2);
  assert.match(
    unfolded({ stderr }),
    /the key treasury is disabled at alice: .*`ecdsa-mpc keys enable treasury`/,
  );
  await together('keys', 'archive', 'treasury');
  assert.equal(await keys(), 'all keys are archived: list them with --all\n');
  assert.match(await keys('--all'), /\nState: +archived/);
  await together('keys', 'enable', 'treasury');
  assert.doesNotMatch(await keys(), /State:/);
});

test('a frozen key does not sign without daemons, and the output says who has frozen it', async () => {
  assert.match(await keys('freeze', 'treasury'), /^✓ Frozen: alice will not sign.*\n {2}Nobody can sign/);
  assert.match(await keys(), /\nFrozen: +at alice, by its operator\nFrozen: +nobody can sign/);
  const { status, stderr } = await processes.run('alice', 'sign', '--message=x');
  assert.equal(status, 4);
  assert.match(
    unfolded({ stderr }),
    /the key treasury is frozen at alice by its operator.*keys unfreeze treasury/s,
  );
  assert.match(await keys('unfreeze', 'treasury'), /^✓ Unfrozen: [^\n]*\n$/);
  assert.equal(await keys('unfreeze', 'treasury'), 'The key treasury is not frozen at alice\n');
  assert.doesNotMatch(await keys(), /Frozen:/);
  const { stdout } = await processes.run('alice', 'audit', 'show');
  assert.match(stdout, / freeze key=\w+ by=operator\n.* unfreeze key=\w+ by=operator\n/s);
});

test('shows the deletion date of a key, after which only `keys erase` erases its share', async () => {
  const refused = await processes.run('alice', 'keys', 'delete', 'treasury', '--days=6');
  assert.match(refused.stderr, /write a number of days from 7 to 365/);
  for (const { stdout } of await together('keys', 'delete', 'treasury', '--days=7'))
    assert.match(stdout, /the deletion of the key treasury, 7 days after .*✓ To be deleted/s);
  const week = new Date(Date.now() + 7 * 24 * 3_600_000).toISOString().slice(0, 10);
  assert.match(
    await keys(),
    new RegExp(`\nState: +to be deleted on ${week}.*enable treasury --self alice\` cancels the deletion`),
  );
  assert.match(unfolded(await processes.run('alice', 'keys', 'erase', 'treasury')), /waits until 20/);
  {
    using store = await openKeystore(processes.stateOf('alice'));
    const [{ keyId, terms: attributes }] = store.keys() as [ReturnType<typeof store.keys>[0]];
    store.changeAttributes(keyId, { ...attributes, deletedAt: new Date().toISOString() });
  }
  const { stdout, stderr } = await processes.run('alice', 'keys');
  assert.match(
    stderr,
    /^the waiting period of the deleted key treasury is over; .*`ecdsa-mpc keys erase treasury --self alice`\n$/,
  );
  assert.match(stdout, /\nState: +to be deleted/);
  assert.match(await keys('erase', 'treasury'), /^✓ Erased/);
  assert.match(await keys(), /^no keys yet/);
  const log = await processes.run('alice', 'audit', 'show');
  assert.match(
    log.stdout,
    /opened .*\n.* erased key=\w+ epoch=0 sharing=\w+ why=deleted by=operator\n.* closed\n$/,
  );
});
