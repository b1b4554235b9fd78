/** Tests the holds on payees: list entries with `notBefore`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changesOf, newWarnings } from '#src/policy/authoring/changes.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { listingsAt } from '#src/policy/authoring/holds.js';
import { summaryOf } from '#src/policy/authoring/summary.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import type { DecodedFields } from '#src/policy/content/message-type.js';
import { listingText } from '#src/policy/content/names.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';
import { addPayee } from '../../support/approvals/payee-edits.js';

const END = '2099-03-02T10:30:00+01:00';
const [END_TEXT, ENDS] = ['2099-03-02 09:30:00 UTC', Date.parse(END)];
const ACME = { address: PAYEE, name: 'Acme Ltd' };
const HELD = { ...ACME, notBefore: END };
const ENTRY = '"Acme Ltd" in the list payees';

function policyWith(
  lists: object,
  conditions: object = { to: '@payees' },
  tests: object[] = [],
): ApprovalPolicy {
  const rules = [{ name: 'pay', operation: 'sign', approvals: 0, ...conditions }];
  return readApprovalPolicy(JSON.stringify({ ...policyFile(), lists, rules, tests }), 'approvals.json');
}
const POLICY = policyWith({ payees: [HELD] });
const until = (notBefore: string): ApprovalPolicy => policyWith({ payees: [{ ...ACME, notBefore }] });

function judged(
  policy: ApprovalPolicy,
  time: number | undefined,
  facts: DecodedFields = { to: [PAYEE.toLowerCase()] },
) {
  const request = { from: 'alice', operation: 'sign', messages: [{ kind: 'ethereum', facts }] };
  return evaluatePolicy(policy, request, [], {
    now: time === undefined ? undefined : new Date(time),
    spent: () => '0',
  });
}

test('a payee matches from the end of its hold, and the refusal names that time', () => {
  assert.equal(judged(POLICY, ENDS).decision, 'approved');
  // The refusal has no `payee`, which would make its hint suggest adding the address again.
  const reason = `the recipient ${PAYEE.toLowerCase()} is on hold in the list payees until ${END_TEXT}`;
  assert.deepEqual(judged(POLICY, ENDS - 1).nearest[0]!.failures, [{ field: 'notBefore', reason }]);
});

test('a hold never ends if the time is not known', () => {
  const { decision, verdicts } = judged(until('2001-01-01T00:00:00Z'), undefined);
  assert.equal(decision, 'rejected');
  assert.match(verdicts[0]!.reasons.join(), /, and the time is not known$/);
});

test('a hold applies to contracts, accounts and arguments too', () => {
  for (const [conditions, facts] of [
    [{ contract: '@payees' }, { contract: PAYEE }],
    [{ account: '@payees' }, { account: PAYEE }],
    [{ arguments: { receiver: '@payees' } }, { arguments: { receiver: [PAYEE] } }],
  ] as const) {
    const policy = policyWith({ payees: [HELD] }, { allow: [], ...conditions });
    assert.deepEqual(
      [ENDS - 1, ENDS].map((time) => judged(policy, time, facts).decision),
      ['rejected', 'approved'],
    );
  }
});

test('warns if a rule names a held address as an argument', () => {
  const policy = policyWith({ payees: [HELD] }, { allow: ['calls'], arguments: { receiver: PAYEE } });
  assert.match([...warningsOf(policy)].join(), /"pay" names the address itself/);
});

test('a hold belongs to one list entry, and a warning names another way to the address', () => {
  const lists = { payees: [HELD], old: [PAYEE], soon: [{ ...ACME, notBefore: '2098-01-01T00:00:00Z' }] };
  for (const [to, decision, way] of [
    [['@payees'], 'rejected', undefined],
    [['@payees', '@soon'], 'rejected', 'the list soon allows it sooner'],
    [['@payees', '@old'], 'approved', 'the list old allows it sooner'],
    [['@payees', PAYEE], 'approved', '"pay" names the address itself'],
  ] as const) {
    const policy = policyWith(lists, { to });
    assert.equal(judged(policy, 0).decision, decision);
    const warning = [...warningsOf(policy)].find((each) => each.startsWith(ENTRY));
    assert.equal(warning, way && `${ENTRY} is on hold until ${END_TEXT}, but ${way}`);
  }
  assert.match(
    judged(policyWith(lists, { to: ['@payees', '@soon'] }), 0).verdicts[0]!.reasons.join(),
    /list soon until 2098/,
  );
});

test('refuses a hold without a zone, on a repeated address, or in a list of names', () => {
  for (const [make, message] of [
    [() => until('2099-03-02T10:30:00'), /lists\.payees\[0\]\.notBefore .*is not a time with a zone/],
    [() => until('2099-02-30T10:30:00Z'), /is not a time with a zone/],
    [
      () => policyWith({ payees: [HELD, PAYEE.toLowerCase()] }),
      /payees\[1\] repeats an address that has notBefore/,
    ],
    [() => policyWith({ payees: [PAYEE, HELD] }), /payees\[1\] repeats an address that has notBefore/],
    [
      () => policyWith({ payees: [HELD] }, { host: '@payees' }),
      /host names "@payees", which has an entry with notBefore/,
    ],
  ] as const)
    assert.throws(make, { code: 'CONFIG', message });
});

test("the policy's tests meet a hold at their own time", () => {
  const request = { operation: 'sign', from: 'alice', kind: 'ethereum', to: PAYEE };
  const tested = (at: string) =>
    policyWith({ payees: [HELD] }, undefined, [{ name: 't', request, at, expect: 'approved' }]);
  tested(END);
  assert.throws(() => tested('2099-03-01T00:00:00Z'), { hint: /is on hold in the list payees until 2099/ });
  const timeless = policyWith({ payees: [HELD] }, undefined, [{ name: 't', request, expect: 'rejected' }]);
  assert.match([...warningsOf(timeless)].join(), /the test "t" passes only because it leaves out at/);
});

test('approvers see the hold in the label of the address, and in the summary of the rules', () => {
  const labelAt = (time: number, policy = POLICY) =>
    listingText(listingsAt(policy, new Date(time)).get(PAYEE.toLowerCase()));
  assert.deepEqual([labelAt(ENDS - 1), labelAt(ENDS)], [`Acme Ltd, on hold until ${END_TEXT}`, 'Acme Ltd']);
  assert.equal(labelAt(0, policyWith({ payees: [HELD], old: [PAYEE] })), 'Acme Ltd');
  const summary = summaryOf(POLICY);
  assert.match(summary[1]!, /in the list payees \(once its hold, if any, has ended\)/);
  assert.equal(summary.at(-1), `${ENTRY} is on hold until ${END_TEXT}`);
});

const told = (before: ApprovalPolicy, after: ApprovalPolicy): string[] => [
  ...changesOf(before, after).flatMap(({ section, headline }) => (section === 'lists' ? [headline] : [])),
  ...newWarnings(before, after).filter((each) => each.includes('hold')),
];

test('the diff names a new hold, and warns if little or nothing is left of it', () => {
  const empty = policyWith({ payees: [] });
  assert.deepEqual(told(empty, POLICY), [
    'adds "Acme Ltd" to the list payees',
    `holds ${ENTRY} until ${END_TEXT}`,
  ]);
  const soon = until(new Date(Date.now() + 30 * 60_000).toISOString());
  assert.equal(told(empty, soon)[2], `the hold on ${ENTRY} ends in less than 1 hour`);
  const past = until('2001-01-01T00:00:00Z');
  assert.match(told(empty, past)[2]!, /has already ended/);
  assert.deepEqual(
    [told(past, past), told(past, policyWith({ payees: [ACME] }))],
    [[], [`removes the hold on ${ENTRY}`]],
  );
});

test('the diff warns if a hold is shortened, removed, or left behind in another list', () => {
  const although = `although it is on hold until ${END_TEXT}`;
  const sooner = until('2098-01-01T00:00:00Z');
  assert.deepEqual(told(POLICY, sooner), [
    `shortens the hold on ${ENTRY} until 2098-01-01 00:00:00 UTC`,
    `${ENTRY} can be paid from 2098-01-01 00:00:00 UTC, ${although}`,
  ]);
  assert.deepEqual(told(sooner, POLICY), [`extends the hold on ${ENTRY} until ${END_TEXT}`]);
  assert.deepEqual(told(POLICY, policyWith({ payees: [ACME] })), [
    `removes the hold on ${ENTRY}`,
    `${ENTRY} can be paid at once, ${although}`,
  ]);
  assert.equal(
    told(POLICY, policyWith({ payees: [], other: [PAYEE] })).at(-1),
    `${PAYEE} in the list other can be paid at once, ${although}`,
  );
  assert.equal(told(POLICY, policyWith({ payees: [] })).length, 1);
});

test('adding a payee sets its hold, and adding it again does not end the hold', () => {
  const text = addPayee(policyWith({ payees: [] }).text, { address: PAYEE, notBefore: END });
  assert.deepEqual(JSON.parse(text).lists.payees, [{ address: PAYEE, notBefore: END }]);
  assert.throws(() => addPayee(text, { address: PAYEE.toLowerCase() }), {
    message: /in the list payees already/,
  });
});
