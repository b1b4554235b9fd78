// Tests which decisions of approvers `audit verify` accepts in an audit log.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import type { AuditEvent, AuditEventOf } from '#src/signer/storage/audit/record.js';
import { CONSOLES, PEOPLE, policyFile } from '../../../support/approvals/approvals.js';

const ID = 'ab'.repeat(32);
const NOW = Date.UTC(2026, 2, 2);
const rules = [
  { name: 'one person', operation: 'sign', kind: 'bytes', approvals: 1 },
  { name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 },
];

function fileWith(fields: object): AuditEventOf<'approval-policy'> {
  const text = JSON.stringify({ ...policyFile(), rules, ...fields });
  return { event: 'approval-policy', policy: parseApprovalPolicy(text, 'it').hash, text };
}

const FIRST = fileWith({});
const NEXT = fileWith({ previous: FIRST.policy });
const REQUESTED: AuditEvent = { event: 'requested', id: ID, from: 'alice', operation: 'sign' };

/** Creates a decision. ann decides at alice's console, and bea at bob's. */
const decisionOf = (person: 'ann' | 'bea', more: Partial<PasskeyApproval> = {}): PasskeyApproval =>
  PEOPLE[person].approve(
    ID,
    { person, decision: 'approved', until: NOW + 1, policy: FIRST.policy, ...more },
    { origin: person === 'ann' ? CONSOLES.alice : CONSOLES.bob },
  );

const recorded = (decision: PasskeyApproval): AuditEvent => ({ event: 'approval', id: ID, ...decision });
const approvedBy = (rule: string): AuditEvent => ({
  ...{ event: 'decided', id: ID, decision: 'approved', by: 'policy', rule },
});

function faultsOf(...events: AuditEvent[]): string {
  const checker = new RecordedApprovals();
  const place = { n: 1, time: new Date(NOW).toISOString(), previous: '', hash: '' };
  return events.flatMap((event) => checker.problemOf({ ...event, ...place }) ?? []).join('; ');
}

test('counts only unexpired approvals that were given under the policy in force', () => {
  const faultsWith = (decision: PasskeyApproval, ...between: AuditEvent[]) =>
    faultsOf(FIRST, REQUESTED, recorded(decision), ...between, approvedBy('one person'));
  assert.equal(faultsWith(decisionOf('ann')), '');
  for (const faults of [
    faultsWith(decisionOf('ann', { decision: 'rejected' })),
    faultsWith(decisionOf('ann', { until: NOW })),
    faultsWith(decisionOf('ann'), NEXT),
  ])
    assert.match(faults, /without the approvals that its rule needs; "one person"/);
});

test('counts an approval under the payment hash only for a payment request, and only while that hash stays', () => {
  const approval = recorded(decisionOf('ann', { policy: parseApprovalPolicy(FIRST.text, 'it').paymentHash }));
  const payments = { ...REQUESTED, paymentRequest: { folders: [], without: [] } };
  const faultsAfter = (next: AuditEvent) =>
    faultsOf(FIRST, payments, approval, next, approvedBy('one person'));
  assert.equal(faultsAfter(NEXT), '');
  assert.match(
    faultsAfter(fileWith({ rules: rules.slice(0, 1) })),
    /without the approvals that its rule needs/,
  );
  assert.match(faultsOf(FIRST, REQUESTED, approval), /has decided under another approval policy$/);
});

test('reports a request that was approved by a rule that the policy does not have', () => {
  assert.match(
    faultsOf(FIRST, REQUESTED, approvedBy('nobody')),
    /by a rule that the approval policy does not have$/,
  );
});

test('reports a forged decision', () => {
  for (const decision of ['approved', 'rejected'] as const) {
    const forged = { ...decisionOf('ann', { decision }), until: NOW + 2 };
    assert.match(
      faultsOf(FIRST, REQUESTED, recorded(forged)),
      /has signed another request, decision or time$/,
    );
  }
});

test('accepts a rejection that names an earlier policy, even if that policy lacks the approver', () => {
  const { ann: _ann, ...people } = policyFile().people;
  const earlier = fileWith({ people, groups: {} });
  const named = (decision: PasskeyApproval['decision']) =>
    faultsOf(earlier, FIRST, REQUESTED, recorded(decisionOf('ann', { decision, policy: earlier.policy })));
  assert.equal(named('rejected'), '');
  assert.match(named('approved'), /ann is not named in the approval policy$/);
});

test('reports a change that does not follow the previous policy', () => {
  const approvals = [decisionOf('ann'), decisionOf('bea')];
  const change = { ...fileWith({ previous: ID }), request: ID, from: 'alice', approvals };
  assert.match(faultsOf(FIRST, change), /does not follow the one before it$/);
});

test('a policy change needs enough valid approvals under a rule for policy changes', () => {
  const faultsWith = (...approvals: PasskeyApproval[]) =>
    faultsOf(FIRST, { ...NEXT, request: ID, from: 'alice', approvals });
  const [ann, bea] = [decisionOf('ann'), decisionOf('bea')];
  assert.equal(faultsWith(ann, bea), '');
  for (const faults of [faultsWith(ann), faultsWith(ann, decisionOf('bea', { decision: 'rejected' }))])
    assert.equal(faults, 'changes the approval policy without enough approvals');
  assert.match(faultsWith(ann, { ...bea, until: NOW + 2 }), /has signed another request, decision or time$/);
});
