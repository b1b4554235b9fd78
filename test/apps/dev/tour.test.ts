// Tests the approval policy of `dev --people`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyFor } from '#src/apps/dev/tour.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { CONSOLES, policyFile } from '../../support/approvals/approvals.js';

test("the tour's rules allow a cancellation on each chain, and no unlisted recipient", () => {
  const plan = { nodes: [{ chain: 10, url: 'http://127.0.0.1:1' }] };
  const policy = parseApprovalPolicy(JSON.stringify(policyFor(CONSOLES, { plan, chain: undefined })), 'it');
  const signer = `0x${'11'.repeat(20)}`;
  const decisionOn = (chain: number, to: string): string => {
    const facts = {
      chain,
      asset: 'ETH',
      function: 'transfer',
      to: [to],
      amount: '0',
      value: '0',
      fee: '0.001',
    };
    const messages = [{ kind: 'ethereum', signer, facts }];
    const request = { from: 'alice', operation: 'sign', keyName: 'treasury', messages };
    return evaluatePolicy(policy, request, [], { now: new Date(), spent: () => '0' }).decision;
  };
  for (const chain of [1, 10])
    assert.deepEqual(
      [decisionOn(chain, signer), decisionOn(chain, `0x${'66'.repeat(20)}`)],
      ['approved', 'rejected'],
    );
});

test("the tour's policy has no warning once it has its two approvers", () => {
  const { ann, bea } = policyFile().people;
  for (const nodes of [[], [{ chain: 10, url: 'http://127.0.0.1:1' }]]) {
    const file = { ...policyFor(CONSOLES, { plan: { nodes }, chain: undefined }), people: { ann, bea } };
    assert.deepEqual([...warningsOf(parseApprovalPolicy(JSON.stringify(file), 'it'))], []);
  }
});
