// A third party joins two running daemon processes over TLS, while a client signs continuously.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PartyName } from '#src/core/errors.js';
import { assertSigned, DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { either } from '../../support/torture.js';
import { until } from '../../support/until.js';

const PRESENT = ['alice', 'bob'];
const ALL = [...PRESENT, 'charlie'];
/** The client's pause between signatures, which leaves CPU time to a starting daemon. */
const PAUSE_MILLIS = either(250, 0);
const makeFolder = clusterFolders();

interface ClusterFile {
  parties: { name: PartyName; fingerprint?: string }[];
  [field: string]: unknown;
}

let daemons: DaemonProcesses;
let file: ClusterFile;

/** Writes the cluster file, which all daemons share. A daemon uses the new file only after a reload. */
const write = (change: Partial<ClusterFile>): void =>
  writeFileSync(join(daemons.cwd, 'cluster.json'), JSON.stringify({ ...file, ...change }));

/** Makes the daemon of `self` reload the cluster file. Returns the reason if the daemon refuses the file. */
async function reload(self: PartyName): Promise<string | undefined> {
  const { child, stdout } = daemons.at(self);
  const told = () => stdout().match(/\{"event":"reloaded".*\}\n/g) ?? [];
  const before = told().length;
  child.kill('SIGHUP');
  await until(() => told().length > before, `${self} tells that it has reloaded its configuration`);
  return JSON.parse(told().at(-1)!).reason;
}

const linkOf = async (self: PartyName, peer: PartyName) =>
  (await daemons.status(self)).links.find((link) => link.peer === peer);

const sign = async (key: string, message: string): Promise<void> => {
  const items = [{ message: new TextEncoder().encode(message) }];
  assertSigned(await daemons.request('alice', 'sign', { key, items }), message);
};

before(async () => {
  const { cwd } = await makeFolder('joining', ALL, { multiplication: 'ot' });
  file = JSON.parse(readFileSync(join(cwd, 'cluster.json'), 'utf8'));
  daemons = await DaemonProcesses.prepare(cwd, ALL, () => ({ approval: 'auto', presignatures: 2 }));
});

test('a third party is added one machine at a time, without interrupting signatures or connections', async () => {
  write({ parties: file.parties.filter(({ name }) => name !== 'charlie') });
  for (const self of PRESENT) await daemons.start(self);
  await daemons.linked();
  await daemons.request('alice', 'keygen', { name: 'old' });

  let isJoining = true;
  let signed = 0;
  const signing = (async () => {
    for (; isJoining; signed += 1) {
      await sign('old', `message ${signed}`);
      await sleep(PAUSE_MILLIS);
    }
  })();
  await until(() => signed > 0, 'the client signs');

  write({});
  await daemons.start('charlie');
  await until(
    async () => /is a party in the cluster.json/.test((await linkOf('charlie', 'alice'))?.problem ?? ''),
    'charlie is told that alice does not know him yet',
  );
  // At first, alice's cluster file pins the wrong certificate for charlie.
  write({ parties: file.parties.map((party) => (party.name === 'charlie' ? pinnedWrongly(party) : party)) });
  assert.equal(await reload('alice'), undefined);
  await until(
    async () => /fingerprint/.test((await linkOf('charlie', 'alice'))?.problem ?? ''),
    'charlie is refused',
  );
  assert.equal((await linkOf('alice', 'charlie'))?.up, false);
  write({});
  for (const self of PRESENT) {
    assert.equal(await reload(self), undefined);
    await until(async () => (await linkOf(self, 'charlie'))?.up, `${self} is linked to charlie`);
    const before = signed;
    await until(() => signed > before + 1, 'the client goes on signing');
  }
  isJoining = false;
  await signing;
  for (const self of PRESENT) assert.doesNotMatch(daemons.at(self).stdout(), /"event":"link".*"up":false/);

  // By default, all parties in the cluster file hold a new key.
  await daemons.request('alice', 'keygen', { name: 'new' });
  await sign('new', 'by all three');
  for (const self of ALL) {
    const key = (await daemons.status(self)).keys.find(({ name }) => name === 'new');
    assert.deepEqual(key?.parties, ALL);
  }
});

test('a reload with an invalid approval policy does not apply the cluster file', async () => {
  const policy = join(daemons.cwd, 'state', 'alice', 'approvals.json');
  writeFileSync(policy, '{}', { mode: 0o600 });
  write({ parties: file.parties.map((party) => (party.name === 'charlie' ? pinnedWrongly(party) : party)) });
  const reason = await reload('alice');
  rmSync(policy);
  write({});
  assert.match(reason ?? '', /approvals\.json/);
  assert.equal((await linkOf('alice', 'charlie'))?.up, true);
});

test('refuses the whole reload if a change in the cluster file needs a restart', async () => {
  const moved = file.parties.map((party) =>
    party.name === 'alice' ? { ...party, address: '127.0.0.1:9' } : party,
  );
  for (const [change, told] of [
    [{ parties: file.parties.slice(0, 2) }, /does not list charlie any more: restart/],
    [{ security: 128 }, /`security` has changed in .*: restart/],
    [{ multiplication: 'paillier' }, /`multiplication` has changed/],
    [{ parties: moved }, /the address of alice itself has changed/],
  ] as const) {
    write(change);
    assert.match((await reload('alice')) ?? '', told);
  }
  assert.equal((await linkOf('alice', 'charlie'))?.up, true);
  write({});
  assert.equal(await reload('alice'), undefined);
  await sign('new', 'as before');
});

const pinnedWrongly = <T extends object>(party: T) => ({ ...party, fingerprint: '0'.repeat(64) });
