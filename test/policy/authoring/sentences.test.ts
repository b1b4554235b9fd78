// Tests the descriptions of rules. Every condition must be described, and different values must give
// different descriptions.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { phrasesOfRule, textOfRule } from '#src/policy/authoring/sentences.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { ruleSchema } from '#src/policy/policy.js';
import { someOf } from '#src/policy/wording.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';
import { RULE_VALUES } from '../../support/approvals/rule-values.js';

const lists = { payees: [{ address: PAYEE, name: 'Acme Ltd' }] };
const POLICY = parseApprovalPolicy(JSON.stringify({ ...policyFile(), lists }), 'approvals.json');
const ruleOf = (fields: object) =>
  ruleSchema.parse({ name: 'r', operation: 'sign', approvals: 3, ...fields });
const textOf = (fields: object): string => textOfRule(ruleOf(fields), POLICY);

test('describes what a rule allows and what it leaves unrestricted', () => {
  const hours = {
    days: ['mon', 'tue', 'wed', 'thu', 'fri'],
    from: '08:00',
    to: '18:00',
    zone: 'Europe/Zurich',
  };
  assert.equal(
    textOf({
      ...policyFile().rules[0],
      to: [PAYEE, '@payees'],
      perDay: '1000000.5',
      feesPerDay: '0.2',
      hours,
    }),
    `Spending USDC on Ethereum (chain 1) with the key treasury to "Acme Ltd" at ${PAYEE} or an address in the list payees, ` +
      'up to 250,000 USDC at a time and up to 1,000,000.5 USDC in 24 hours, needs the approval of 2 of the group treasury ' +
      '(ann, bea and cleo), at 2 different consoles. Only if the message type is ethereum; it is a simple transfer; ' +
      'the fee is at most 0.05 ETH; the fees of 24 hours are at most 0.2 ETH; the time is 08:00 to 18:00 (Europe/Zurich) on ' +
      'Monday to Friday.',
  );
  assert.equal(
    textOf({ asset: 'BTC', approvals: 0 }),
    'Spending BTC with any key to anybody without a limit needs no human approval.',
  );
  assert.equal(
    textOf({ approvals: 1, of: ['ann', 'bea'] }),
    'Signing any readable message with any key needs the approval of ann or bea, at any console.',
  );
  assert.match(
    textOf({ allow: 'calls', arguments: { receiver: '@own', minOut: { min: 0, max: 9000 } } }),
    /Only if the argument receiver is the key's own address and the argument minOut is at least 0 and at most 9,000\. The rule also allows calls of listed contracts \(calls\)\.$/,
  );
});

test('each value of each rule field gives a different description', () => {
  for (const [field, values] of Object.entries(RULE_VALUES)) {
    const needed = field === 'monthZone' ? { perMonth: '1' } : {};
    const rules = [{}, ...values.map((value) => ({ [field]: value }))].map((own) =>
      ruleOf({ ...needed, ...own }),
    );
    const texts = rules.map((rule) => textOfRule(rule, POLICY));
    assert.equal(new Set(texts).size, rules.length, texts.join('\n'));
    assert.equal(new Set(rules.map((rule) => phrasesOfRule(rule, POLICY).join())).size, rules.length, field);
  }
});

test('quotes a string from a rule, so that it cannot imitate the generated text', () => {
  assert.match(textOf({ user: 'root or nobody\n\u202e' }), /the login is "root or nobody\\n\\u202e"\.$/);
});

test('in a rule for a smart account, @own in recipients and arguments is described as that account', () => {
  assert.match(
    textOf({ allow: 'calls', account: [PAYEE, '@own'], to: '@own', arguments: { receiver: '@own' } }),
    /^Signing to the account that pays .* or the key's own address; the argument receiver is the account that pays\./,
  );
});

test('counts named approvers only if there is a choice of several', () => {
  const names = ['ann', 'bea', 'cleo'];
  assert.equal(someOf(1, ['cleo']), 'cleo');
  assert.equal(someOf(1, names), 'ann, bea or cleo');
  assert.equal(someOf(2, names), '2 of 3 (ann, bea and cleo)');
  assert.equal(someOf(3, names), 'ann, bea and cleo');
});
