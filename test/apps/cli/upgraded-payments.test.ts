// Upgrades real daemons of a release one at a time, while they have payments in every state. Each payment
// must be paid at most once, and what people have decided must last. The tests of a release build on each
// other.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Payment } from '#src/signer/public-types/payment.js';
import { errorIn } from '../../support/daemons/daemon-processes.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';
import { isIn, PAYS, PaymentUpgrade, RULES } from '../../support/released/payment-upgrade.js';
import { PARTIES } from '../../support/released/release.js';
import { found } from '../../support/storage/history.js';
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
  'its other row': { amount: '1.45' },
  'rejected later': { amount: '1.5' },
  'its rejected row': { amount: '1.55' },
  mixed: { amount: '1.6' },
  parked: { amount: '0.3', to: COURIER },
  // Only an automatic rule fits this row, but 0.6.0 puts it into the request of 'mixed'.
  'token row': { amount: '9', asset: 'USDC' },
  // A file has the first two, and its correction has the first and the third.
  kept: { amount: '1.7' },
  wrong: { amount: '1.8' },
  right: { amount: '1.9' },
  retried: { amount: '1.01' },
  'retried#2': { amount: '1.01' },
  // One invoice, which the release pays twice.
  'Twice-7': { amount: '0.11' },
  'twice 007': { amount: '0.12' },
  // The id under which Send pays an invoice.
  'Acme-Ltd:INV-2041': { amount: '0.13' },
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
const ORDERS = { ...OLD_ORDERS, 'never asked': { amount: '5' } } as const;
type Id = keyof typeof ORDERS;

