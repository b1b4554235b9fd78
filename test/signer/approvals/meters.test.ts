// Tests that a budget's meter is what one party has signed for its payees, however the policy was edited.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import type { RuleMessage } from '#src/policy/parts.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { budgetCounts } from '#src/policy/rules/budgets.js';
import { outflowsOf } from '#src/policy/rules/outflows.js';
import type { Period } from '#src/policy/spending/limits.js';
import { Meters } from '#src/signer/approvals/spending/meters.js';
import { PAGE_RECORDS } from '#src/signer/approvals/spending/outflow-log.js';
import { MAX_LABELLED_FOLDERS, type MeterScope } from '#src/signer/approvals/spending/recount.js';
import type { CountedSpend } from '#src/signer/approvals/spending/spending.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { OwnTotals } from '../../support/approvals/spending.js';
import { at, NOW, policyOf } from '../../support/approvals/spending-rules.js';

const [ACME, MILL] = ['11', '22'].map((digits) => `0x${digits.repeat(20)}`) as [string, string];
const ETHER = { chain: 1, asset: 'ETH' };
const KEY = 'ab'.repeat(16);

const budgeted = (fields: object = {}, more: object = {}): ApprovalPolicy =>
  policyOf(
    {},
    { budgets: [{ name: 'b', assets: [ETHER], perDay: '99', perMonth: '99', ...fields }], ...more },
  );

interface Payment {
  readonly to?: string;
  readonly chain?: number;
  readonly asset?: string;
  readonly consumes?: string[];
  readonly id?: string;
}

/** One party's totals and meters, on a disk in memory. */
class Signer {
  readonly tables = new Map<string, Map<string, unknown>>();
  readonly folder = folderInMemory();
  now = NOW;
  quorum = 'alice,zoe';
  totals!: OwnTotals;
  #meters!: Meters;
  #scope!: MeterScope;
  #requests = 0;

  constructor(policy = policyOf()) {
    this.restart();
    this.install(policy);
  }

  restart(isUnsigned: (id: string) => boolean = () => false): void {
    const table = (name: string) => {
      const values = this.tables.getOrInsert(name, new Map());
      return {
        get: (key: string) => structuredClone(values.get(key)),
        put: (key: string, value: unknown) => void values.set(key, structuredClone(value)),
        delete: (key: string) => void values.delete(key),
        keys: () => [...values.keys()],
      } as never;
    };
    this.totals = new OwnTotals(this.folder, isUnsigned, table('replacements'));
    this.#meters = new Meters(this.totals.spending, { table }, { now: () => this.now }, isUnsigned);
  }

  install(policy: ApprovalPolicy, known: Partial<MeterScope> = {}): void {
    this.#scope = { policy, keyNames: new Map(), successorsOf: () => [], movesOf: () => [], ...known };
    this.#meters.follow(this.#scope);
  }

