// Tests that the values which a daemon precomputes for multiplications are wiped together with their pairwise
// setup.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { PrecomputingSetup } from '#src/signer/party/key-ring.js';
import { Daemons, nobody, signContent } from '../../../support/daemons/daemons.js';
import { valuesOf } from '../../../support/protocol/memory-network.js';
import { Homes } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob'];
const policy = parsePolicy({ and: PARTIES }, PARTIES);

const daemons = new Daemons(new Homes(PARTIES, { curve: curveByName('P-256'), policy, by: 'paillier' }));
after(() => daemons.dispose());

test('precomputed values are wiped with their pairwise setup, before the pool is refilled', async (context) => {
  const { homes } = daemons;
  const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
  const { keyId, shid } = sharing!;
  const events: string[] = [];
  const kept: PrecomputingSetup[] = [];
  const alice = await daemons.start('alice', { presignatures: 1 });
  const { keys } = alice.context;
  const ahead = keys.loadForPrecomputation.bind(keys);
  context.mock.method(keys, 'loadForPrecomputation', (...given: Parameters<typeof ahead>) => {
    const made = ahead(...given)!;
    const wipe = (): void => {
      events.push('wiped');
      made[Symbol.dispose]();
    };
    kept.push({ ...made, [Symbol.dispose]: wipe });
    return kept.at(-1);
  });
  await daemons.start('bob');

  await alice.daemon.ask(signContent(sharing!), nobody());
  const { pool } = alice.context;
  await until(() => pool.level({ keyId, quorum: PARTIES }) === 1 && kept.length > 0, 'work ahead');
  assert.deepEqual(events, []);

  // Recreate the state after a refresh: the pairwise setup is erased, and the pool is empty.
  const [setup] = alice.keystore.key(keyId)!.sharings[0]!.setups;
  alice.keystore.eraseSetup(keyId, shid, setup!.id);
  pool.keep(keyId, []);
  alice.daemon.linkUp('bob');
  assert.deepEqual(events, ['wiped']);
  assert.equal(kept[0]!.isOfUse(), false);
});
