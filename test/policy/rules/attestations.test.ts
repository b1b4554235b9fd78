/** Tests rules for attestations and JWT headers, using the real decoders and rule evaluation. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { messageKind } from '#src/policy/rules/kind-condition.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { withAny } from '../../support/approvals/any.js';
import { policyWith } from '../../support/approvals/people.js';
import { PROVENANCE, pae, SHA256, signingInput, statement } from '../../support/input/attestations.js';
import { keyOn } from '../../support/input/content.js';

async function allows(conditions: object, kind: MessageTypeName, message: Uint8Array): Promise<boolean> {
  const rule = { name: 'rule', operation: 'sign', approvals: 0, ...withAny(conditions) };
  const policy = parseApprovalPolicy(policyWith(rule), 'approvals.json');
  const messages = [{ kind, ...(await decodeMessage(kind, message, { key: keyOn('P-256') })) }];
  const request = { from: 'alice', operation: 'sign', messages };
  return evaluatePolicy(policy, request, [], { now: new Date(), spent: () => '0' }).decision === 'approved';
}

const about = (...names: readonly (string | undefined)[]): Uint8Array =>
  pae(statement({ subject: names.map((name) => ({ name, digest: { sha256: SHA256 } })) }));

test('a rule can restrict the artifact names and the predicate type', async () => {
  const rule = { kind: 'dsse', names: ['shop.tar', 'shop.zip'], type: PROVENANCE };
  assert.ok(await allows(rule, 'dsse', about('shop.tar', 'shop.zip')));
  for (const message of [
    about('shop.tar', 'other.tar'),
    about('shop.tar', undefined),
    pae(statement({ predicateType: 'https://spdx.dev/Document' })),
  ])
    assert.ok(!(await allows(rule, 'dsse', message)));
});

test('a rule with names or type allows attestations only if it lists the message type dsse', async () => {
  for (const rule of [{ names: '*.example.com' }, { type: PROVENANCE }]) {
    assert.ok(!(await allows(rule, 'dsse', about('shop.example.com'))));
    assert.ok(await allows({ ...rule, kind: 'dsse' }, 'dsse', about('shop.example.com')));
  }
  const covers = (wide: object) =>
    messageKind.covers(undefined, ['dsse'], { wide: { name: 'a', ...wide }, narrow: { name: 'b' } });
  assert.deepEqual([covers({}), covers({ names: ['a'] })], [true, false]);
});

test('a JWT with jku needs a rule that allows key-headers', async () => {
  const token = signingInput({ jku: 'https://keys.example' });
  assert.ok(!(await allows({ issuer: 'shop' }, 'jwt', token)));
  assert.ok(await allows({ issuer: 'shop', allow: ['key-headers'] }, 'jwt', token));
});