function testUpgrade(origin: (typeof ORIGINS)[number]): void {
  const cluster = new PaymentUpgrade<Id>(ORDERS);
  const old = {} as Record<Id, Payment>;
  let release: string;

  const ended = (id: Id, self?: string): Promise<Payment> =>
    cluster.reached(id, ({ state }) => state !== 'waiting', self);

  function payAs(id: string, more: object = {}): Promise<unknown> {
    const { key, payments } = cluster.callOf('paid');
    return cluster.daemons.call('bob', 'pay', { key, payments: [{ ...payments[0]!, id, ...more }] });
  }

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
    for (const id of ['Twice-7', 'twice 007', 'Acme-Ltd:INV-2041'] as const) {
      await cluster.pay('alice', id);
      await cluster.reached(id, isIn('paid'));
    }
    await cluster.askAnn(await cluster.ask('retried'), 'not yet');
    await cluster.reached('retried', isIn('failed'));
    await cluster.approve(await cluster.ask('retried#2'));
    await cluster.reached('retried#2', isIn('paid'));
    await cluster.pay('alice', 'denied');
    await cluster.ask('cancelled');
    await cluster.call('alice', 'cancel-payment', { id: 'cancelled', key: 'treasury' });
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
    await cluster.askAnn(await cluster.ask('half approved', 'its other row'));
    // In the long form, alice is away for so long that charlie would take a repeated payment over.
    if (!TORTURE) await cluster.pay('charlie', 'half approved', 'its other row');
    await cluster.ask('rejected later', 'its rejected row');
    await cluster.askAnn(await cluster.ask('mixed', 'parked', 'token row'));
    await cluster.ask('kept', 'wrong');
    await cluster.pay('bob', 'kept', 'right');
    await cluster.reached('right', ({ request }) => request, 'bob');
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

  test('a file in one request keeps its approval, whoever repeats or retries it, and is paid with the second', async () => {
    const file = ['half approved', 'its other row'] as const;
    const { request } = old['half approved'];
    for (const payments of [await cluster.pay('bob', ...file), await cluster.retry('alice', ...file)])
      assert.deepEqual(
        payments.map(({ state }) => state),
        ['waiting', 'waiting'],
      );
    assert.equal(await cluster.askBea(request!), 'approved');
    for (const id of file) {
      const payment = await ended(id);
      assert.deepEqual([payment.request, payment.approvers], [request, ['ann', 'bea']]);
    }
    await cluster.retry('charlie', ...file);
  });

  test('a file with rows that need nobody is withdrawn, and so are files that share a row', async () => {
    for (const id of ['mixed', 'parked', 'token row', 'kept', 'wrong', 'right'] as const)
      for (const self of PARTIES) await assertFails(id, 'withdrawn', self);
    const requests = [old.mixed, old.wrong, old.right].map(({ request }) => request);
    for (const self of PARTIES) {
      const isOpen = async () =>
        (await cluster.daemons.requests(self)).some(({ id }) => requests.includes(id));
      await until(async () => !(await isOpen()), `the end of their requests at ${self}`);
    }
    const repeated = await cluster.pay('charlie', 'mixed', 'parked', 'token row');
    assert.ok(repeated.every(isIn('failed')));
  });

  test('their retries are paid, and need people only if those were asked before', async () => {
    await cluster.retry('bob', 'parked', 'token row');
    for (const id of ['parked', 'token row'] as const) assert.ok((await ended(id, 'bob')).hash, id);
    await cluster.retry('alice', 'kept', 'right');
    await assertNeedsPeople('right', 'alice');
    assert.deepEqual((await ended('kept')).approvers, ['ann', 'bea']);
  });

  test('a retry of a signed or paid payment only shows it', async () => {
    for (const id of ['paid', 'slow', 'unclaimed', 'half signed'] as const) {
      const [{ batch, hash }] = (await cluster.retry('bob', id)) as [Payment];
      assert.partialDeepStrictEqual(await ended(id), { batch, hash });
    }
  });

  test('an old retry answers for its first id, and a new id of that form is refused', async () => {
    const { id, hash } = old['retried#2'];
    assert.partialDeepStrictEqual(await ended('retried', 'charlie'), { id, hash, state: 'paid' });
    assert.partialDeepStrictEqual(await cluster.retry('bob', 'retried'), [{ id, hash }]);
    for (const next of ['retried#3', 'rejected#2', 'paid#2'])
      await assert.rejects(payAs(next), { code: 'USAGE' });
  });

  test('old duplicates stay paid, and neither they nor an invoice from Send are paid in another spelling', async () => {
    for (const id of ['Twice-7', 'twice 007'] as const)
      assert.partialDeepStrictEqual(await cluster.pay('bob', id), [{ id, hash: old[id].hash }]);
    for (const id of ['TWICE/7', 'INV-2041', 'acme 02041', '2041'])
      await assert.rejects(payAs(id), { code: 'DISAGREEMENT' }, id);
    await assert.rejects(payAs('from the books', { invoice: 'Inv. 2041' }), { code: 'DISAGREEMENT' });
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

  test('all rows of a rejected file fail, whether the rejection came before the upgrade or after it', async () => {
    await cluster.askAnn(old['rejected later'].request!, 'not ordered');
    await assertFails('rejected later', 'rejected');
    await assertFails('withdrawn', origin === '0.6.0' ? 'withdrawn' : 'file-rejected');
    await assertFails('its rejected row', 'rejected');
  });

  test('the corrected retry of a rejected row needs people, although an automatic rule fits it', async () => {
    cluster.correct('rejected row', { amount: '0.65' });
    await cluster.retry('charlie', 'rejected row');
    await assertNeedsPeople('rejected row', 'charlie');
  });

  test('a new automatic rule pays neither a waiting payment, also after a takeover, nor a retry', async () => {
    await cluster.daemons.stop('charlie');
    await cluster.installRules([GENEROUS, ...rules], ['alice', 'bob']);
    await cluster.pay('alice', 'never asked');
    assert.ok((await ended('never asked')).hash);
    await assertNeedsPeople('waiting', 'alice');
    for (const id of ['taken over', 'rejected'] as const) {
      await cluster.retry('alice', id);
      await assertNeedsPeople(id, 'alice');
    }
  });

  test('a waiting payment fails and a retry is refused once only automatic rules are left', async () => {
    await cluster.daemons.startAll();
    await cluster.installRules([GENEROUS]);
    await assertFails('stranded', 'denied', 'bob');
    await assert.rejects(cluster.retry('bob', 'vetoed'), { code: 'REJECTED' });
  });

  test('each payment is paid once or has failed, and all parties list it alike', () =>
    cluster.assertPaidExcept(
      [
        'denied',
        'cancelled',
        'other rejected row',
        'vetoed',
        'withdrawn',
        'rejected later',
        'its rejected row',
        'mixed',
        'wrong',
        'regretted',
        'stranded',
      ],
      ['retried'],
    ));

  test('the history has the outcome of each attempt, whichever version has recorded it', async () => {
    for (const [id, states] of [
      ['paid', ['paid']],
      ['half signed', ['paid']],
      ['rejected', ['paid', 'failed']],
    ] as const) {
      const { entries, warnings } = await found(cluster.daemons.stateOf(id === 'paid' ? 'bob' : 'alice'), {
        payment: id,
      });
      assert.deepEqual(
        [entries.map(({ messages }) => messages![0]!.payment!.state), warnings],
        [states, []],
        id,
      );
    }
  });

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
