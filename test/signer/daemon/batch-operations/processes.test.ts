// Tests the commands `refresh --all` and `reshare --all` end to end, both with daemons over TLS and without
// daemons.
import '../../../support/shortcuts.js';
import '../../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { decideAtProcess, policyWith } from '../../../support/approvals/people.js';
import {
  assertSigned,
  DaemonProcesses,
  errorIn,
  resultIn,
} from '../../../support/daemons/daemon-processes.js';
import { clusterFolders, eventsIn } from '../../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../../support/processes/reused-processes.js';
import { openKeystore } from '../../../support/storage/stored-keys.js';
import { either } from '../../../support/torture.js';

reuseProcesses();

const ALL = ['alice', 'bob', 'charlie'];
const WITHOUT_CHARLIE = ALL.slice(0, 2);
/** The number of keys that are created in addition to `cold` and `small`. */
const MANY = either(1, 48);
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;

async function keygen(holders: readonly PartyName[], ...args: string[]): Promise<void> {
  const ended = await Promise.all(holders.map((self) => daemons.run(self, 'keygen', ...args)));
  for (const { status, stderr } of ended) assert.equal(status, 0, stderr);
}

before(async () => {
  const { cwd } = await makeFolder('lots', ALL, { multiplication: 'ot', policy: { threshold: 2, of: ALL } });
  daemons = await DaemonProcesses.prepare(cwd, ALL, () => ({ approval: 'auto' }));
  for (let n = 1; n <= MANY; n++) await keygen(ALL, `--name=key-${n}`);
  await keygen(ALL, '--name=cold', '--curve=secp256k1');
  await keygen(WITHOUT_CHARLIE, '--name=small', `--policy=${JSON.stringify({ and: WITHOUT_CHARLIE })}`);
});
after(() => daemons.stopAll());

const epochsAt = async (self: PartyName): Promise<Record<string, number>> =>
  Object.fromEntries((await daemons.call(self, 'keys', {})).keys.map(({ name, epoch }) => [name, epoch]));

/** Gives charlie a new machine with an empty state folder, and applies `settings` to all parties. */
async function loseCharlie(settings: object): Promise<void> {
  rmSync(daemons.stateOf('charlie'), { recursive: true });
  (await openKeystore(daemons.stateOf('charlie'), { party: 'charlie' }))[Symbol.dispose]();
  for (const self of ALL) daemons.configure(self, { presignatures: 0, ...settings });
}

test('without daemons, the keys of an absent party are not refreshed, and the next run processes only those', async () => {
  const first = await Promise.all(
    WITHOUT_CHARLIE.map((self) => daemons.run(self, 'refresh', '--all', '--connect-timeout=10s')),
  );
  for (const { status, stdout, stderr } of first) {
    assert.equal(status, 3, stderr);
    assert.match(stdout, new RegExp(`✗ 1 key refreshed, ${MANY + 1} left`));
    assert.match(stderr, /1\/1 ✓ small/);
  }
  const folder = join(daemons.cwd, 'backups');
  mkdirSync(folder);
  assert.equal((await daemons.run('charlie', 'backup', 'keygen', '--out', 'recovery')).status, 0);
  const backups = ['--backup-to=recovery.pub.pem', '--backup-out=backups'];
  const second = await Promise.all(
    ALL.map((self) =>
      daemons.run(self, 'refresh', '--all', '--json', ...(self === 'charlie' ? backups : [])),
    ),
  );
  assert.deepEqual(
    second.map(resultIn).map(({ done, skipped }) => [done, skipped]),
    ALL.map((self) => [MANY + 1, self === 'charlie' ? 0 : 1]),
  );
  assert.equal(readdirSync(folder).filter((file) => file.endsWith('.backup')).length, MANY + 1);
  assert.match((await daemons.run('alice', 'reshare', '--all')).stderr, /only daemons can/);
});

test('a new machine gets all its keys with one command and one approval from each operator', async () => {
  await loseCharlie({ approval: 'manual' });
  await daemons.startAll();
  const running = daemons.run('alice', 'reshare', '--all', '--lost', 'charlie');
  const { id } = await daemons.waiting('charlie');
  const shown = (await daemons.run('bob', 'requests', id)).stdout;
  for (const text of [/key cold:/, /held then by/, /SHA256:/]) assert.match(shown, text);
  await daemons.approve(ALL.slice(1));
  const { status, stdout, stderr } = await running;
  assert.equal(status, 0, stderr);
  assert.match(stdout, new RegExp(`✓ ${MANY + 1} keys reshared, 1 skipped\n$`));
  assert.match(stderr, /\d+\/\d+ ✓ cold/);
  assert.doesNotMatch(stdout, /Waiting|Request/);
  await daemons.atRest();
  const { small, ...others } = await epochsAt('alice');
  assert.deepEqual([small, await epochsAt('charlie')], [1, others]);
  assert.equal(
    resultIn(await daemons.run('alice', 'reshare', '--all', '--replace=charlie=charlie', '--json')).done,
    0,
  );
  assert.match((await daemons.run('bob', 'history')).stdout, new RegExp(`in the batch ${id.slice(0, 16)}`));

  const message = 'with the new share';
  const items = [{ message: new TextEncoder().encode(message) }];
  const signing = daemons.request('charlie', 'sign', { key: 'key-1', items, quorum: ALL.slice(1) });
  await daemons.approve(['bob']);
  assertSigned(await signing, message);
  await daemons.atRest();
});

test('under an approval policy, two approvers approve once, and a failing key does not stop the others', async () => {
  await daemons.stop('charlie');
  await loseCharlie({ approval: 'policy' });
  for (const self of WITHOUT_CHARLIE) await daemons.call(self, 'reload', {});
  const rules = ['reshare', 'refresh', 'approvals'].map((name) => ({
    name,
    operation: name,
    approvals: 2,
    consoles: 2,
  }));
  writeFileSync(join(daemons.cwd, 'approvals.json'), policyWith(...rules));
  await daemons.startAll();
  for (const self of ALL)
    assert.equal((await daemons.run(self, 'approvals', 'install', 'approvals.json')).status, 0);
  const approved = async (...args: string[]) => {
    const running = daemons.run('alice', ...args, '--all', '--json');
    await decideAtProcess(daemons, 'alice', 'ann');
    await decideAtProcess(daemons, 'bob', 'bea');
    const ended = await running;
    await daemons.atRest();
    return ended;
  };
  const partly = await approved('refresh');
  assert.match(errorIn(partly).message, new RegExp(`^${MANY + 1} of ${MANY + 2} keys are left`));
  assert.ok(eventsIn(partly.stdout).some((each) => each.event === 'lot-key' && each.state === 'done'));
  assert.equal(resultIn(await approved('reshare', '--lost=charlie')).done, MANY + 1);
  assert.equal((await epochsAt('charlie')).cold, (await epochsAt('alice')).cold);
  const logs = WITHOUT_CHARLIE.map((self) => join(daemons.stateOf(self), 'audit.log'));
  const verified = await daemons.run('alice', 'audit', 'verify', ...logs);
  assert.equal(verified.status, 0, verified.stdout + verified.stderr);
});
