/**
 * Fuzzes approval policies and passkey approvals, which come from untrusted senders. Each must be valid, or
 * be refused with the expected error code.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { summaryOf } from '#src/policy/authoring/summary.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { checkPasskeyApproval, passkeyApprovalSchema } from '#src/signer/approvals/people/assertion.js';
import { CONSOLES, PAYEE, PEOPLE, policyFile } from '../support/approvals/approvals.js';
import { cases, refusalWith, spoiledData, spoiledText, unlessRefused } from '../support/input/fuzz.js';

const file = {
  ...policyFile(),
  tests: [{ name: 'new shares', request: { operation: 'refresh', from: 'bob' }, expect: 'rejected' }],
};
const values = fc.oneof(
  fc.jsonValue({ maxDepth: 3 }),
  fc.constantFrom(
    '@payees',
    '@treasury',
    '__proto__',
    'constructor',
    '0',
    '1'.repeat(99),
    2 ** 53,
    -0,
    0,
    [],
  ),
);

test('a mutated approval policy can be evaluated, or is refused with a CONFIG error', async () => {
  const texts = fc.oneof(
    spoiledData<unknown>(fc.constant(file), values).map((value) => JSON.stringify(value)),
    spoiledText(fc.constant(JSON.stringify(file))),
  );
  const facts = { chain: 1, asset: 'USDC', function: 'transfer', to: [PAYEE], amount: '5', fee: '0.01' };
  const request = {
    from: 'alice',
    operation: 'sign',
    keyName: 'treasury',
    messages: [{ kind: 'ethereum', facts }],
  };
  const given = [
    { person: 'ann', console: 'alice' },
    { person: 'constructor', console: 'bob' },
  ];
  let read = 0;
  await fc.assert(
    fc.property(texts, (text) => {
      const isRefusal = refusalWith('CONFIG');
      const policy = unlessRefused(() => readApprovalPolicy(text, 'approvals.json'), isRefusal);
      if (policy === undefined) return;
      read += 1;
      summaryOf(policy);
      assert.ok([...warningsOf(policy)].every((warning) => warning.length > 0));
      const { decision } = evaluatePolicy(policy, request, given, { now: new Date(), spent: () => '0' });
      // `constructor` is not an approver, so there is only one real approval. It must not suffice unless a
      // rule needs fewer than two.
      assert.notEqual(decision, policy.rules.some(({ approvals }) => approvals < 2) ? '' : 'approved');
    }),
    cases(),
  );
  assert.ok(read > 0);
});

test('a mutated approval is refused', async () => {
  const policy = parseApprovalPolicy(JSON.stringify(file), 'approvals.json');
  const id = '5a'.repeat(32);
  const decided = { person: 'ann', decision: 'approved', until: 9, policy: policy.hash } as const;
  const approval = PEOPLE.ann.approve(id, decided, { origin: CONSOLES.alice });
  assert.equal(checkPasskeyApproval(policy, id, approval), 'alice');
  await fc.assert(
    fc.property(spoiledData<unknown>(fc.constant(approval), values), (spoiled) => {
      const parsed = passkeyApprovalSchema.safeParse(spoiled);
      if (!parsed.success) return;
      const party = unlessRefused(
        () => checkPasskeyApproval(policy, id, parsed.data),
        refusalWith('FORBIDDEN'),
      );
      if (party !== undefined) assert.deepEqual(parsed.data, approval);
    }),
    cases(),
  );
});
