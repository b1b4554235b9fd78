// Switches a running cluster from Paillier to oblivious transfer, following the steps in the manual.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { SETUP_FORMS } from '#src/mpc/protocol/multiplication/multiplication.js';
import { assertSigned, DaemonProcesses, errorIn, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { openKeystore } from '../../support/storage/stored-keys.js';
import { either, TORTURE } from '../../support/torture.js';

const PARTIES = either(['alice', 'bob'], ['alice', 'bob', 'charlie']);
const makeFolder = clusterFolders();
reuseProcesses();

test('daemons can switch to `ot` one by one: the key keeps signing, and a refresh erases the Paillier primes', async () => {
  const { cwd } = await makeFolder('change', PARTIES, { policy: { threshold: 2, of: PARTIES } });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'auto', presignatures: 1 }));
  await daemons.startAll();
  const { publicKey } = await daemons.request('alice', 'keygen', {});
  let count = 0;
  const sign = async (self: string, ...more: string[]): Promise<void> => {
    const message = `message ${++count}`;
    const result = resultIn(await daemons.run(self, 'sign', '--json', `--message=${message}`, ...more));
    assertSigned(result, message);
    assert.equal(result.publicKey, publicKey);
  };
  const restart = async (self: string): Promise<void> => {
    assert.equal((await daemons.stop(self)).status, 0);
    await daemons.start(self);
    await daemons.linked();
  };
  await sign('alice');

  // All parties share this file, but each daemon keeps its multiplication protocol until it restarts.
  const path = join(cwd, 'cluster.json');
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), multiplication: 'ot' }));
  await restart('alice');
  const { code, message } = errorIn(await daemons.run('alice', 'sign', '--json', '--message=too early'));
  assert.equal(code, 'DISAGREEMENT');
  assert.match(message, /multiplication: .*"paillier".*"ot"|multiplication: .*"ot".*"paillier"/);
  if (TORTURE) await sign('bob', '--quorum=bob,charlie');

  await restart('bob');
  await sign('alice', '--quorum=alice,bob');
  if (TORTURE) {
    await restart('charlie');
    await sign('charlie');
  }
  assert.equal(resultIn(await daemons.run('alice', 'refresh', '--json')).epoch, 1);
  await sign('bob');

  await daemons.atRest();
  await daemons.stopAll();
  for (const party of PARTIES) {
    using store = await openKeystore(daemons.stateOf(party), { party });
    const forms = store.keys().flatMap(({ sharings }) => sharings.flatMap(({ setups }) => setups));
    assert.deepEqual(
      forms.filter(({ multiplication }) => multiplication !== SETUP_FORMS.ot),
      [],
    );
  }
  const { faults, missing } = await daemons.verifyLogs();
  assert.deepEqual([faults, missing], [[], []]);
});
