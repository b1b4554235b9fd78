import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { SPENDING_FILE } from '#src/signer/approvals/spending/spending-file.js';
import { folderInMemory, folderOnDisk } from '#src/signer/storage/files/folder.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { OwnTotals } from '../../support/approvals/spending.js';
import {
  at,
  ETH,
  NOW,
  payment,
  policy,
  policyOf,
  RULES,
  sums,
} from '../../support/approvals/spending-rules.js';

const path = mkdtempSync(join(tmpdir(), 'mpc-spending-'));
after(() => rmSync(path, { recursive: true }));

test('an amount counts for its rule, also after a restart', () => {
  const folder = folderOnDisk(path);
  const spending = new OwnTotals(folder);
  assert.deepEqual(sums(spending, policy), []);
  spending.count(policy, [payment('600.5')], NOW);
  spending.count(policy, [payment('399.5'), payment('1', 'others')], at('02T10:01'));
  for (const each of [spending, new OwnTotals(folder)]) {
    assert.deepEqual(sums(each, policy), ['payments 1000', 'others 1']);
    assert.equal(each.allows(policy, [payment('0.000000000000000001')], NOW), false);
    assert.equal(each.allows(policy, [payment('999', 'others')], NOW), true);
  }
});

test('an amount counts for at least 24 hours, and then expires', () => {
  const spending = new OwnTotals(folderInMemory());
  spending.count(policy, [payment('700')], at('02T10:09:59'));
  spending.count(policy, [payment('300')], at('02T10:10'));
  assert.equal(spending.spent(policy, 'payments', at('03T10:09:59')), '1000');
  assert.equal(spending.spent(policy, 'payments', at('03T10:10')), '300');
  assert.equal(spending.spent(policy, 'payments', at('03T10:20')), '0');
  // The amounts also count if the clock is set back.
  assert.equal(spending.spent(policy, 'payments', at('01T10:00')), '1000');
});

test('a total belongs to a name and an asset, and `totals` keeps it through a renaming', () => {
  const spending = new OwnTotals(folderInMemory());
  spending.count(policy, [payment('7')], NOW);
  const { payments, others, base } = RULES;
  const after = (changed: typeof RULES) => sums(spending, policyOf(changed));
  assert.deepEqual(after({ payments: undefined, renamed: payments }), []);
  assert.deepEqual(after({ payments: others, others: payments }), ['payments 7']);
  assert.deepEqual(after({ payments: base }), []);
  const renamed = policyOf({
    payments: { ...others, totals: 'new' },
    shop: { ...payments, totals: 'payments' },
  });
  spending.count(renamed, [payment('1', 'shop'), payment('2')], NOW);
  assert.deepEqual(sums(spending, renamed), ['payments 2', 'shop 8']);
});

test('an entry of version 0.5 whose name is gone counts for every rule of its asset, and for no budget', () => {
  const folder = folderInMemory();
  new OwnTotals(folder).count(policy, [payment('7')], NOW);
  const text = Buffer.from(folder.read(SPENDING_FILE, 1e6, '')!).toString();
  folder.replace(SPENDING_FILE, Buffer.from(text.replaceAll('"rule":', '"conditions":"ab","rule":')));
  const spending = new OwnTotals(folder);
  const after = (changed: typeof RULES) => sums(spending, policyOf(changed));
  assert.deepEqual(after({}), ['payments 7']);
  assert.deepEqual(after({ payments: undefined }), ['others 7']);
  assert.deepEqual(after({ payments: undefined, shop: { ...RULES.payments, totals: 'payments' } }), [
    'shop 7',
  ]);
  const budgets = [{ name: 'payments', assets: [{ chain: 1, asset: 'ETH' }], perDay: '1' }];
  assert.equal(
    spending.spent(policyOf({ payments: undefined }, { budgets }), 'payments', NOW, 'budget'),
    '0',
  );
});

test('an edited rule keeps its amounts, and so does a token whose symbol changes', () => {
  const spending = new OwnTotals(folderInMemory());
  spending.count(policy, [payment('7'), payment('8', 'dollars')], NOW);
  const tokens = policyFile().tokens.map((token) => ({ ...token, symbol: 'USD' }));
  const edited = policyOf(
    { payments: { ...RULES.payments, perDay: '9' }, dollars: { ...ETH, asset: 'USD' } },
    { tokens },
  );
  assert.deepEqual(sums(spending, edited), ['payments 7', 'dollars 8']);
});

test('amounts that are taken back stop counting, and other amounts stay', () => {
  const folder = folderInMemory();
  const spending = new OwnTotals(folder);
  const first = spending.count(policy, [payment('1'), payment('2', 'others')], NOW);
  spending.count(policy, [payment('4')], NOW);
  first.takeBack();
  assert.deepEqual(sums(new OwnTotals(folder), policy), ['payments 4']);
});

test('a restart takes back the amounts of requests without a signing record, and does so only once', () => {
  const folder = folderInMemory();
  const spending = new OwnTotals(folder);
  spending.count(policy, [payment('1', 'payments', 'recorded')], NOW).recorded();
  spending.count(policy, [payment('2', 'payments', 'cut off'), payment('4', 'payments', 'signed')], NOW);
  spending.count(policy, [payment('8', 'payments', 'also cut off')], NOW);
  const isUnsigned = (id: string): boolean => id !== 'signed';
  for (const start of ['first', 'second'])
    assert.deepEqual(sums(new OwnTotals(folder, isUnsigned), policy), ['payments 5'], start);
});

