// Upgrades real daemons of 0.5.0 one at a time, while they have payments in every state. Each payment must be
// paid once. The tests build on each other.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Payment } from '#src/signer/public-types/payment.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';
import { isIn, PaymentUpgrade, RULES } from '../../support/released/payment-upgrade.js';
import { until } from '../../support/until.js';

/** The state in which 0.5.0 leaves each payment. More than 1 ETH needs two approvers. */
const ORDERS = {
  paid: { amount: '0.1' },
  rejected: { amount: '2' },
  // These three are sent, and not mined.
  'half sped up': { amount: '3' },
  slow: { amount: '4' },
  regretted: { amount: '5' },
  'half approved': { amount: '6' },
  'small behind': { amount: '0.2' },
  'approved behind': { amount: '7' },
  'large row': { amount: '8' },
  'parked row': { amount: '9', asset: 'USDC' },
  // These two hold up their accounts, so each has its own.
  unclaimed: { amount: '10', key: 'second' },
  'half signed': { amount: '11', key: 'third' },
} as const;
type Id = keyof typeof ORDERS;
const IDS = Object.keys(ORDERS) as Id[];

describe('payments that 0.5.0 has left', { skip: LACKS_RELEASES }, () => {
  const cluster = new PaymentUpgrade<Id>(ORDERS, false);
  const old = {} as Record<Id, Payment>;

  before(async () => {
    await cluster.start(buildRelease('0.5.0', 'program'), RULES);
    await cluster.pay('bob', 'paid');
    await cluster.reached('paid', isIn('paid'));
    await cluster.askAnn(await cluster.ask('rejected'), 'paid already');
    await cluster.reached('rejected', isIn('failed'));
    cluster.ledger.isAutomatic = false;
    for (const id of ['half sped up', 'slow', 'regretted'] as const) {
      await cluster.approve(await cluster.ask(id));
      await cluster.reached(id, isIn('sent'));
    }
    await cluster.askAnn(await cluster.change('speed-up-payment', 'half sped up'));
    await cluster.askAnn(await cluster.ask('half approved'));
    await cluster.pay('charlie', 'half approved');
    await cluster.pay('bob', 'small behind');
    await cluster.reached('small behind', ({ behind }) => behind, 'bob');
    await cluster.approve(await cluster.ask('approved behind'));
    await cluster.reached('approved behind', ({ behind }) => behind);
    await cluster.ask('large row', 'parked row');
    await cluster.reached('parked row', ({ nonce, reason }) => nonce === undefined && /file/.test(reason!));
    const unclaimed = await cluster.ask('unclaimed');
    await cluster.approve(unclaimed);
    const isOpen = async (): Promise<boolean> =>
      (await cluster.daemons.requests('alice')).some(({ id }) => id === unclaimed);
    await until(async () => !(await isOpen()), 'the signature');
    const last = await cluster.ask('half signed');
    for (const id of IDS) old[id] = await cluster.reached(id, () => true);
    await cluster.upgradeWhileSigning(last);
  });
  after(() => cluster[Symbol.dispose]());

  test('a signed payment goes on with its nonce, and needs no further approval', async () => {
    for (const id of ['half sped up', 'slow', 'regretted', 'unclaimed', 'half signed'] as const) {
      const { nonce, request } = await cluster.reached(id, isIn('sent'));
      assert.deepEqual([nonce, request], [old[id].nonce, old[id].request], id);
    }
  });

  test('a payment that needs nobody passes those that wait, and a file with a parked row is withdrawn', async () => {
    assert.equal(
      (await cluster.reached('small behind', isIn('sent'), 'bob')).nonce,
      old['half approved'].nonce,
    );
    for (const id of ['large row', 'parked row'] as const)
      assert.equal((await cluster.reached(id, isIn('failed'))).cause, 'withdrawn', id);
  });

  test('a waiting speed-up keeps its approval, and sent payments can be sped up and cancelled', async () => {
    await cluster.askBea(old['half sped up'].replacement!.request!);
    await cluster.approve(await cluster.change('speed-up-payment', 'slow'));
    await cluster.change('cancel-payment', 'regretted');
    for (const id of ['half sped up', 'slow', 'regretted'] as const) {
      const { hash } = await cluster.reached(id, ({ replacement }) => replacement?.state === 'sent');
      assert.notEqual(hash, old[id].hash);
      await until(() => cluster.ledger.pool.some((each) => each.hash === hash), `the replacement of ${id}`);
    }
    cluster.ledger.isAutomatic = true;
    cluster.ledger.mine();
  });

  test('an unsigned payment is asked for once more, with a warning, and its old request has ended', async () => {
    for (const id of ['approved behind', 'half approved'] as const) {
      const earlier = old[id].request!;
      const { request, nonce } = await cluster.reached(
        id,
        (each) => each.request && each.request !== earlier,
      );
      assert.equal(nonce, undefined);
      for (const self of ['alice', 'bob']) {
        const listed = async () =>
          new Map((await cluster.daemons.call(self, 'requests', {})).requests.map((each) => [each.id, each]));
        const { paymentWarnings } = await until(
          async () => (await listed()).get(request!),
          `${id} at ${self}`,
        );
        assert.match(
          String(paymentWarnings),
          new RegExp(`"${id}" is also in the request ${earlier.slice(0, 16)}`),
        );
        await until(async () => !(await listed()).has(earlier), `the end of the old request at ${self}`);
      }
      await cluster.approve(request!);
      await cluster.reached(id, isIn('paid'));
    }
  });

  test('each payment is paid once or has failed, and all parties list it alike', () =>
    cluster.assertPaidExcept(['rejected', 'regretted', 'large row', 'parked row']));

  test('the continued audit logs verify', () => cluster.stopAndVerifyLogs());
});
