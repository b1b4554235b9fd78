// Tests payments under a budget, in a cluster.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { applyEdits, type Edit } from '#src/policy/authoring/edit-list.js';
import { Spending } from '#src/signer/approvals/spending/spending.js';
import { decodeControl } from '#src/signer/daemon/control-messages.js';
import type { LimitsMessage } from '#src/signer/daemon/limits/limit-messages.js';
import { invoiceIdOf } from '#src/treasury/ids/invoices.js';
import { assertAgreement, DaemonsWithKey } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons, paymentsPolicy, RULES } from '../../support/daemons/payments.js';
import { GWEI } from '../../support/network/ledger.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const policyOf = (perMonth: string, rules = RULES): string =>
  paymentsPolicy(rules, [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], perMonth }]);

function install(cluster: PayingDaemons, policy: string): void {
  for (const self of PARTIES) cluster.daemons.at(self).context.policyApprovals.install(policy);
}

test('a used-up budget denies new payments at every party, and an approved row waits for room', async () => {
  const cluster = await PayingDaemons.start(shared, { policy: policyOf('5'), facts: true });
  const [first, second] = [
    await cluster.pay('alice', 'first', '4'),
    await cluster.pay('alice', 'second', '3'),
  ];
  cluster.approve(first.request!);
  await cluster.reaches('alice', 'first', 'paid');
  await cluster.pay('charlie', 'small', '0.5');
  await cluster.reaches('charlie', 'small', 'paid');
  for (const [self, amount] of [
    ['bob', '0.6'],
    ['charlie', '2'],
  ] as const)
    await assert.rejects(cluster.pay(self, `denied at ${self}`, amount), {
      code: 'REJECTED',
      message: /^Over this month's budget "ether": 0\.5 ETH left/,
    });
  const payments = ['a', 'b'].map((id) => ({ id, amount: '0.3', asset: 'ETH', to: ACME }));
  await assert.rejects(cluster.run('alice', 'pay', { payments }), {
    code: 'REJECTED',
    message: /^payment "b": Over this month's budget "ether": 0\.2 ETH left.*after the other payments/,
  });
  cluster.approve(second.request!);
  await cluster.pass(20_000);
  assert.match(
    (await cluster.get('alice', 'second')).reason!,
    /^waits for a limit: Over this month's budget/,
  );
  assert.equal(cluster.ledger.paid.length, 2);
  await assertAgreement(cluster.daemons, true);
});

test('a new budget counts earlier payments at every party, and nothing is signed while it cannot', async (t) => {
  const cluster = await PayingDaemons.start(shared, { policy: paymentsPolicy(RULES) });
  await cluster.pay('alice', 'early', '0.5');
  await cluster.reaches('alice', 'early', 'paid');
  const { mock } = t.mock.method(Spending.prototype, 'replaceBudgets', () => {
    throw new MpcError('FILE', 'the disk is full');
  });
  install(cluster, policyOf('0.8'));
  await cluster.pay('bob', 'blind', '0.5');
  await cluster.pass(5_000);
  mock.restore();
  await cluster.pass(5_000);
  assert.equal(cluster.ledger.paid.length, 1);
  for (const self of PARTIES)
    assert.equal(cluster.daemons.at(self).context.policyApprovals.spent('ether', 'budget', 'month'), '0.5');
});

