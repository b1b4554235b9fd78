// Tests the rule field `perFile`, and how it changes the meaning of `amount` and `value`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { firstDraft } from '#src/policy/authoring/draft.js';
import { textOfRule } from '#src/policy/authoring/sentences.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { CONTENT_CONDITIONS } from '#src/policy/rules/conditions.js';
import { narrowestOf } from '#src/policy/rules/narrowest.js';
import { withoutLimits } from '#src/policy/rules/payment-rules.js';
import { evaluatePolicy, type PolicyEvaluation } from '#src/policy/rules/rules.js';
import { policyRefusal, refusalError } from '#src/signer/daemon/approvals/refusal.js';
import { policyFile } from '../../support/approvals/approvals.js';

const PAYEE = `0x${'35'.repeat(20)}`;
const RULE = { operation: 'sign', chain: 1, asset: 'ETH', to: PAYEE, amount: '2', approvals: 2 };

function policyOf(...fields: object[]): ApprovalPolicy {
  const rules = fields.map((more, at) => ({ name: `rule ${at}`, ...RULE, ...more }));
  return parseApprovalPolicy(JSON.stringify({ ...policyFile(), rules }), 'it');
}

/** Each row attaches its amount as coin, also if the rule is for a token. */
function judged(policy: ApprovalPolicy, rows: (number | undefined)[], isFile = true): PolicyEvaluation {
  const { asset = '' } = policy.rules[0]!;
  const messages = rows.map((units) => {
    const amount = units?.toString();
    const facts = { chain: 1, asset, function: 'transfer', to: [PAYEE], amount, value: amount };
    return { kind: 'ethereum', facts };
  });
  const request = { from: 'alice', operation: 'sign', messages, paymentRequest: isFile ? {} : undefined };
  return evaluatePolicy(policy, request, [], { now: undefined, spent: () => '0' });
}

/** Returns the fields that refuse the rows, or else the decision. */
function outcomeUnder(...all: Parameters<typeof judged>): string {
  const { decision, nearest } = judged(...all);
  return decision === 'rejected' ? nearest[0]!.failures.map(({ field }) => field).join() : decision;
}

const outcomeOf = (more: object, rows: (number | undefined)[], isFile = true): string =>
  outcomeUnder(policyOf(more), rows, isFile);

test('perFile limits the total of a payment request, and amount each of its rows', () => {
  const rule = { perFile: '5' };
  assert.equal(outcomeOf(rule, [2, 2, 1]), 'waiting');
  assert.equal(outcomeOf(rule, [2, 2, 1.1]), 'perFile');
  assert.equal(outcomeOf(rule, [1, 2.1]), 'amount');
  assert.equal(outcomeOf(rule, [1, 5]), 'amount');
  assert.equal(outcomeOf(rule, [1, undefined]), 'amount');
  assert.equal(outcomeOf({ ...rule, amount: undefined }, [1, undefined]), 'perFile');
  assert.equal(outcomeOf({ perFile: '1' }, [1.5]), 'perFile');
});

test('without perFile, the total must be within amount', () => {
  assert.equal(outcomeOf({}, [1, 1]), 'waiting');
  assert.equal(outcomeOf({}, [1, 1.1]), 'perFile');
  assert.equal(outcomeOf({}, [2.1]), 'amount');
  assert.equal(outcomeOf({ approvals: 0 }, [1, 1.1]), 'amount');
});

test('perFile does not apply to a request that signs', () => {
  assert.equal(outcomeOf({ perFile: '5' }, [2, 1], false), 'amount');
  assert.equal(outcomeOf({ perFile: '5', value: '1' }, [1, 1], false), 'value');
  assert.equal(outcomeOf({ perFile: '1' }, [1, 1], false), 'waiting');
});

test('value limits each row only if perFile counts the coin', () => {
  const rule = { perFile: '5', value: '1' };
  assert.equal(outcomeOf(rule, [1, 1, 1]), 'waiting');
  assert.equal(outcomeOf(rule, [1, 1.1]), 'value');
  assert.equal(outcomeOf({ value: '1' }, [1, 1]), 'value');
  assert.equal(outcomeOf({ ...rule, asset: 'USDC' }, [1, 1]), 'value');
});

test('a file never exceeds the whole perDay or perMonth of its rule', () => {
  for (const limit of [{ perDay: '3' }, { perMonth: '3' }, { perDay: '9', perMonth: '3' }]) {
    const policy = policyOf({ perFile: '5', ...limit });
    const unlimited = { ...policy, rules: policy.rules.map(withoutLimits) };
    assert.equal(outcomeUnder(unlimited, [2, 1]), 'waiting');
    assert.equal(outcomeUnder(unlimited, [2, 1.1]), 'perFile');
  }
});

test('a refused total names the rule that allows each row, and what to do', () => {
  const errorOf = (more: object) => {
    const refusal = policyRefusal(judged(policyOf({ amount: '1', approvals: 0 }, more), [2, 2, 2]));
    return refusalError('alice', refusal, { from: 'alice', facts: {}, messages: [] });
  };
  assert.match(
    errorOf({ perFile: '5' }).message,
    /^the total of 6 ETH exceeds the limit of 5 ETH for one file, .*"rule 1"/,
  );
  for (const rule of [{}, { perFile: '5', perDay: '6' }])
    assert.equal(errorOf(rule).hint, 'split the file, or raise `perFile` in the rule');
  assert.match(errorOf({ perFile: '5', perDay: '5' }).hint!, /raise `perFile` and `perDay`/);
});

test('a rule without perFile covers only the files that fit its amount and value', () => {
  const covers = (...fields: [object, object]): boolean => {
    const { rules } = policyOf(...fields);
    const [wide, narrow] = [rules[0]!, rules[1]!];
    return CONTENT_CONDITIONS.perFile.covers(wide.perFile, narrow.perFile, { wide, narrow });
  };
  assert.equal(covers({}, { perFile: '5' }), false);
  assert.equal(covers({ amount: '5' }, { perFile: '5' }), true);
  assert.equal(covers({ amount: '5', value: '2' }, { perFile: '5', value: '2' }), false);
  assert.equal(covers({ perFile: '5' }, {}), true);
  assert.equal(covers({ perFile: '1' }, {}), false);
});

test('a rule for fewer recipients is the narrower one, whatever its perFile', () => {
  const { rules, lists } = policyOf({ to: undefined }, { perFile: '50' });
  assert.equal(narrowestOf(rules, lists, () => 0)!.name, 'rule 1');
});

test('perFile is refused where it could limit no file', () => {
  for (const [other, problem] of [
    [{ chain: undefined, asset: 'BTC', to: undefined }, /perFile requires an Ethereum chain/],
    [{ chain: 'solana', asset: 'SOL', to: undefined }, /perFile requires an Ethereum chain/],
    [{ asset: undefined, amount: undefined }, /perFile requires asset/],
    [{ approvals: 0 }, /has perFile, and approvals is 0/],
  ] as const)
    assert.throws(() => policyOf({ ...other, perFile: '5' }), problem);
});

test('a new policy lets a file use the whole perDay, and says so', () => {
  const policy = parseApprovalPolicy(firstDraft(new Map([['alice', 'http://localhost:9001']]), {}), 'it');
  assert.match(
    textOfRule(policy.rules.find(({ asset }) => asset === 'ETH')!, policy),
    /up to 1 ETH at a time, up to 5 ETH in one payment file and up to 5 ETH in 24 hours/,
  );
});