test('some amounts of a session can stay counted while the others are taken back', () => {
  const folder = folderInMemory();
  const counts = [payment('1', 'payments', 'kept'), payment('2')];
  new OwnTotals(folder).count(policy, counts, NOW).takeBack((id) => id === 'kept');
  assert.deepEqual(sums(new OwnTotals(folder, () => true), policy), ['payments 1']);
});

test('if the file cannot be written, amounts are neither counted nor taken back', () => {
  const folder = folderInMemory();
  let isFull = false;
  const spending = new OwnTotals({
    ...folder,
    replace: (name, bytes) => {
      if (isFull) throw new MpcError('FILE', 'the disk is full');
      folder.replace(name, bytes);
    },
  });
  const counted = spending.count(policy, [payment('1')], NOW);
  isFull = true;
  assert.throws(() => spending.count(policy, [payment('2')], NOW), /disk is full/);
  counted.takeBack();
  assert.deepEqual(sums(spending, policy), ['payments 1']);
});

test('a damaged file is an error, and is not treated as empty', () => {
  new OwnTotals(folderOnDisk(path)).count(policy, [payment('1')], NOW);
  const file = join(path, SPENDING_FILE);
  const sound = readFileSync(file, 'utf8');
  const refused = (text: string, message: RegExp): void => {
    writeFileSync(file, text);
    chmodSync(file, 0o600);
    assert.throws(() => new OwnTotals(folderOnDisk(path)), { code: 'FILE', message });
  };
  refused('', /spending\.json is damaged$/);
  refused(sound.slice(0, -10), /is damaged$/);
  refused(sound.replace('"version":6', '"version":7'), /newer version/);
});

test('checks several amounts together against their limits', () => {
  const spending = new OwnTotals(folderInMemory());
  assert.equal(spending.allows(policy, [payment('600'), payment('401')], NOW), false);
  assert.equal(spending.allows(policy, [payment('600'), payment('400'), payment('1', 'others')], NOW), true);
  assert.equal(spending.allows(policy, [payment('1'), payment('1001', 'others')], NOW), false);
});

test('fees have separate totals', () => {
  const limited = { feesPerDay: '1000' };
  const calls = { operation: 'sign', chain: 1, approvals: 0, ...limited };
  const rules = { payments: { ...RULES.payments, ...limited }, base: { ...RULES.base, ...limited }, calls };
  const fee = (amount: string, rule: string) => ({ ...payment(amount, rule), sum: 'fee' as const });
  const fees = (file: ApprovalPolicy): string[] =>
    ['payments', 'base'].map((name) => spending.spent(file, name, NOW, 'fee'));
  const folder = folderInMemory();
  const file = policyOf(rules);
  new OwnTotals(folder).count(file, [payment('7'), fee('999', 'payments'), fee('0.5', 'calls')], NOW);
  const spending = new OwnTotals(folder);
  assert.deepEqual([sums(spending, file), fees(file)], [['payments 7'], ['999', '0']]);
  assert.equal(spending.allows(file, [payment('993'), fee('1', 'payments')], NOW), true);
  assert.equal(spending.allows(file, [fee('1', 'payments'), fee('0.1', 'payments')], NOW), false);
});

test('the native coin of a listed chain keeps its total if its symbol changes', () => {
  const fileWith = (coin: string): ApprovalPolicy =>
    policyOf(
      { listed: { ...ETH, chain: 59144, asset: coin } },
      { chains: [{ chain: 59144, name: 'Linea', coin }] },
    );
  const spending = new OwnTotals(folderInMemory());
  spending.count(fileWith('ETH'), [payment('3', 'listed')], NOW);
  assert.deepEqual(sums(spending, fileWith('Ether')), ['listed 3']);
});

test('totals that could not be loaded again are neither written nor counted', () => {
  const folder = folderInMemory();
  const spending = new OwnTotals(folder);
  const large = payment('1', 'payments', 'x'.repeat(2 ** 24));
  assert.throws(() => spending.count(policy, [large], NOW), { code: 'FILE', message: /would be larger/ });
  assert.throws(() => spending.count(policy, [payment('1')], new Date(Number.NaN)), { code: 'BUG' });
  assert.deepEqual([folder.list(), sums(spending, policy)], [[], []]);
});

test('a clock that was ahead drops no amount, and its entries expire a day after it is corrected', () => {
  const folder = folderInMemory();
  const spending = new OwnTotals(folder);
  spending.count(policy, [payment('1')], NOW);
  spending.count(policy, [payment('2')], at('30T10:00'), NOW.getTime());
  spending.spending.followClock(at('02T11:00').getTime());
  const spent = (time: string): string => new OwnTotals(folder).spent(policy, 'payments', at(time));
  assert.deepEqual(['02T11:00', '03T10:30', '03T11:00'].map(spent), ['3', '2', '0']);
  spending.spending.followClock(at('04T10:00').getTime(), at('04T10:00').getTime());
  assert.equal(spent('30T11:00'), '0');
});

test('a clock that was behind does not make an amount expire early', () => {
  const spending = new OwnTotals(folderInMemory());
  spending.count(policy, [payment('1')], at('30T10:00'));
  spending.spending.followClock(NOW.getTime());
  assert.equal(spending.spent(policy, 'payments', at('31T10:00')), '1');
});
