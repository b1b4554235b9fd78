/** Tests the rule fields `perMonth` and `monthZone`, and the bounds of calendar months. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changesOf } from '#src/policy/authoring/changes.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { textOfRule } from '#src/policy/authoring/sentences.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { monthOf } from '#src/policy/spending/limits.js';
import { policyFile } from '../../support/approvals/approvals.js';

test('a month begins at the first second of its first day, in any zone', () => {
  for (const [zone, first, next] of [
    [undefined, '2028-02-01T00:00Z', '2028-03-01T00:00Z'],
    ['Europe/Zurich', '2026-03-01T00:00+01:00', '2026-04-01T00:00+02:00'],
    ['Asia/Kathmandu', '2026-12-01T00:00+05:45', '2027-01-01T00:00+05:45'],
    ['Pacific/Kiritimati', '2027-01-01T00:00+14:00', '2027-02-01T00:00+14:00'],
    ['Pacific/Pago_Pago', '2026-12-01T00:00-11:00', '2027-01-01T00:00-11:00'],
    // Daylight saving time skipped midnight in Asuncion, and repeated it in Havana.
    ['America/Asuncion', '2023-10-01T01:00-03:00', '2023-11-01T00:00-03:00'],
    ['America/Havana', '2020-11-01T00:00-04:00', '2020-12-01T00:00-05:00'],
  ] as const) {
    const [start, end] = [Date.parse(first), Date.parse(next)];
    for (const time of [start, end - 1]) assert.deepEqual(monthOf(time, zone), { start, end }, zone);
    assert.deepEqual([monthOf(start - 1, zone).end, monthOf(end, zone).start], [start, end], zone);
  }
});

const FACTS = { chain: 1, asset: 'ETH', amount: '2' };

function policyWith(all: readonly object[], tests: readonly object[] = []): ApprovalPolicy {
  const rules = all.map((fields, at) => ({
    name: `rule ${at}`,
    operation: 'sign',
    chain: 1,
    asset: 'ETH',
    approvals: 0,
    ...fields,
  }));
  return readApprovalPolicy(JSON.stringify({ ...policyFile(), rules, tests }), 'approvals.json');
}
const LIMITS = { perDay: '5', perMonth: '30', monthZone: 'Europe/Zurich' };

function judged(policy: ApprovalPolicy, totals: { day: string; month: string }) {
  const request = { from: 'alice', operation: 'sign', messages: [{ kind: 'ethereum', facts: FACTS }] };
  return evaluatePolicy(policy, request, [], {
    now: undefined,
    spent: (_rule, _sum, period) => totals[period],
  });
}

test('a fee bump of a transaction that is larger than a limit does not pass under that limit', () => {
  const request = { from: 'alice', operation: 'sign', messages: [{ kind: 'ethereum', facts: FACTS }] };
  const inputs = { now: undefined, spent: () => '0', replaced: [() => 10n ** 60n] };
  const decisionUnder = (limit: object): string =>
    evaluatePolicy(policyWith([limit]), request, [], inputs).decision;
  assert.deepEqual([{ perMonth: '1' }, { perDay: '1' }, { perMonth: '2' }].map(decisionUnder), [
    'rejected',
    'rejected',
    'approved',
  ]);
});

test('the limits per day and per month each have their own total, and a payment is counted once', () => {
  const policy = policyWith([LIMITS]);
  assert.deepEqual(judged(policy, { day: '3', month: '28' }).counts, [
    { rule: 'rule 0', sum: 'amount', amount: '2' },
  ]);
  assert.deepEqual(judged(policy, { day: '3', month: '28.5' }).verdicts[0]!.reasons, [
    'the amount 2 ETH would make 30.5 ETH in this month (Europe/Zurich), above the limit of 30 ETH',
  ]);
  assert.equal(judged(policy, { day: '4', month: '4' }).decision, 'rejected');
});

test('a rule with only a monthly limit counts its payments, unless a rule without limits allows them', () => {
  const nothing = { day: '0', month: '0' };
  assert.equal(judged(policyWith([{ perMonth: '30' }]), nothing).counts.length, 1);
  assert.equal(judged(policyWith([{ perMonth: '30' }, {}]), nothing).rule, 'rule 1');
});

test('refuses a monthly limit without an asset, and a zone that is unknown or has no limit', () => {
  for (const [fields, message] of [
    [{ perMonth: '1', asset: undefined }, /perMonth requires asset/],
    [{ monthZone: 'UTC' }, /monthZone requires perMonth/],
    [{ perMonth: '1', monthZone: 'Europe/Basel' }, /monthZone .*is not a time zone/],
  ] as const)
    assert.throws(() => policyWith([fields]), { code: 'CONFIG', message });
});

test("the policy's tests state the month's total, which is by default that of the day", () => {
  const request = { operation: 'sign', from: 'alice', kind: 'ethereum', ...FACTS };
  const expects = (expect: string, totals: object) =>
    policyWith([{ perDay: '100', perMonth: '30' }], [{ name: 't', request, expect, ...totals }]);
  expects('approved', { spentInMonth: '28' });
  expects('rejected', { spentInMonth: '29' });
  expects('rejected', { spent: '29' });
  assert.throws(() => expects('approved', { spentInMonth: '29' }), {
    hint: /31 ETH in this month \(UTC\), above the limit of 30 ETH/,
  });
});

test('the sentence, the diff and the warnings know the monthly limit', () => {
  const policy = policyWith([{ perMonth: '30000' }]);
  assert.match(
    textOfRule(policy.rules[0]!, policy),
    /to anybody, up to 30,000 ETH in a calendar month \(UTC\), needs/,
  );
  const [moved] = changesOf(policy, policyWith([{ perMonth: '30000', monthZone: 'Asia/Tokyo' }]));
  assert.equal(moved!.details[1], 'new: up to 30,000 ETH in a calendar month (Asia/Tokyo)');
  const warnings = [
    ...warningsOf(policyWith([{ perMonth: '30' }, { amount: '1' }, { perMonth: '3', amount: '1' }])),
  ];
  assert.deepEqual(
    warnings.filter((each) => /redundant|add perDay/.test(each)).map((each) => each.split(':')[0]),
    ['"rule 1" pays without human approval or a daily limit', '"rule 2" is redundant'],
  );
});
