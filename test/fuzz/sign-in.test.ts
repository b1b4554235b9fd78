/**
 * Fuzzes the console's sign-in with input that unauthenticated clients could send. It must never succeed, and
 * must be refused with the expected error codes.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { SignIn } from '#src/apps/endpoints/console/sign-in.js';
import { systemClock } from '#src/core/clock.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { CONSOLES, PEOPLE, policyFile } from '../support/approvals/approvals.js';

const policy = parseApprovalPolicy(JSON.stringify(policyFile()), 'test');
const signIn = new SignIn({
  self: 'alice',
  origin: CONSOLES.alice,
  clock: systemClock,
  random: randomBytes,
  policy: () => policy,
  isSuspended: () => false,
});
const values = fc.oneof(fc.jsonValue(), fc.base64String(), fc.constantFrom('\ud800', 'constructor', ''));

test('any name gets a challenge or a refusal', async () => {
  await fc.assert(
    fc.property(values, (person) => {
      try {
        assert.ok(signIn.challenge({ person }).passkeys.length > 0);
      } catch (error) {
        assert.equal((error as { code?: string }).code, 'USAGE');
      }
    }),
  );
});

test('a proof with one mutated field is refused', async () => {
  const { person, ticket, challenge } = signIn.challenge({ person: 'ann' });
  const proof = { person, ticket, ...PEOPLE.ann.sign(challenge, { origin: CONSOLES.alice }) };
  await fc.assert(
    fc.property(fc.constantFrom(...Object.keys(proof)), values, (field, value) =>
      assert.throws(() => signIn.check({ ...proof, [field]: value }), { code: /^(USAGE|FORBIDDEN)$/ }),
    ),
  );
  assert.equal(signIn.check(proof).person, 'ann');
});
