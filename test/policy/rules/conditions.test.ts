// Tests properties of every row in the table of conditions, including rows that are added later.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { ruleSchema } from '#src/policy/policy.js';
import { CONTENT_ROWS, REQUEST_ROWS } from '#src/policy/rules/conditions.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyFile } from '../../support/approvals/approvals.js';

const policy = parseApprovalPolicy(JSON.stringify(policyFile()), 'approvals.json');
const OPEN = { name: 'open', operation: 'sign', approvals: 0 };
const HOURS = { from: '08:00', to: '17:00', zone: 'UTC' };

test('every condition refuses a request in which its decoded field is unknown', () => {
  const signing = { from: 'alice', operation: 'sign', messages: [{ kind: 'text', facts: {} }] };
  const decisionBy = (conditions: object): string | undefined => {
    const request =
      'perFile' in conditions || 'feesPerFile' in conditions ? { ...signing, paymentRequest: {} } : signing;
    const { data: rule } = ruleSchema.safeParse({ ...OPEN, ...conditions });
    const circumstances = { now: undefined, spent: () => '0' };
    return rule && evaluatePolicy({ ...policy, rules: [rule] }, request, [], circumstances).decision;
  };
  assert.equal(decisionBy({}), 'approved');
  for (const { field, schema } of [...REQUEST_ROWS, ...CONTENT_ROWS]) {
    // Skip boolean fields, `allow` and `any`. They widen a rule, and have their own tests. `monthZone` is no
    // condition by itself.
    if (schema.safeParse(true).success || ['allow', 'any', 'monthZone'].includes(field)) continue;
    const values = [
      'wanted',
      '1',
      1,
      'jwt',
      'permit',
      'codeSigning',
      '10.0.0.0/8',
      'revoked',
      HOURS,
      `0x${'ab'.repeat(32)}`,
      { to: '1' },
    ];
    const decisions = values.flatMap((value) => decisionBy({ [field]: value }) ?? []);
    assert.deepEqual([...new Set(decisions)], ['rejected'], field);
  }
});

test("a policy test that fails on a rule's hours names that rule, and no rule for another operation", () => {
  const request = { operation: 'sign', from: 'alice', kind: 'text' };
  const file = {
    ...policyFile(),
    rules: [
      { ...OPEN, name: 'office hours', hours: { ...HOURS, days: ['mon'] } },
      { name: 'changes', operation: 'approvals', approvals: 1 },
    ],
    tests: [{ name: 'evening', request, at: '2026-03-02T20:00:00Z', expect: 'approved' }],
  };
  assert.throws(() => readApprovalPolicy(JSON.stringify(file), 'approvals.json'), {
    hint: 'correct the test or the rules: "office hours": the rule is for mon, 08:00 to 17:00 (UTC)',
  });
});
