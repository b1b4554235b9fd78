// Tests that transactions which replace each other count only once towards a daily limit.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { MAX_REMEMBERED, type ReplacementGroup } from '#src/signer/approvals/spending/replacements.js';
import { SPENDING_FILE } from '#src/signer/approvals/spending/spending-file.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { OwnTotals } from '../../support/approvals/spending.js';
import { either } from '../../support/torture.js';

const RULE = { name: 'pay', operation: 'sign', asset: 'BTC', perDay: '10', feesPerDay: '100', approvals: 0 };
const policyOf = (more: object = {}) =>
  parseApprovalPolicy(JSON.stringify({ ...policyFile(), rules: [{ ...RULE, ...more }] }), 'it');

/** A Bitcoin transaction. Each letter in `inputs` is one input. */
type Transaction = readonly [inputs: string, amount: number, fee?: number];

class Party {
  policy = policyOf();
  hours = 0;
  readonly folder = folderInMemory();
  journal = new Map<string, ReplacementGroup | string>();
  #synced = new Map(this.journal);
  readonly #unrecorded = new Set<string>();
  #requests = 0;
  spending = this.#open();

  get now(): Date {
    return new Date(1.8e12 + this.hours * 3_600_000);
  }

  get totals(): number[] {
    return (['amount', 'fee'] as const).map((sum) =>
      Number(this.spending.spent(this.policy, 'pay', this.now, sum)),
    );
  }

  /**
   * Returns the amounts to count for a request with these transactions. The list is empty if the rule denies
   * the request.
   */
  countsOf(...transactions: Transaction[]) {
    const { policy, now, spending } = this;
    const messages = transactions.map(([inputs, amount, fee = 1]) => ({
      kind: 'bitcoin',
      consumes: inputs ? [...inputs] : undefined,
      facts: { asset: 'BTC', function: 'transfer', amount: String(amount), fee: String(fee) },
    }));
    const id = String(++this.#requests);
    const { counts } = evaluatePolicy(policy, { from: 'alice', operation: 'sign', messages }, [], {
      now,
      spent: (rule, sum) => spending.spent(policy, rule, now, sum),
      replaced: spending.spending.replacedBy(policy, messages, now.getTime()),
    });
    return counts.map((count) => ({ ...count, id }));
  }

  count(...transactions: Transaction[]) {
    const counts = this.countsOf(...transactions);
    if (counts.length === 0) return undefined;
    assert.ok(this.spending.allows(this.policy, counts, this.now));
    const { recorded, takeBack } = this.spending.count(this.policy, counts, this.now);
    this.#unrecorded.add(counts[0]!.id);
    const record = (): void => {
      this.#synced = new Map(this.journal);
      this.#unrecorded.delete(counts[0]!.id);
      recorded();
    };
    return { record, takeBack };
  }

  sign(...transactions: Transaction[]): boolean {
    const counted = this.count(...transactions);
    counted?.record();
    return counted !== undefined;
  }

  crash(losesWrites = true): void {
    if (losesWrites) this.journal = new Map(this.#synced);
    this.spending = this.#open();
  }

  #open(): OwnTotals {
    return new OwnTotals(this.folder, (id) => this.#unrecorded.has(id), {
      get: (key) => this.journal.get(key),
      put: (key, value) => void this.journal.set(key, structuredClone(value)),
      delete: (key) => void this.journal.delete(key),
      keys: () => [...this.journal.keys()],
    });
  }
}

test('a group counts its largest amount and its largest fee, from the time of its newest transaction', () => {
  const party = new Party();
  assert.ok(party.sign(['a', 7, 1]) && party.sign(['b', 3, 1]));
  party.crash();
  party.hours = 20;
  party.policy = policyOf({ fee: '9' });
  assert.ok(party.sign(['a', 0, 5]) && party.sign(['a', 7, 2]) && !party.sign(['a', 8]));
  assert.deepEqual(party.totals, [10, 6]);
  party.hours = 43;
  assert.deepEqual(party.totals, [7, 5]);
  assert.ok(party.sign(['c', 3]) && !party.sign(['b', 3]), 'an expired transaction gives no room');
});

test('only the latest inputs are remembered, and the replacement of an older transaction counts in full', () => {
  const party = new Party();
  assert.ok(party.sign(['a', 4]));
  for (let i = 0; i < 2 * MAX_REMEMBERED; i += 1)
    party.spending.spending.replacements.store([
      { key: `${i}`, common: [`${i}`], members: [], until: party.now.getTime() },
    ])();
  assert.ok(party.journal.size <= 1.05 * MAX_REMEMBERED, `${party.journal.size}`);
  assert.ok(party.sign(['b', 1]) && party.sign(['b', 1]) && party.sign(['a', 4]));
  assert.equal(party.totals[0], 9);
});

