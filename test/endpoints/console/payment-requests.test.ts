// Tests what approvers see of a payment request in the consoles, the chat and the history.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import { PaymentConsoles } from '../../support/approvals/payment-consoles.js';
import { assertAgreement, DaemonsWithKey } from '../../support/daemons/daemons.js';
import { ETHER } from '../../support/network/ledger.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const DAY = 86_400_000;
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

async function start(settings = {}) {
  const consoles = await PaymentConsoles.start(shared, settings);
  const { cluster } = consoles;
  const approve = (id: string, atBea = 'bob'): void => {
    consoles.decide('alice', 'ann', id);
    consoles.decide(atBea, 'bea', id);
  };
  const historyAt = async (self: string): Promise<string[]> =>
    (await cluster.run(self, 'history', {})).requests.map(({ id, state }) => `${id} ${state}`);
  /** Raises the fees, waits until the payment is sped up, and mines it. */
  const outbid = async (id: string): Promise<void> => {
    const { ledger } = cluster;
    await cluster.reaches('alice', id, 'sent');
    ledger.baseFee *= 3n;
    await cluster.passUntil(() => (ledger.pool[0]?.maxFee ?? 0n) >= ledger.baseFee, 'the speed-up', 5_000);
    ledger.mine();
    await cluster.reaches('alice', id, 'paid');
    await cluster.pass(20_000);
  };
  /** Asserts that nobody is asked for the request, which waits for `reason`. */
  const assertApproved = async (self: string, id: string, reason: RegExp): Promise<void> => {
    const { requests, waiting, forMe } = await consoles.stateAt(self, 'cleo');
    assert.deepEqual(
      [waiting, forMe, requests.map((each) => [each.id, each.state, each.isCommitted, each.progress])],
      [0, [], [[id, 'approved', false, []]]],
      self,
    );
    assert.match(requests[0]!.waitsBecause!, reason, self);
  };
  return { consoles, cluster, approve, historyAt, outbid, assertApproved };
}

test('the signing and the automatic speed-up of an approved payment are in no list, chat or history', async () => {
  const { consoles, cluster, approve, historyAt, outbid } = await start();
  cluster.ledger.isAutomatic = false;
  const { request: id = '' } = await cluster.pay('alice', 'rent', '5');
  const states: Promise<string[]>[] = [];
  consoles.recording = (self, { event }) => {
    if (event === 'signing')
      states.push(consoles.stateAt(self).then(({ requests }) => requests.map((each) => each.id)));
  };
  approve(id);
  await outbid('rent');
  assert.equal(states.length, 4);
  assert.deepEqual([...new Set((await Promise.all(states)).flat())], [id]);
  for (const self of PARTIES) {
    assert.deepEqual(consoles.eventsAt(self), ['waiting', 'done', ...(self === 'alice' ? ['paid'] : [])]);
    assert.deepEqual(await historyAt(self), [`${id} done`]);
  }
  const [{ messages, people, rule } = {}] = (await cluster.run('alice', 'history', {})).requests;
  assert.deepEqual(
    [messages![0]!.payment!.transactionHash, people!.map(({ person }) => person), rule],
    [(await cluster.get('alice', 'rent')).hash, ['ann', 'bea'], 'large'],
  );
  await assertAgreement(cluster.daemons, true);
});

test('a payment that needs nobody has one line and one message, and a speed-up by hand has its own line', async () => {
  const { consoles, cluster, historyAt, outbid } = await start();
  cluster.ledger.isAutomatic = false;
  await cluster.pay('alice', 'small');
  const { request } = await cluster.reaches('alice', 'small', 'sent');
  const { replacement } = (await cluster.run('alice', 'speed-up-payment', { id: 'small' })).payment;
  await outbid('small');
  assert.deepEqual(await historyAt('alice'), [`${replacement!.request} done`, `${request} done`]);
  assert.deepEqual(
    consoles.posts.map(({ party, event }) => `${party} ${event}`),
    ['alice paid'],
  );
});

test('an approved request that waits for its rows asks nobody, and can still be rejected', async () => {
  const { consoles, cluster, approve, historyAt, assertApproved } = await start();
  const { request: id = '' } = await cluster.pay('alice', 'rent', '5');
  await cluster.pass(10_000);
  cluster.ledger.funds.coin = ETHER;
  approve(id);
  await cluster.pass(20_000);
  for (const self of PARTIES) await assertApproved(self, id, /signed only when they can be paid/);
  consoles.decide('charlie', 'cleo', id, 'rejected');
  await cluster.reaches('alice', 'rent', 'failed');
  await cluster.pass(10_000);
  for (const self of PARTIES) assert.deepEqual(await historyAt(self), [`${id} rejected`]);
  assert.deepEqual(consoles.eventsAt('alice'), ['waiting', 'rejected', 'payment-failed']);
});

test('the chat says once that an approved payment waits for its signer, also after a restart', async () => {
  const { consoles, cluster, approve, assertApproved } = await start();
  const { request: id = '' } = await cluster.pay('alice', 'rent', '5');
  await cluster.pass(10_000);
  await cluster.kill('bob');
  approve(id, 'charlie');
  await cluster.pass(90_000);
  for (const self of ['alice', 'charlie']) await assertApproved(self, id, /bob must sign its payments/);
  await consoles.restart('alice');
  await cluster.pass(90_000);
  assert.deepEqual(consoles.eventsAt('alice'), ['waiting', 'held']);
  assert.match(
    consoles.posts.at(-1)!.text,
    /^Approved payments wait for a signer at `alice`\nRequest: `a payment of 5 ETH.*waits for bob/s,
  );
  await consoles.up('bob');
  await cluster.reaches('alice', 'rent', 'paid');
  await cluster.pass(10_000);
  assert.deepEqual(consoles.eventsAt('alice').slice(2).sort(), ['done', 'paid']);
});

test('an approval at a console lasts a week at all parties, and a restart does not ask again', async () => {
  const { consoles, cluster } = await start();
  const { request: id = '' } = await cluster.pay('alice', 'rent', '5');
  await cluster.pass(10_000);
  const until = consoles.decide('charlie', 'ann', id);
  assert.equal(Math.round((until - cluster.clock.now().getTime()) / DAY), 7);
  cluster.clock.pass(6 * DAY);
  await consoles.restart('bob');
  await cluster.pass(20_000);
  assert.deepEqual(consoles.eventsAt('bob'), ['waiting']);
  consoles.decide('alice', 'bea', id);
  assert.equal((await cluster.reaches('alice', 'rent', 'paid')).request, id);
  await assertAgreement(cluster.daemons, true);
});

test('the polled state does not grow with the rows of a request', async () => {
  const { consoles, cluster } = await start();
  const payments = Array.from({ length: 9 }, (_, at) => ({
    id: `row-${at}`,
    amount: `0.5${at}`,
    asset: 'ETH',
    to: 'Acme Ltd',
  }));
  await cluster.run('alice', 'pay', { payments });
  await cluster.pass(5_000);
  const state = JSON.stringify(await consoles.stateAt('bob'));
  assert.match(state, /row-2/);
  assert.doesNotMatch(state, /row-8|0\.58/);
});

test('with `requestTimeout`, an approval of a payment request lasts only that long', async () => {
  const { consoles, cluster } = await start({ paymentTimeoutMillis: DAY });
  const { request: id = '' } = await cluster.pay('alice', 'rent', '5');
  assert.equal(Math.round((consoles.decide('alice', 'ann', id) - cluster.clock.now().getTime()) / DAY), 1);
});
