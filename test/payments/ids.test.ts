// Tests retries, the warnings of duplicates, and the wait for a final block, with daemons in memory.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import { DaemonsWithKey } from '../support/daemons/daemons.js';
import { PayingDaemons } from '../support/daemons/payments.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

test('with `final`, the command `payment` waits for a final block', async () => {
  const cluster = await PayingDaemons.start(shared);
  await cluster.pay('alice', 'a');
  await cluster.reaches('alice', 'a', 'paid');
  cluster.clock.after(10_000, () => cluster.ledger.finalise());
  const wait = (final: boolean) => cluster.run('alice', 'payment', { id: 'a', wait: 50_000, final });
  assert.equal((await wait(false)).payment.final, undefined);
  assert.equal((await wait(true)).payment.final, true);
});
