// Tests a rolling upgrade between two versions of ecdsa-mpc that use the same protocol. The daemons are
// upgraded one after the other, and keep signing throughout. The short form leaves upgrades to
// apps/cli/rolling-upgrade.test.ts.
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertSigned, DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { REPOSITORY } from '../../support/repository.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const LATER = '0.99.0';
const makeFolder = clusterFolders();

const { version: PRESENT, ...manifest } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));

/**
 * Creates `folder` with a copy of the built package that has another version number. Returns the path of its
 * launcher.
 */
function copyOfProgram(folder: string, version: string): string {
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ ...manifest, version }));
  cpSync(join(REPOSITORY, 'dist'), join(folder, 'dist'), {
    recursive: true,
    filter: (path) => !/dist\/(test|bench)$|\.map$/.test(path),
  });
  const launcher = join(folder, 'scripts', 'ecdsa-mpc.js');
  cpSync(join(REPOSITORY, 'scripts', 'ecdsa-mpc.js'), launcher);
  symlinkSync(join(REPOSITORY, 'node_modules'), join(folder, 'node_modules'));
  return launcher;
}

test('daemons are upgraded one by one, while the others sign', {
  skip: !TORTURE && 'only in the long form',
}, async () => {
  const policy = { threshold: PARTIES.length - 1, of: PARTIES };
  const { cwd } = await makeFolder('upgrade', PARTIES, { multiplication: 'ot', policy });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'auto', presignatures: 0 }));
  const launcher = copyOfProgram(join(cwd, 'later'), LATER);
  await daemons.startAll();
  const { publicKey } = await daemons.request('alice', 'keygen', {});
  let signatures = 0;
  /** Signs a message with `quorum`, whose first party is the initiator. */
  const sign = async (...quorum: string[]): Promise<void> => {
    const message = `message ${++signatures}`;
    const params = { items: [{ message: Buffer.from(message) }], quorum };
    const result = await daemons.request(quorum[0]!, 'sign', params);
    assertSigned(result, message);
    assert.equal(result.publicKey, publicKey);
  };

  await sign(...PARTIES.slice(0, -1));
  for (const [at, self] of PARTIES.entries()) {
    const others = PARTIES.filter((name) => name !== self);
    assert.equal((await daemons.stop(self)).status, 0);
    await sign(...others);
    daemons.install(self, launcher);
    await daemons.start(self);
    await daemons.linked();
    await sign(self, ...others.slice(0, -1));
    // Refresh the key at a point where both versions are running, so that they create new shares together.
    if (at === 1) assert.equal((await daemons.request('alice', 'refresh', {})).epoch, 1);

    for (const party of PARTIES)
      await until(async () => {
        const { version, links } = await daemons.status(party);
        const told = new Map([[party, version], ...links.map((link) => [link.peer, link.version] as const)]);
        return PARTIES.every((name, index) => told.get(name) === (index > at ? PRESENT : LATER));
      }, `${party} shows the version of each party`);
  }

  await daemons.atRest();
  for (const self of PARTIES) {
    const { keys, damagedKeys } = await daemons.status(self);
    assert.deepEqual([keys.map(({ epoch }) => epoch), damagedKeys], [[1], undefined]);
  }
  await daemons.stopAll();
  const { faults, missing, signatures: counted } = await daemons.verifyLogs();
  assert.deepEqual([faults, missing], [[], []]);
  assert.deepEqual(counted, { made: signatures, confirmed: signatures, undecided: [] });
});