test('a warning says when waiting payments together exceed a budget, without paid or cancelled rows', async () => {
  const cluster = await PayingDaemons.start(shared, { policy: policyOf('10') });
  const call = (...amounts: string[]) => ({
    payments: amounts.map((amount) => ({ id: amount, amount, asset: 'ETH', to: ACME })),
  });
  const tried = async (self: string, ...amounts: string[]): Promise<string[] | undefined> =>
    (await cluster.run(self, 'pay-dry-run', call(...amounts))).requests[0]!.verdict.warnings;
  const invoice = await cluster.run('bob', 'pay', call('5'));
  assert.equal(invoice.warnings, undefined);
  assert.equal(await tried('alice', '2', '3'), undefined);
  const warnings = await tried('alice', '3', '4');
  assert.match(String(warnings), /need 12 ETH, but the budget "ether" has 10 ETH left this month/);
  const file = await cluster.run('alice', 'pay', call('3', '4'));
  assert.deepEqual(file.warnings, warnings);
  const explained = await cluster.run('charlie', 'explain', { id: file.payments[0]!.request });
  assert.deepEqual(explained.paymentWarnings, warnings);
  cluster.approve(invoice.payments[0]!.request!);
  await cluster.reaches('bob', '5', 'paid');
  cluster.approve(file.payments[0]!.request!);
  await cluster.pass(5_000);
  assert.match(String(await tried('charlie', '1')), /need 8 ETH, .* has 5 ETH left/);
  await cluster.run('alice', 'cancel-payment', { id: '4' });
  await cluster.reaches('charlie', '3', 'paid');
  assert.equal(await tried('charlie', '1'), undefined);
});

test('a budget beside a limit costs no further question to the peers', async () => {
  const rules = [{ ...RULES[0], perDay: '9' }];
  const counts = [];
  for (const policy of [paymentsPolicy(rules), policyOf('9', rules)]) {
    const cluster = await PayingDaemons.start(shared, { policy });
    const before = cluster.sent.length;
    await cluster.pay('alice', 'one');
    await cluster.reaches('alice', 'one', 'paid');
    // Delayed reports depend on the timing, so only the questions are counted.
    const bodies = cluster.sent.slice(before).flatMap(({ from, to, frame }) => {
      if (!('subject' in frame) || frame.subject !== 'limits') return [];
      const { asked, sessions } = decodeControl('limits', frame.body).body as LimitsMessage;
      return sessions.some(({ state }) => state === 'asking') ? `${from} ${to} ${asked}` : [];
    });
    counts.push(new Set(bodies).size);
  }
  assert.ok(counts[0]! > 0 && counts[1] === counts[0], counts.join());
});

test('payments at all parties at once stay within a budget', async () => {
  const cluster = await PayingDaemons.start(shared, { policy: policyOf('2.5') });
  await Promise.all(PARTIES.flatMap((self) => [1, 2].map((n) => cluster.pay(self, `${self}-${n}`, '1'))));
  await cluster.passUntil(() => cluster.ends.length === 6, 'all ends', 5_000);
  assert.equal(cluster.ledger.paid.length, 2);
});

test('lowered limits block neither a speed-up nor a cancellation, and a failure says what stays counted', async () => {
  const limited = (most: string, more = {}): object[] => [
    { ...RULES[2], allow: [], amount: most, value: most, perDay: most, ...more },
  ];
  const cluster = await PayingDaemons.start(shared, { policy: policyOf('9', limited('9')), facts: true });
  const { ledger } = cluster;
  ledger.isAutomatic = false;
  const payments = ['a', 'b'].map((id) => ({ id, amount: '4', asset: 'ETH', to: ACME }));
  cluster.approve((await cluster.run('alice', 'pay', { payments })).payments[0]!.request!);
  await cluster.passUntil(() => ledger.pool.length === 2, 'the transactions');
  install(cluster, policyOf('1', limited('1', { name: 'renamed', totals: 'large' })));
  ledger.baseFee = 50n * GWEI;
  await cluster.passUntil(
    () => ledger.pool.every(({ maxFee }) => maxFee > ledger.baseFee),
    'speed-ups',
    5_000,
  );
  await cluster.run('alice', 'cancel-payment', { id: 'b' });
  await cluster.passUntil(() => ledger.pool.some(({ to }) => to !== ACME), 'the cancellation');
  ledger.mine();
  await cluster.reaches('alice', 'a', 'paid');
  ledger.finalise();
  const { reason } = await cluster.reaches('bob', 'b', 'failed');
  assert.equal(
    reason,
    'it was cancelled; it was signed, so its amount stays counted against limits and budgets',
  );
  assert.equal(cluster.daemons.at('charlie').context.policyApprovals.spent('ether', 'budget', 'month'), '8');
});