test('transactions form a group only if they all share an input, whether in one request or in several', () => {
  const chain: Transaction[] = [
    ['ab', 4],
    ['bc', 4],
    ['cd', 4],
    ['xb', 5],
    ['', 1],
  ];
  const [together, apart] = [new Party(), new Party()];
  assert.ok(!together.sign(...chain, ['a', 1]) && !together.sign(...chain, ['', 1]));
  assert.ok(together.sign(...chain) && chain.every((each) => apart.sign(each)));
  for (const party of [together, apart]) {
    assert.deepEqual(party.totals, [10, 3]);
    assert.ok(party.sign(['d', 4]) && !party.sign(['a', 1]));
  }
});

test('a replacement reserves and releases only the amount by which it exceeds its group', () => {
  const party = new Party();
  const first = party.count(['a', 6])!;
  const reserved = party.countsOf(['a', 8]);
  assert.equal(party.spending.spent(party.policy, 'pay', party.now, 'amount', { reserved }), '8');
  party.count(['a', 8, 2])!.takeBack();
  assert.deepEqual(party.totals, [6, 1]);
  party.sign(['a', 5]);
  first.takeBack();
  assert.deepEqual(party.totals, [5, 1]);
});

test('a group that is missing from the spend totals gives a replacement no discount, even after a crash', () => {
  const party = new Party();
  const failed = party.count(['a', 5])!;
  failed.record();
  party.sign(['b', 5]);
  failed.takeBack();
  party.crash();
  assert.ok(party.sign(['c', 5]) && !party.sign(['a', 5]));
});

test('the signature of the latest transaction outlasts a restart', () => {
  const party = new Party();
  const signed = { fees: '21000 2 1', signature: 'ab'.repeat(64) };
  assert.ok(party.sign(['a', 4]));
  party.spending.spending.replacements.setSigned('a', signed);
  party.crash(false);
  assert.deepEqual(party.spending.spending.replacements.signedOf('a'), signed);
});

test('neither the file nor a group grows with the number of payments', () => {
  const party = new Party();
  party.sign(['a', 9]);
  for (let i = 0; i < 200; i += 1)
    assert.ok(party.sign(['a', 1]) && party.sign([String.fromCharCode(300 + i), 0, 0]));
  assert.ok(party.folder.read(SPENDING_FILE, 1e6, '')!.length < 1_000);
  assert.equal((party.journal.get('a') as ReplacementGroup).members.length, 64);
  assert.deepEqual(party.totals, [9, 1]);
});

/**
 * Returns the largest total amount of any subset of these transactions that share no input, which is the most
 * that can be mined.
 */
const mostOf = ([first, ...others]: readonly Transaction[]): number =>
  first === undefined
    ? 0
    : Math.max(
        mostOf(others),
        first[1] + mostOf(others.filter(([inputs]) => ![...inputs].some((each) => first[0].includes(each)))),
      );

test('after any sequence of failures, the amount that can be mined never exceeds the counted total', async () => {
  const inputs = fc.shuffledSubarray([...'abcde'], { minLength: 1, maxLength: 3 }).map((all) => all.join(''));
  const request = fc.array(fc.tuple(inputs, fc.nat(6)), { minLength: 1, maxLength: 3 });
  const end = fc.constantFrom('signed', 'signed', 'runs', 'fails', 'kill', 'power cut');
  const histories = fc.property(
    fc.array(fc.tuple(request, end, fc.nat(1)), { maxLength: 14, size: 'max' }),
    (steps) => {
      const party = new Party();
      const signed: Transaction[] = [];
      const running: ReturnType<Party['count']>[] = [];
      for (const [transactions, end, hours] of steps) {
        party.hours += hours;
        const counted = party.count(...transactions);
        if (end === 'kill' || end === 'power cut') {
          running.length = 0;
          party.crash(end === 'power cut');
        } else {
          counted?.record();
          if (end !== 'signed') running.push(counted);
          else if (counted) signed.push(...transactions);
          if (end === 'fails') running.shift()?.takeBack();
        }
        assert.ok(mostOf(signed) <= party.totals[0]! && party.totals[0]! <= 10);
      }
    },
  );
  await fc.assert(histories, { seed: 1, numRuns: either(60, 300) });
});
