// Upgrades real daemons of a release one at a time, while they have payments in every state. Each payment
// must be paid at most once, and what people have decided must last. The tests of a release build on each other.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Payment } from '#src/signer/public-types/payment.js';
import { errorIn } from '../../support/daemons/daemon-processes.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';
import { isIn, PAYS, PaymentUpgrade, RULES } from '../../support/released/payment-upgrade.js';
import { PARTIES } from '../../support/released/release.js';
import { either, TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

/** The releases to upgrade from. The short form takes only the latest. */
const ORIGINS = ['0.7.0', ...either([], ['0.6.0'] as const)] as const;

/** Only an automatic rule pays this address, so the release keeps its rows out of their file's request. */
const COURIER = `0x${'33'.repeat(20)}`;
const rules = [...RULES, { ...PAYS, name: 'courier', to: COURIER, amount: '1', approvals: 0 }];
const GENEROUS = { ...PAYS, name: 'generous', amount: '50', approvals: 0 };

/** The orders that the release gets. More than 1 ETH in a call needs two approvers. */
const OLD_ORDERS = {
  paid: { amount: '0.1' },
  denied: { amount: '500', asset: 'USDC' },
  cancelled: { amount: '1.1' },
  rejected: { amount: '1.2' },
  // Each pair is a file.
  'rejected row': { amount: '0.6' },
  'other rejected row': { amount: '0.7' },
  vetoed: { amount: '1.3' },
  withdrawn: { amount: '0.2', to: COURIER },
  'half approved': { amount: '1.4' },
  parked: { amount: '0.3', to: COURIER },
  'rejected later': { amount: '1.5' },
  'withdrawn later': { amount: '0.4', to: COURIER },
  // Only an automatic rule fits this row, but 0.6.0 puts it into the request of 'half approved'.
  'token row': { amount: '9', asset: 'USDC' },
  // These three are sent, and not mined.
  'half sped up': { amount: '2.1', maxFee: '0.001' },
  slow: { amount: '2.2' },
  regretted: { amount: '2.3' },
  // These three still wait for approvers when the rules change.
  waiting: { amount: '3.1' },
  'taken over': { amount: '3.2' },
  stranded: { amount: '3.3' },
  // These two hold up their accounts, so each has its own.
  unclaimed: { amount: '4.1', key: 'second' },
  'half signed': { amount: '4.2', key: 'third' },
} as const;
const ORDERS = {
  ...OLD_ORDERS,
  'rejected row#2': { amount: '0.65' },
  'rejected#2': OLD_ORDERS.rejected,
  'vetoed#2': OLD_ORDERS.vetoed,
  'never asked': { amount: '5' },
} as const;
type Id = keyof typeof ORDERS;

function testUpgrade(origin: (typeof ORIGINS)[number]): void {
  const cluster = new PaymentUpgrade<Id>(ORDERS);
  const old = {} as Record<Id, Payment>;
  let release: string;

  const ended = (id: Id, self?: string): Promise<Payment> =>
    cluster.reached(id, ({ state }) => state !== 'waiting', self);

  async function assertFails(id: Id, cause: Payment['cause'], self?: string): Promise<void> {
    const payment = await ended(id, self);
    assert.deepEqual([payment.state, payment.cause], ['failed', cause], `${id}: ${payment.reason}`);
  }

  /** Checks that the payment gets a new request, and is paid with the approvals of that. */
  async function assertNeedsPeople(id: Id, self: string): Promise<void> {
    const { state, request } = await cluster.reached(
      id,
      (each) => each.state !== 'waiting' || (each.cause === 'approval' && each.request !== old[id]?.request),
      self,
    );
    assert.equal(state, 'waiting', id);
    assert.equal(await cluster.askAnn(request!), 'waiting', id);
    await cluster.askBea(request!);
    assert.deepEqual((await ended(id, self)).approvers, ['ann', 'bea'], id);
  }

  before(async () => {
    release = buildRelease(origin, 'program');
    // The failures must be in the ledger's archive at the upgrade, however fast the machine is.
    const archive = join(release, 'dist/service/ledger/archive.js');
    writeFileSync(archive, readFileSync(archive, 'utf8').replace('after(SAVE_MILLIS,', 'after(0,'));
    await cluster.start(release, rules);

    await cluster.pay('bob', 'paid');
    await cluster.reached('paid', isIn('paid'));
    await cluster.pay('alice', 'denied');
    await cluster.ask('cancelled');
    await cluster.daemons.call('alice', 'cancel-payment', { id: 'cancelled', key: 'treasury' });
    await cluster.askAnn(await cluster.ask('rejected'), 'paid already');
    await cluster.askAnn(await cluster.ask('rejected row', 'other rejected row'), 'a typo');
    await cluster.askAnn(await cluster.ask('vetoed', 'withdrawn'), 'the wrong month');
    // In 0.6.0, the automatic row of a rejected file goes on waiting.
    await cluster.reached('withdrawn', ({ state, reason }) =>
      origin === '0.6.0' ? state === 'waiting' && /repeat/i.test(reason!) : state === 'failed',
    );
    cluster.ledger.isAutomatic = false;
    for (const id of ['half sped up', 'slow', 'regretted'] as const) {
      await cluster.approve(await cluster.ask(id));
      await cluster.reached(id, isIn('sent'));
    }
    const speedUp = await cluster.change('speed-up-payment', 'half sped up', { maxFee: '0.005', tip: '60' });
    assert.equal(await cluster.askAnn(speedUp), 'waiting');
    await cluster.askAnn(await cluster.ask('half approved', 'parked', 'token row'));
    // In the long form, alice is away for so long that charlie would take a repeated payment over.
    if (!TORTURE) await cluster.pay('charlie', 'half approved');
    await cluster.ask('rejected later', 'withdrawn later');
    await cluster.ask('waiting');
    await cluster.pay('charlie', 'taken over');
    await cluster.reached('taken over', ({ request }) => request, 'charlie');
    await cluster.pay('bob', 'stranded');
    await cluster.reached('stranded', ({ request }) => request, 'bob');
    const signatures = (): number =>
      cluster.daemons.records('alice').filter(({ event }) => event === 'done').length;
    const earlier = signatures();
    await cluster.approve(await cluster.ask('unclaimed'));
    await until(() => signatures() > earlier, 'the signature');
    const last = await cluster.ask('half signed');
    for (const id of Object.keys(OLD_ORDERS) as Id[]) old[id] = await cluster.reached(id, () => true);
    await cluster.upgradeWhileSigning(last);
  });
  after(() => cluster[Symbol.dispose]());

  test('a signed payment goes on with its nonce, and needs no further approval', async () => {
    for (const id of ['half sped up', 'slow', 'regretted', 'unclaimed', 'half signed'] as const) {
      const { nonce, request } = await cluster.reached(id, isIn('sent'));
      assert.deepEqual([nonce, request], [old[id].nonce ?? 0, old[id].request], id);
    }
  });

  test('a waiting speed-up keeps its approval, and replacements within the ceiling need nobody', async () => {
    const { ledger } = cluster;
    await cluster.askBea(old['half sped up'].replacement!.request!);
    await cluster.change('speed-up-payment', 'slow');
    await cluster.change('cancel-payment', 'regretted');
    for (const id of ['half sped up', 'slow', 'regretted'] as const) {
      const { hash } = await cluster.reached(id, ({ replacement }) => replacement?.state === 'sent');
      assert.notEqual(hash, old[id].hash);
      await until(() => ledger.pool.some((each) => each.hash === hash), `the replacement of ${id}`);
    }
    ledger.isAutomatic = true;
    ledger.mine();
  });

  test('an open request keeps its approval, and the rest of its file waits for the second', async () => {
    const { request } = old['half approved'];
    const rest = ['parked', 'token row'] as const;
    for (const id of rest) assert.equal((await cluster.reached(id, () => true)).state, 'waiting', id);
    assert.equal(await cluster.askBea(request!), 'approved');
    const payment = await ended('half approved');
    assert.deepEqual([payment.request, payment.approvers], [request, ['ann', 'bea']]);
    for (const id of rest) assert.ok((await ended(id)).hash, id);
  });

  test('old failures keep their reasons and get causes, also in the lists of all parties', async () => {
    for (const self of PARTIES) {
      const { payments } = await cluster.daemons.call(self, 'payments', { state: 'failed' });
      for (const id of ['denied', 'cancelled', 'rejected'] as const) {
        await assertFails(id, id, self);
        const { cause, reason } = payments.find((each) => each.id === id)!;
        assert.deepEqual([cause, reason], [id, old[id].reason]);
      }
    }
  });

  test('the automatic rows of a rejected file fail, whether the rejection came before the upgrade or after it', async () => {
    await cluster.askAnn(old['rejected later'].request!, 'not ordered');
    await assertFails('rejected later', 'rejected');
    await assertFails('withdrawn', origin === '0.6.0' ? 'withdrawn' : 'file-rejected');
    await assertFails('withdrawn later', 'file-rejected');
  });

  test('the corrected retry of a rejected row needs people, although an automatic rule fits it', async () => {
    await cluster.pay('charlie', 'rejected row#2');
    await assertNeedsPeople('rejected row#2', 'charlie');
  });

  test('a new automatic rule pays neither a waiting payment, also after a takeover, nor a retry', async () => {
    await cluster.daemons.stop('charlie');
    await cluster.installRules([GENEROUS, ...rules], ['alice', 'bob']);
    await cluster.pay('alice', 'never asked');
    assert.ok((await ended('never asked')).hash);
    await assertNeedsPeople('waiting', 'alice');
    for (const id of ['taken over', 'rejected#2'] as const) {
      await cluster.pay('alice', id);
      await assertNeedsPeople(id, 'alice');
    }
  });

  test('a waiting payment and a retry fail once only automatic rules are left', async () => {
    await cluster.daemons.startAll();
    await cluster.installRules([GENEROUS]);
    await assertFails('stranded', 'denied', 'bob');
    await cluster.pay('bob', 'vetoed#2');
    await assertFails('vetoed#2', 'denied', 'bob');
  });

  test('each payment is paid once or has failed, and all parties list it alike', () =>
    cluster.assertPaidExcept([
      'denied',
      'cancelled',
      'rejected',
      'rejected row',
      'other rejected row',
      'vetoed',
      'vetoed#2',
      'withdrawn',
      'rejected later',
      'withdrawn later',
      'regretted',
      'stranded',
    ]));

  test('the continued audit logs verify', () => cluster.stopAndVerifyLogs());

  test('the release refuses the upgraded state folder, and says why', async () => {
    await cluster.daemons.stopAll();
    cluster.daemons.install('bob', join(release, 'scripts/ecdsa-mpc.js'));
    const { code, message } = errorIn(await cluster.daemons.command('bob', 'serve', '--json').ended);
    assert.equal(code, 'FILE');
    assert.match(message, /newer version/);
  });
}

for (const origin of ORIGINS)
  describe(`payments that ${origin} has left`, { skip: LACKS_RELEASES }, () => testUpgrade(origin));
