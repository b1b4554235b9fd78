// Tests the rule field `feesPerFile`, and how it changes the meaning of `fee`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { CONTENT_CONDITIONS } from '#src/policy/rules/conditions.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyFile } from '../../support/approvals/approvals.js';

const RULE = { name: 'pay', operation: 'sign', chain: 1, asset: 'ETH', fee: '2', approvals: 0 };
const policyOf = (more: object) =>
  parseApprovalPolicy(JSON.stringify({ ...policyFile(), rules: [{ ...RULE, ...more }] }), 'it');

function failedFields(more: object, fees: (number | undefined)[], paymentRequest?: object): string {
  const messages = fees.map((fee) => ({
    kind: 'ethereum',
    facts: { chain: 1, asset: 'ETH', function: 'transfer', amount: '1', fee: fee?.toString() },
  }));
  const request = { from: 'alice', operation: 'sign', messages, paymentRequest };
  const { nearest } = evaluatePolicy(policyOf(more), request, [], { now: undefined, spent: () => '0' });
  return nearest.flatMap(({ failures }) => failures.map(({ field }) => field)).join();
}

test('feesPerFile limits the sum of a payment request, and fee each of its rows', () => {
  const rule = { feesPerFile: '5' };
  assert.equal(failedFields(rule, [2, 2, 1], {}), '');
  assert.equal(failedFields(rule, [2, 2, 1.1], {}), 'feesPerFile');
  assert.equal(failedFields(rule, [1, 2.1], {}), 'fee');
  assert.equal(failedFields(rule, [1, undefined], {}), 'fee');
  assert.equal(failedFields({ ...rule, fee: undefined }, [0.1, undefined], {}), 'feesPerFile');
});

test('fee limits the sum of a signing, and of a payment request under a rule without feesPerFile', () => {
  assert.equal(failedFields({ feesPerFile: '5' }, [2, 1]), 'fee');
  assert.equal(failedFields({ feesPerFile: '1' }, [1, 1]), '');
  assert.equal(failedFields({}, [2, 1], {}), 'fee');
});

test('a rule without feesPerFile covers only the files that fit its fee', () => {
  const covers = (...fields: [object, object]): boolean => {
    const [wide, narrow] = [policyOf(fields[0]).rules[0]!, policyOf(fields[1]).rules[0]!];
    return CONTENT_CONDITIONS.feesPerFile.covers(wide.feesPerFile, narrow.feesPerFile, { wide, narrow });
  };
  assert.equal(covers({}, { feesPerFile: '5' }), false);
  assert.equal(covers({ fee: '5' }, { feesPerFile: '5' }), true);
  assert.equal(covers({ feesPerFile: '5' }, {}), true);
  assert.equal(covers({ feesPerFile: '1' }, {}), false);
});

test('feesPerFile is refused where there are no payment files', () => {
  for (const other of [
    { chain: undefined, asset: 'BTC' },
    { chain: 'solana', asset: 'SOL' },
  ])
    assert.throws(() => policyOf({ ...other, feesPerFile: '1' }), /feesPerFile requires an Ethereum chain/);
});
