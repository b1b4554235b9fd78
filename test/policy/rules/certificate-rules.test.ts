/**
 * Tests that a rule for certificates allows no more than it appears to. Real certificates are decoded and
 * then evaluated.
 */

import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { Attributes, CertificationRequestInfo } from '@peculiar/asn1-csr';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import { bytesToBigint } from '#src/core/bytes.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { withAny } from '../../support/approvals/any.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { policyWith } from '../../support/approvals/people.js';
import { keyOn } from '../../support/input/content.js';

const NOW = new Date('2026-03-02T12:00:00Z');
const DAY = 86_400_000;
const [SERVER, CLIENT, CODE, OCSP] = ['1', '2', '3', '9'].map((last) => `1.3.6.1.5.5.7.3.${last}`) as [
  string,
  string,
  string,
  string,
];

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const secret = bytesToBigint(Buffer.from(privateKey.export({ format: 'jwk' }).d!, 'base64url'));
const keyInfo = AsnConvert.parse(
  publicKey.export({ type: 'spki', format: 'der' }),
  x509.SubjectPublicKeyInfo,
);

interface Wanted {
  readonly kind?: 'certificate' | 'certificate-request';
  readonly name?: string;
  /** The extended key usages, or `null` to omit that extension. */
  readonly purposes?: readonly string[] | null;
  readonly usage?: number;
  readonly ca?: boolean;
  readonly key?: x509.SubjectPublicKeyInfo;
  /** The start of the validity, in milliseconds from the current time. */
  readonly begins?: number;
  readonly days?: number;
}

function derOf({
  kind,
  name = 'a.example.com',
  purposes = [SERVER],
  usage,
  ca,
  key = keyInfo,
  begins = 0,
  days = 90,
}: Wanted): ArrayBuffer {
  const value = new x509.AttributeValue({ utf8String: name });
  const subject = new x509.Name([
    new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type: '2.5.4.3', value })]),
  ]);
  const values = {
    [x509.id_ce_basicConstraints]: new x509.BasicConstraints({ cA: ca ?? false }),
    [x509.id_ce_extKeyUsage]: purposes && new x509.ExtendedKeyUsage([...purposes]),
    [x509.id_ce_keyUsage]: usage && new x509.KeyUsage(usage),
  };
  const extensions = new x509.Extensions(
    Object.entries(values).flatMap(([extnID, each]) =>
      each ? [new x509.Extension({ extnID, extnValue: new OctetString(AsnConvert.serialize(each)) })] : [],
    ),
  );
  if (kind === 'certificate-request') {
    const asked = new x509.Attribute({
      type: '1.2.840.113549.1.9.14',
      values: [AsnConvert.serialize(extensions)],
    });
    const attributes = new Attributes([asked]);
    return AsnConvert.serialize(
      new CertificationRequestInfo({ subject, subjectPKInfo: keyInfo, attributes }),
    );
  }
  const from = NOW.getTime() + begins;
  return AsnConvert.serialize(
    new x509.TBSCertificate({
      version: 2,
      serialNumber: Uint8Array.of(1).buffer,
      signature: new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' }),
      issuer: subject,
      subject,
      validity: new x509.Validity({ notBefore: new Date(from), notAfter: new Date(from + days * DAY) }),
      subjectPublicKeyInfo: key,
      extensions,
    }),
  );
}

/**
 * Evaluates a certificate against a rule with these conditions. Returns `approved`, or the reasons for
 * refusing.
 */
async function said(conditions: object, wanted: Wanted): Promise<string> {
  const { kind = 'certificate' } = wanted;
  const { facts } = await decodeMessage(kind, new Uint8Array(derOf(wanted)), { key: keyOn('P-256', secret) });
  const policy = parseApprovalPolicy(
    policyWith({ name: 'it', operation: 'sign', approvals: 0, ...withAny(conditions) }),
    'it',
  );
  const request = { from: 'alice', operation: 'sign', messages: [{ kind, facts }] };
  const { decision, verdicts } = evaluatePolicy(policy, request, [], { now: NOW, spent: () => '0' });
  return verdicts[0]!.reasons.join('; ') || decision;
}

const SERVERS = { kind: 'certificate', names: '*.example.com', days: 90 };
const notTls = (purpose: string): string => `the purpose ${purpose} is not serverAuth, clientAuth`;

test('a rule without purposes allows only TLS certificates, whatever its other conditions are', async () => {
  for (const rule of [SERVERS, {}, { ca: true }]) {
    assert.equal(await said(rule, { purposes: [SERVER, CLIENT] }), 'approved');
    assert.equal(await said(rule, { purposes: [SERVER, OCSP] }), notTls('OCSPSigning'));
    assert.equal(await said(rule, { purposes: [CODE] }), notTls('codeSigning'));
    assert.equal(await said(rule, { purposes: ['1.2.3.4'] }), notTls('1.2.3.4'));
  }
});

test('a certificate that lists no purpose is treated as having the purpose "any"', async () => {
  for (const purposes of [null, [], ['2.5.29.37.0']]) {
    assert.equal(await said(SERVERS, { purposes }), notTls('any'));
    assert.equal(await said({ purposes: 'any' }, { purposes }), 'approved');
  }
  assert.equal(await said({ purposes: 'any' }, { purposes: [SERVER, CLIENT] }), 'approved');
  assert.equal(await said({ purposes: 'any' }, { purposes: [OCSP] }), 'the purpose OCSPSigning is not any');
});