  /** Passes the gate, as an admission does. */
  begin(
    amount: string,
    { to = ACME, consumes, id = `${++this.#requests}`, ...asset }: Payment = {},
  ): CountedSpend {
    const { policy } = this.#scope;
    const messages: RuleMessage[] = [
      { kind: 'ethereum', facts: { ...ETHER, ...asset, to: [to], amount }, consumes },
    ];
    const paid = { key: KEY, keyName: 'shop', purses: outflowsOf(policy, messages)[0]! };
    const request = { from: 'alice', operation: 'sign', key: KEY, keyName: 'shop', messages };
    const ofRequest = { id, digest: id, paid: { ...paid, scope: this.#meters.scope } };
    const counts = budgetCounts(policy, request).map((count) => ({ ...count, ...ofRequest }));
    const { spending } = this.totals;
    const [quorum, time] = [this.quorum, this.now.getTime()];
    const counted =
      counts.length > 0 ? spending.count(spending.plan(policy, counts, quorum, time), time) : undefined;
    return this.#meters.record([{ ...paid, id, digest: id, quorum, time, consumes }], counted);
  }

  pay(amount: string, payment: Payment = {}): void {
    const counted = this.begin(amount, payment);
    counted.recorded();
    counted.ended(() => false);
  }

  /** Returns the meter of the first budget, after installing `policy` if that is given. */
  meter(policy?: ApprovalPolicy, period: Period = 'day'): string {
    if (policy !== undefined) this.install(policy);
    const inForce = this.#scope.policy;
    return this.totals.spent(inForce, inForce.budgets[0]!.name, this.now, 'budget', { period });
  }
}

test('a budget counts what was paid before it got its name, payees, chains, keys and period', () => {
  const signer = new Signer();
  signer.now = at('01T09:00');
  signer.pay('16');
  signer.now = NOW;
  signer.pay('1');
  signer.pay('2', { to: MILL });
  signer.pay('4', { chain: 8453 });
  signer.pay('8', { asset: 'USDC' });
  const tokens = policyFile().tokens.map((token) => ({ ...token, symbol: 'USD' }));
  for (const [policy, meter] of [
    [budgeted({ to: ACME }), '1'],
    [budgeted({ to: [ACME, MILL] }), '3'],
    [budgeted({ to: MILL, name: 'renamed' }), '2'],
    [budgeted({ assets: [ETHER, { ...ETHER, chain: 8453 }] }), '7'],
    [budgeted({ assets: [{ chain: 1, asset: 'USD' }] }, { tokens, rules: [] }), '8'],
    [budgeted({ key: 'shop' }), '3'],
    [budgeted({ key: KEY }), '3'],
    [budgeted({ key: 'main' }), '0'],
  ] as const) {
    assert.equal(signer.meter(policy), meter);
    signer.restart();
    assert.equal(signer.meter(policy), meter);
  }
  assert.equal(signer.meter(budgeted(), 'month'), '19');
  signer.install(budgeted({ key: 'main' }), { keyNames: new Map([[KEY, 'main']]) });
  assert.equal(signer.meter(), '3');
  signer.install(budgeted({ to: MILL }), { successorsOf: (address) => (address === ACME ? [MILL] : []) });
  assert.equal(signer.meter(), '3');
});

test("a list's budget keeps what a payee was paid before it leaves the list", () => {
  const withStaff = (...staff: string[]) =>
    budgeted({ to: '@staff' }, { lists: { ...policyFile().lists, staff } });
  const signer = new Signer(withStaff(ACME, MILL));
  signer.pay('1');
  signer.install(withStaff(MILL));
  signer.pay('2');
  signer.pay('4', { to: MILL });
  assert.equal(signer.meter(), '5');
});

test('transactions that replace each other count once, also across an edit', () => {
  const signer = new Signer(budgeted());
  signer.pay('5', { consumes: ['7'] });
  signer.pay('3', { consumes: ['7'] });
  assert.equal(signer.meter(budgeted({ name: 'renamed' })), '5');
  signer.pay('6', { consumes: ['7'] });
  assert.equal(signer.meter(), '6');
  // The chain can accept both the first and the last of these.
  for (const consumes of [['a', 'b'], ['b', 'c'], ['c']]) signer.pay('10', { consumes });
  assert.deepEqual([signer.meter(), signer.meter(budgeted())], ['26', '26']);
});

test('a replacement gets no credit for an amount that an edit has taken out of the budget', () => {
  const signer = new Signer(budgeted({ to: [ACME, MILL] }));
  signer.pay('5', { to: MILL, consumes: ['7'] });
  signer.pay('5', { consumes: ['8'] });
  assert.equal(signer.meter(budgeted({ to: ACME })), '5');
  signer.pay('5', { consumes: ['7'] });
  assert.equal(signer.meter(), '10');
});

test('a message that another quorum may have signed stays named, with its new amount', () => {
  const signer = new Signer();
  signer.begin('2', { id: 'unknown' }).ended(() => true);
  signer.pay('1');
  const named = (to: string): string[] => {
    signer.install(budgeted({ to, perMonth: undefined }));
    return signer.totals.spending.stored.parts.map(({ digest, amount }) => `${digest} ${amount}`);
  };
  assert.deepEqual([named(ACME), named(MILL)], [['unknown 2'], []]);
});

test('what was not signed does not count, even if the policy has changed meanwhile', () => {
  const signer = new Signer(budgeted());
  signer.pay('1');
  const failed = signer.begin('2');
  signer.install(budgeted({ name: 'renamed' }));
  failed.takeBack();
  assert.equal(signer.meter(), '1');
  signer.begin('4', { id: 'cut off' });
  const policy = budgeted({ name: 'third' });
  signer.install(policy);
  signer.restart((id) => id === 'cut off');
  assert.equal(signer.meter(policy), '1');
});

test('amounts without stored outflows, such as those of version 0.7, stay under their name', () => {
  const signer = new Signer(budgeted());
  signer.pay('1');
  signer.tables.clear();
  signer.restart();
  assert.equal(signer.meter(budgeted()), '1');
  signer.pay('2');
  assert.equal(signer.meter(budgeted({ name: 'renamed' })), '2');
  assert.equal(signer.meter(budgeted({ name: 'renamed', totals: 'b' })), '3');
});

test('a cosigner that claims a new folder for each payment cannot fill the totals', () => {
  const signer = new Signer();
  for (let n = 0; n < 50; n += 1) {
    signer.quorum = `alice,zoe:${String(n).padStart(16, '0')}`;
    signer.pay('1');
  }
  assert.equal(signer.meter(budgeted({ perMonth: undefined })), '50');
  assert.equal(signer.totals.spending.stored.entries.length, MAX_LABELLED_FOLDERS + 1);
});

test('a recount that cannot be written is tried again', (t) => {
  const signer = new Signer();
  signer.pay('1');
  const { mock } = t.mock.method(signer.folder, 'replace', () => {
    throw new MpcError('FILE', 'the disk is full');
  });
  assert.throws(() => signer.install(budgeted()), /the disk is full/);
  mock.restore();
  assert.equal(signer.meter(budgeted()), '1');
});

test('the journal gets one value for hundreds of payments, also across restarts', () => {
  const signer = new Signer();
  for (let n = 1; n <= 3 * PAGE_RECORDS + 1; n += 1) {
    signer.pay('1');
    if (n % 300 === 0) {
      signer.restart();
      signer.install(policyOf());
    }
  }
  assert.equal(signer.tables.get('outflows')!.size, 4);
  assert.equal(signer.meter(budgeted()), String(3 * PAGE_RECORDS + 1));
});
