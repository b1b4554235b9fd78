// Three real daemons sign with the keys and `ot` setups that daemons of 0.7.0 have stored. A valid signature
// alone would not show that, because signers silently make a new setup when they cannot use a stored one. So
// this file takes no shortcuts, and compares the files. The tests build on each other.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { assertSigned, DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';
import { PARTIES } from '../../support/released/release.js';

const PAIRS = PARTIES.map((absent) => PARTIES.filter((name) => name !== absent));

/** Two signers make their setup with their first signature, and three make it with the key. */
const KEYS = [
  { name: 'pairs', curve: 'secp256k1', threshold: 2, quorums: PAIRS },
  { name: 'all', curve: 'P-256', threshold: 3, quorums: [PARTIES] },
] as const;

const makeFolder = clusterFolders();

describe('the `ot` setups that 0.7.0 has stored', { skip: LACKS_RELEASES }, () => {
  let daemons: DaemonProcesses;
  let stored: ReadonlyMap<string, Buffer>;

  /** Returns the files of all parties' setups, by their paths. Each path has the id of its setup. */
  const setups = (): ReadonlyMap<string, Buffer> =>
    new Map(
      PARTIES.flatMap((self) =>
        readdirSync(daemons.stateOf(self)).map((file) => join(daemons.stateOf(self), file)),
      )
        .filter((path) => path.endsWith('.setup'))
        .map((path) => [path, readFileSync(path)]),
    );

  async function signWithEveryQuorum(message: string): Promise<void> {
    const items = [{ message: Buffer.from(message) }];
    for (const { name: key, quorums } of KEYS)
      for (const quorum of quorums)
        assertSigned(await daemons.request(quorum[0]!, 'sign', { key, items, quorum: [...quorum] }), message);
    await daemons.atRest();
  }

  before(async () => {
    const launcher = join(buildRelease('0.7.0', 'program'), 'scripts/ecdsa-mpc.js');
    const { cwd } = await makeFolder('setups', PARTIES, { multiplication: 'ot' });
    // Without a pool, each signature needs its setup.
    const settings = { approval: 'auto', presignatures: 0, backup: undefined };
    daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => settings);
    for (const self of PARTIES) daemons.install(self, launcher);
    await daemons.startAll();
    assert.equal((await daemons.status('alice')).version, '0.7.0');
    for (const { name, curve, threshold } of KEYS)
      await daemons.request('alice', 'keygen', { name, curve, policy: { threshold, of: [...PARTIES] } });
    await signWithEveryQuorum('before the upgrade');
    await daemons.stopAll();
    stored = setups();
    assert.equal(stored.size, KEYS.flatMap(({ quorums }) => quorums.flat()).length);
    for (const self of PARTIES) daemons.install(self, undefined);
    await daemons.startAll();
  });
  after(() => daemons?.stopAll());

  test('every quorum signs with its stored setup', async () => {
    await signWithEveryQuorum('after the upgrade');
    assert.deepEqual(setups(), stored);
  });

  test('a lost setup is replaced, and the comparison shows that', async () => {
    await daemons.stop('bob');
    const lost = [...stored.keys()].filter((path) => path.startsWith(daemons.stateOf('bob')));
    for (const path of lost) rmSync(path);
    await daemons.startAll();
    await signWithEveryQuorum('after the loss');
    const made = [...setups().keys()].filter((path) => path.startsWith(daemons.stateOf('bob')));
    assert.equal(made.length, lost.length);
    assert.ok(made.every((path) => !stored.has(path)));
  });
});