test('a rule with purposes allows only those purposes, given by name or by object identifier', async () => {
  for (const purposes of ['codeSigning', CODE])
    assert.equal(await said({ purposes }, { purposes: [CODE] }), 'approved');
  assert.equal(await said({ purposes: '1.2.3.4' }, { purposes: ['1.2.3.4'] }), 'approved');
  assert.equal(
    await said({ purposes: 'serverAuth' }, { purposes: [CLIENT] }),
    'the purpose clientAuth is not serverAuth',
  );
  await assert.rejects(
    said({ purposes: 'server' }, {}),
    /rules\[0\]\.purposes\[0\] "server" is not a purpose/,
  );
  await assert.rejects(said({ operation: 'terms', purposes: 'any' }, {}), /purposes is about what is signed/);
});

test('a certificate that can sign CRLs needs the purpose cRLSign in the rule', async () => {
  const usage = x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.cRLSign;
  assert.equal(await said(SERVERS, { usage }), notTls('cRLSign'));
  assert.equal(await said({ purposes: ['serverAuth', 'cRLSign'] }, { usage }), 'approved');
});

test('purposes do not restrict a CA', async () => {
  for (const purposes of [null, [CODE]]) {
    assert.equal(await said({ ca: true }, { ca: true, purposes }), 'approved');
    assert.equal(await said({}, { ca: true, purposes }), 'the certificate makes its holder a CA');
  }
});

test('evaluates a CSR by the purposes that it asks for', async () => {
  const kind = 'certificate-request';
  assert.equal(await said({}, { kind }), 'approved');
  assert.equal(await said({}, { kind, purposes: null }), 'approved');
  assert.equal(await said({}, { kind, purposes: [OCSP] }), notTls('OCSPSigning'));
  assert.equal(await said({ purposes: 'serverAuth' }, { kind, purposes: null }), 'there is no purpose');
});

test('days limits both the total lifetime and the time until expiry', async () => {
  assert.equal(
    await said(SERVERS, { begins: 3650 * DAY }),
    'the certificate or token is valid for 3740 days from now, and 90 are allowed',
  );
  assert.equal(
    await said(SERVERS, { begins: 3_600_000 }),
    'the certificate or token is valid for 91 days from now, and 90 are allowed',
  );
  assert.equal(
    await said(SERVERS, { begins: -30 * DAY, days: 91 }),
    'the certificate or token is valid for 91 days, and 90 are allowed',
  );
  assert.equal(await said(SERVERS, { begins: 60 * DAY, days: 30 }), 'approved');
  // The requester's clock is one minute ahead.
  assert.equal(await said(SERVERS, { begins: 60_000 }), 'approved');
});

test('a pattern in names allows a wildcard certificate only if the rule sets wildcards', async () => {
  for (const kind of ['certificate', 'certificate-request'] as const) {
    const wildcard = { kind, name: '*.example.com' };
    const rule = { names: '*.example.com' };
    assert.equal(
      await said(rule, wildcard),
      'the name *.example.com is a wildcard, and the rule allows none',
    );
    assert.equal(await said({ ...rule, wildcards: true }, wildcard), 'approved');
    assert.match(
      await said({ ...rule, wildcards: true }, { kind, name: '*.a.example.com' }),
      /is not \*\.example\.com$/,
    );
  }
  await assert.rejects(said({ wildcards: true }, {}), /wildcards requires names/);
});

test('policy tests can specify purposes', () => {
  const rules = [{ name: 'servers', operation: 'sign', approvals: 0, ...SERVERS }];
  const request = { operation: 'sign', from: 'alice', kind: 'certificate', names: 'a.example.com', days: 1 };
  const tests = [
    { name: 'a server', request: { ...request, purposes: SERVER }, expect: 'approved' },
    { name: 'a responder', request: { ...request, purposes: 'OCSPSigning' }, expect: 'rejected' },
    { name: 'without purposes', request, expect: 'approved' },
  ];
  assert.equal(readApprovalPolicy(JSON.stringify({ ...policyFile(), rules, tests }), 'it').tests.length, 3);
});

test('DNS names are case-insensitive, and user names are case-sensitive', async () => {
  const both = [SERVER, CLIENT];
  for (const [names, name, purposes, answer] of [
    ['*.example.com', 'WWW.Example.COM', both, /approved/],
    ['*.Example.com', 'www.example.com', both, /approved/],
    ['Control-1', 'CONTROL-1', [SERVER], /approved/],
    ['*.example.com', '*.EXAMPLE.com', both, /is a wildcard/],
    ['k.example.com', '\u212a.example.com', [SERVER], /is not/],
    ['Admin', 'admin', both, /is not/],
  ] as const)
    assert.match(await said({ names }, { name, purposes }), answer, name);
});

test('a certificate for a weak key needs an approver, or a rule with weakKey', async () => {
  const der = generateKeyPairSync('rsa', { modulusLength: 512 }).publicKey.export({
    type: 'spki',
    format: 'der',
  });
  const weak = { key: AsnConvert.parse(der, x509.SubjectPublicKeyInfo) };
  assert.equal(await said(SERVERS, weak), 'the certificate is for a weak key');
  assert.equal(await said({ ...SERVERS, weakKey: true }, weak), 'approved');
  assert.match(await said({ ...SERVERS, approvals: 2 }, weak), /^waits for 2/);
});