test('a payee keeps its meter and its invoices through new names and addresses', async () => {
  const [second, third, fourth] = [41, 42, 43].map((byte) => `0x${String(byte).repeat(20)}`) as [
    string,
    string,
    string,
  ];
  const cap = { name: 'cap', assets: [{ chain: 1, asset: 'ETH' }], perMonth: '9' };
  const cluster = await PayingDaemons.start(shared, {
    policy: paymentsPolicy(RULES, [{ ...cap, to: 'Acme Ltd' }]),
  });
  const { context } = cluster.daemons.at('alice');
  const edit = (...edits: Edit[]): void =>
    install(cluster, applyEdits(context.policyApprovals.file.policy!, edits, new Date()).text);
  const pay = async (id: string, to: string): Promise<void> => {
    await cluster.pay('alice', id, '0.1', { to });
    await cluster.reaches('alice', id, 'paid');
  };
  const meters = (): string[] =>
    PARTIES.map((self) => cluster.daemons.at(self).context.policyApprovals.spent('cap', 'budget', 'month'));
  const expect = async (amount: string): Promise<void> => {
    await cluster.pass(1_000);
    assert.deepEqual(meters(), [amount, amount, amount]);
  };
  const id = invoiceIdOf('Acme Ltd', '7');
  await pay(id, ACME);
  edit(
    { edit: 'rename-payee', payee: ACME, name: 'Beta' },
    { edit: 'replace-payee', payee: ACME, address: second },
  );
  await pay('second', second);
  await expect('0.2');
  await assert.rejects(cluster.pay('alice', invoiceIdOf('Beta', '7'), '0.1', { to: second }), {
    code: 'DISAGREEMENT',
    message: new RegExp(id),
  });
  const withPayee = (payee: object, to: string): void =>
    install(
      cluster,
      JSON.stringify({ ...JSON.parse(paymentsPolicy(RULES, [{ ...cap, to }])), lists: { payees: [payee] } }),
    );
  // An edit by hand may have only the name, or only the first address.
  withPayee({ address: third, name: 'Beta' }, 'Beta');
  await expect('0.2');
  withPayee({ address: fourth, first: ACME }, fourth);
  await expect('0.2');
});

test("payees stay apart if one gets the other's former name or address", async () => {
  const [second, third] = [41, 42].map((byte) => `0x${String(byte).repeat(20)}`) as [string, string];
  const cluster = await PayingDaemons.start(shared, { policy: paymentsPolicy(RULES) });
  const { policyApprovals } = cluster.daemons.at('alice').context;
  const edit = (...edits: Edit[]): void =>
    install(cluster, applyEdits(policyApprovals.file.policy!, edits, new Date()).text);
  const pay = async (amount: string, to: string): Promise<void> => {
    await cluster.pay('alice', amount, amount, { to });
    await cluster.reaches('alice', amount, 'paid');
  };
  await pay('0.01', ACME);
  edit({ edit: 'rename-payee', payee: ACME, name: 'First' });
  edit({ edit: 'add-payee', address: second, name: 'Acme Ltd' });
  await pay('0.02', second);
  edit({ edit: 'replace-payee', payee: 'Acme Ltd', address: third });
  edit({ edit: 'add-payee', address: second, name: 'Last' });
  await pay('0.04', third);
  await pay('0.08', second);
  const names = ['First', 'Acme Ltd', 'Last'];
  edit(
    ...names.map(
      (name): Edit => ({
        edit: 'add-budget',
        name,
        to: [name],
        symbols: ['ETH'],
        chains: [1],
        perMonth: '9',
      }),
    ),
  );
  await cluster.pass(1_000);
  // The last payee's address has also received the 0.02.
  assert.deepEqual(
    names.map((name) => policyApprovals.spent(name, 'budget', 'month')),
    ['0.01', '0.06', '0.1'],
  );
});
