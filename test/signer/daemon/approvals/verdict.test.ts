// Tests the verdict. It depends only on its inputs, and denies a request only if waiting cannot help.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseAcceptedPolicy } from '#src/policy/parse.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import { type VerdictInputs, verdictOf } from '#src/signer/daemon/approvals/verdict.js';
import { policyWith } from '../../../support/approvals/people.js';

const ETHER = { operation: 'sign', chain: 1, asset: 'ETH' };
const SMALL = { ...ETHER, name: 'small', perDay: '1', approvals: 0 };
const LARGE = { ...ETHER, name: 'large', approvals: 2 };
const facts = { chain: 1, asset: 'ETH', amount: '0.6' };
const messages = [
  { kind: 'ethereum', path: [], message: new Uint8Array(), summary: '', fields: [], facts, digests: [] },
];
const approvals = [
  { person: 'ann', console: 'alice' },
  { person: 'bea', console: 'bob' },
];
const half = (): string => '0.5';

function said(rules: Record<string, unknown>[], inputs: Partial<VerdictInputs> = {}): string {
  const verdict = verdictOf({
    request: { id: '', from: 'alice', operation: 'sign', summary: '', messages },
    policy: parseAcceptedPolicy(policyWith(...rules), 'the policy'),
    isBehind: false,
    key: { keyName: undefined, names: [] },
    approvals: [],
    rejection: undefined,
    suspended: new Set(),
    spent: () => '0',
    spentOrReserved: undefined,
    now: new Date(0),
    ...inputs,
  });
  const { rule, approvers } = verdict.judgement;
  if (verdict.is === 'allow') return `allow: ${[rule, ...approvers].join(' ')}`;
  return verdict.is === 'wait' ? `wait: ${verdict.until}` : `deny: ${verdict.refusal.type}`;
}

test('spend totals and approvals determine which rule applies', () => {
  assert.equal(said([SMALL, LARGE]), 'allow: small');
  assert.equal(said([SMALL], { spent: half }), 'deny: policy');
  assert.equal(said([SMALL, LARGE], { spent: half }), 'wait: approved');
  assert.equal(said([SMALL, LARGE], { spent: half, approvals }), 'allow: large ann bea');
});

test('a reservation delays a request, without denying it or requiring approvers', () => {
  for (const rules of [[SMALL], [SMALL, LARGE]])
    assert.equal(said(rules, { spentOrReserved: half }), 'wait: reservation ended');
});

test('a suspension delays a request only if it could be allowed without the suspension', () => {
  const suspended = new Set(parseAcceptedPolicy(policyWith(LARGE), 'the policy').people.keys());
  assert.equal(said([LARGE], { approvals, suspended }), 'wait: suspension lifted');
  assert.equal(said([SMALL], { spent: half, suspended }), 'deny: policy');
});

test('a party that may have missed a policy change does not deny yet', () => {
  assert.equal(said([SMALL], { spent: half, isBehind: true }), 'wait: caught up');
});

test('a rejection denies a request regardless of all other inputs', () => {
  const rejection = { person: 'cleo', decision: 'rejected' } as PasskeyApproval;
  assert.equal(said([SMALL, LARGE], { approvals, rejection, isBehind: true }), 'deny: person');
});
