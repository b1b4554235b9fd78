// Tests when daemons in memory remind approvers of payment requests, which last a week.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { PaymentConsoles } from '../../../support/approvals/payment-consoles.js';
import { DaemonsWithKey, settled } from '../../../support/daemons/daemons.js';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

async function start(days: number) {
  const consoles = await PaymentConsoles.start(shared, { paymentTimeoutMillis: days * DAY });
  const { cluster } = consoles;
  const ask = async (id: string): Promise<string> => {
    const { request } = await cluster.pay('alice', id, '5');
    await cluster.pass(10_000);
    return request!;
  };
  const postsAt = (self: string) =>
    consoles.posts.filter(({ party, reminder }) => party === self && reminder);
  /** Lets `millis` and a few minutes pass, and returns all reminders of charlie. */
  const remindersAfter = async (millis: number): Promise<string[]> => {
    for (const step of [millis, 5 * MINUTE, MINUTE, MINUTE, MINUTE]) {
      cluster.clock.pass(step);
      await settled();
    }
    return postsAt('charlie').map(({ payments, reminder }) => `${payments![0]!.id} ${reminder}`);
  };
  return { consoles, cluster, ask, postsAt, remindersAfter };
}

test('each reminder comes once, also across restarts, and only while approvers are needed', async () => {
  const { consoles, cluster, ask, postsAt, remindersAfter } = await start(7);
  const [open, approved, rejected] = [await ask('open'), await ask('approved'), await ask('rejected')];
  await cluster.kill('bob');
  // Without any approval, the leader would ask again with other signers.
  consoles.decide('alice', 'ann', open);
  consoles.decide('alice', 'ann', approved);
  consoles.decide('charlie', 'bea', approved);
  consoles.decide('alice', 'ann', rejected, 'rejected');
  await settled();
  await consoles.restart('charlie');
  assert.deepEqual(await remindersAfter(23 * HOUR), []);
  assert.deepEqual(await remindersAfter(HOUR), ['open age']);
  await consoles.restart('charlie');
  assert.deepEqual(await remindersAfter(4 * DAY), ['open age']);
  assert.deepEqual(await remindersAfter(DAY), ['open age', 'open expiry']);
  await consoles.restart('charlie');
  assert.deepEqual(await remindersAfter(2 * HOUR), ['open age', 'open expiry']);
  const [first, last] = postsAt('alice');
  assert.match(
    first!.text,
    new RegExp(`^Approval still needed.*\nExpires: \`[-\\d :]+ UTC\`\nID: \`${open}\``, 's'),
  );
  assert.match(last!.text, /^Approval needed within a day/);
});

test('after downtime a request gets one message, and reminders are a minute apart', async () => {
  const { consoles, cluster, ask, postsAt, remindersAfter } = await start(7);
  for (const id of ['a', 'b']) await ask(id);
  await cluster.kill('charlie');
  await ask('announced late');
  await remindersAfter(6 * DAY);
  await consoles.up('charlie');
  await cluster.pass(20_000);
  assert.deepEqual(postsAt('charlie'), []);
  await remindersAfter(0);
  assert.deepEqual((await remindersAfter(2 * HOUR)).sort(), ['a expiry', 'b expiry']);
  const [first, second] = postsAt('charlie').map(({ time }) => Date.parse(time));
  assert.ok(second! - first! >= MINUTE);
});

test('a request that lasts two days gets one reminder', async () => {
  const { ask, remindersAfter } = await start(2);
  await ask('a');
  assert.deepEqual(await remindersAfter(DAY), ['a expiry']);
  assert.deepEqual(await remindersAfter(2 * HOUR), ['a expiry']);
});
