/**
 * Tests that all message types with a lifetime have the same tolerance for clock differences, under both
 * `days` and `minutes`.
 */

import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { AsnConvert } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import { textOfRule } from '#src/policy/authoring/sentences.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { withAny } from '../../support/approvals/any.js';
import { policyWith } from '../../support/approvals/people.js';
import { keyOn } from '../../support/input/content.js';
import { crlOf, ocspOf, single, utcTime } from '../../support/input/revocation.js';
import { certificateContent, keyBlob, uint64 } from '../../support/programs/ssh.js';

const NOW = Date.parse('2026-03-02T09:00:00Z') / 1000;
const [DAY, TOLERANCE] = [86_400, 300];

const dateOf = (seconds: number): Date => new Date(seconds * 1000);
const digitsOf = (seconds: number): string =>
  `${dateOf(seconds).toISOString().replace(/\D/g, '').slice(0, 14)}Z`;
const holder = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({
  type: 'spki',
  format: 'der',
});

/** For each message type, a function that builds a message which is valid between two times. */
const MESSAGES = {
  jwt: (iat, exp) =>
    Buffer.from(
      [{ alg: 'ES256' }, { iat, exp }]
        .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
        .join('.'),
    ),
  certificate: (from, until) => {
    const content = new x509.TBSCertificate({
      version: x509.Version.v3,
      serialNumber: Uint8Array.of(1).buffer,
      signature: new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' }),
      validity: new x509.Validity({ notBefore: dateOf(from), notAfter: dateOf(until) }),
      subjectPublicKeyInfo: AsnConvert.parse(holder, x509.SubjectPublicKeyInfo),
    });
    return new Uint8Array(AsnConvert.serialize(content));
  },
  'ssh-certificate': (from, until) =>
    certificateContent(keyBlob(p256.Point.BASE.multiply(7n).toBytes(false)), {
      begins: uint64(from),
      ends: uint64(until),
    }),
  crl: (from, until) =>
    crlOf({ from: utcTime(digitsOf(from).slice(2)), until: utcTime(digitsOf(until).slice(2)) }),
  ocsp: (from, until) => ocspOf({ answers: [single({ from: digitsOf(from), until: digitsOf(until) })] }),
} satisfies Record<string, (from: number, until: number) => Uint8Array>;

type Kind = keyof typeof MESSAGES;
const KINDS = Object.keys(MESSAGES) as Kind[];

const policyOf = (conditions: object) =>
  parseApprovalPolicy(
    policyWith({ name: 'it', operation: 'sign', approvals: 0, ...withAny(conditions) }),
    'it',
  );

/**
 * Evaluates a message against a rule with this limit. Returns `approved`, or the reasons for refusing. `from`
 * and `until` are seconds from the current time.
 */
async function said(limit: object, kind: Kind, from: number, until: number): Promise<string> {
  const decoded = await decodeMessage(kind, MESSAGES[kind](NOW + from, NOW + until), {
    key: keyOn('P-256', 7n),
  });
  const policy = policyOf({ kind, ...(kind === 'certificate' && { purposes: 'any' }), ...limit });
  const request = { from: 'alice', operation: 'sign', messages: [{ kind, ...decoded }] };
  const { decision, verdicts } = evaluatePolicy(policy, request, [], { now: dateOf(NOW), spent: () => '0' });
  return verdicts[0]!.reasons.join('; ') || decision;
}

test("the requester's clock may be five minutes ahead, and no more", async () => {
  for (const kind of KINDS)
    for (const [limit, length, refusal] of [
      [{ days: 1 }, DAY, /valid for 2 days( from now)?, and 1 are allowed$/],
      [{ minutes: 1440 }, DAY, /ends in 1446 minutes, and 1440 are allowed$/],
      [{ minutes: 10 }, 600, /ends in 16 minutes, and 10 are allowed$/],
    ] as const) {
      for (const ahead of [-TOLERANCE, 0, 5, TOLERANCE])
        assert.equal(await said(limit, kind, ahead, ahead + length), 'approved', `${kind} ${ahead}`);
      assert.match(await said(limit, kind, TOLERANCE + 1, TOLERANCE + 1 + length), refusal, kind);
    }
});

test('the start may be backdated by five minutes, and the tolerance applies only once', async () => {
  for (const kind of KINDS) {
    assert.equal(await said({ days: 1 }, kind, -TOLERANCE, DAY), 'approved', kind);
    // For a JWT, rules check only the expiry and not the start.
    if (kind === 'jwt') continue;
    assert.match(await said({ days: 1 }, kind, -TOLERANCE - 1, DAY), /valid for 2 days,/, kind);
    assert.match(await said({ days: 1 }, kind, -TOLERANCE, DAY + TOLERANCE), /valid for 2 days,/, kind);
    assert.match(await said({ days: 0 }, kind, 0, 60), /valid for 1 days,/, kind);
  }
});

test('accepts a one-day JWT whose times have fractions of a second', async () => {
  assert.equal(await said({ days: 1 }, 'jwt', 0.25, DAY + 0.25), 'approved');
});

test('the description of a rule mentions the tolerance', () => {
  for (const limit of [{ days: 1 }, { minutes: 10 }]) {
    const policy = policyOf(limit);
    assert.match(
      textOfRule(policy.rules[0]!, policy),
      /(1 day|10 minutes) \(plus 5 minutes for clock differences\)/,
    );
  }
});
