/**
 * Tests certificates and CSRs created by openssl, and modified ones that verifiers could interpret
 * differently.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { Attributes, CertificationRequest, CertificationRequestInfo } from '@peculiar/asn1-csr';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import { bytesToBigint, toHex } from '#src/core/bytes.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import type { DecoderContext } from '#src/policy/content/message-type.js';
import { keyOn, lacks, refused } from '../../support/input/content.js';

const skip = lacks('openssl');
const folder = mkdtempSync(join(tmpdir(), 'certificates-'));
after(() => rmSync(folder, { recursive: true }));

const openssl = (...args: readonly string[]): string =>
  execFileSync('openssl', args, { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });

const CONFIG = `
[req]
distinguished_name = dn
prompt = no
[dn]
C = CH
O = Example
CN = shop.example
[leaf]
basicConstraints = critical,CA:false
keyUsage = critical,digitalSignature
extendedKeyUsage = serverAuth,1.2.3.4
subjectAltName = DNS:shop.example,DNS:*.shop.example,IP:10.0.0.1,IP:::1
subjectKeyIdentifier = hash
[authority]
basicConstraints = critical,CA:true,pathlen:1
keyUsage = critical,keyCertSign,cRLSign
crlDistributionPoints = URI:http://ca.example/a.crl
authorityInfoAccess = OCSP;URI:http://ocsp.example/
certificatePolicies = 1.2.3.4
nameConstraints = critical,permitted;DNS:.example
[asked]
subjectAltName = DNS:shop.example
`;

interface Made {
  readonly der: Uint8Array;
  readonly key: KeyObject;
  readonly secret: Uint8Array;
  readonly context: DecoderContext;
}

/** Runs `openssl req` with {@link CONFIG} and a new key, and returns the result. */
function made(...args: readonly string[]): Made {
  writeFileSync(join(folder, 'config'), CONFIG);
  openssl('ecparam', '-name', 'prime256v1', '-genkey', '-noout', '-out', 'key.pem');
  openssl(
    'req',
    '-new',
    '-key',
    'key.pem',
    '-config',
    'config',
    '-outform',
    'DER',
    '-out',
    'out.der',
    ...args,
  );
  const key = createPrivateKey(readFileSync(join(folder, 'key.pem')));
  const secret = Buffer.from(key.export({ format: 'jwk' }).d!, 'base64url');
  return {
    der: readFileSync(join(folder, 'out.der')),
    key,
    secret,
    context: { key: keyOn('P-256', bytesToBigint(secret)) },
  };
}

const bytes = (value: unknown): Uint8Array => new Uint8Array(AsnConvert.serialize(value));
const contentOf = ({ der }: Made): x509.TBSCertificate =>
  AsnConvert.parse(der, x509.Certificate).tbsCertificate;

test('decodes a whole certificate, and openssl trusts it once its digest is signed', {
  skip,
}, async () => {
  const leaf = made('-x509', '-days', '30', '-extensions', 'leaf');
  const content = contentOf(leaf);
  const decoded = await decodeMessage('certificate', bytes(content), leaf.context);
  assert.equal(
    decoded.summary,
    'a certificate for shop.example, *.shop.example, 10.0.0.1 and 2 more, for 30 days, to be used for "1.2.3.4", TLS',
  );
  assert.deepEqual(decoded.facts, {
    names: ['shop.example', '*.shop.example', '10.0.0.1', '::1', 'O=Example'],
    days: 30,
    expires: content.validity.notAfter.getTime().getTime() / 1000,
    ca: false,
    purposes: ['serverAuth', '1.2.3.4'],
  });
  const shown = describe(decoded, 200);
  for (const line of [
    '  DNS name:       *.shop.example',
    '  IP address:     ::1',
    '  holder CN:      shop.example',
    '  may issue:      nothing',
    '  key usage:      ["digitalSignature"]',
    '  purposes:       ["TLS server","1.2.3.4"]',
    `  serial number:  ${toHex(new Uint8Array(content.serialNumber))}`,
    '  issuer O:       Example',
  ])
    assert.ok(shown.includes(line), `${line}\n${shown.join('\n')}`);
  const fingerprint =
    openssl('pkey', '-in', 'key.pem', '-pubout', '-outform', 'DER', '-out', 'public.der') +
    openssl('dgst', '-sha256', '-r', 'public.der').split(' ')[0];
  assert.ok(shown.includes(`  key:            ec prime256v1, SHA-256 ${fingerprint} (the key that signs)`));

  const signature = p256.sign(decoded.digests[0]!.digest, leaf.secret, { prehash: false, format: 'der' });
  const certificate = new x509.Certificate({
    tbsCertificate: content,
    signatureAlgorithm: content.signature,
    signatureValue: new Uint8Array(signature).buffer,
  });
  const pem = Buffer.from(bytes(certificate))
    .toString('base64')
    .match(/.{1,64}/g)!
    .join('\n');
  writeFileSync(join(folder, 'ours.pem'), `-----BEGIN CERTIFICATE-----\n${pem}\n-----END CERTIFICATE-----\n`);
  assert.match(openssl('verify', '-check_ss_sig', '-CAfile', 'ours.pem', 'ours.pem'), /ours\.pem: OK/);
});

test('the summary of a CA certificate starts by saying so, and the fields show its constraints', {
  skip,
}, async () => {
  const authority = made('-x509', '-days', '3650', '-extensions', 'authority', '-subj', '/CN=Example CA');
  const decoded = await decodeMessage('certificate', bytes(contentOf(authority)), authority.context);
  assert.equal(decoded.summary, 'a certificate of a CA, for "Example CA", for 3650 days');
  const { expires: _expires, ...facts } = decoded.facts;
  assert.deepEqual(facts, { names: ['Example CA'], days: 3650, ca: true, purposes: ['any', 'cRLSign'] });
  const shown = new Map(decoded.fields.map(({ name, value }) => [name, value]));
  assert.equal(shown.get('may issue'), 'certificates (levels of issuers below: 1)');
  assert.match(shown.get('revocation lists') ?? '', /http:\/\/ca\.example\/a\.crl/);
  assert.match(shown.get('about the issuer') ?? '', /http:\/\/ocsp\.example\//);
  assert.match(shown.get('name constraints') ?? '', /^permits DNS name .*\.example/);
  assert.equal(shown.get('purposes'), 'any: none is named');
  assert.equal(shown.get('policies'), '[{"policyIdentifier":"1.2.3.4"}]');
});

const extension = (extnID: string, value: unknown): x509.Extension =>
  new x509.Extension({ extnID, extnValue: new OctetString(AsnConvert.serialize(value)) });
const name = (type: string, value: ConstructorParameters<typeof x509.AttributeValue>[0]) =>
  new x509.RelativeDistinguishedName([
    new x509.AttributeTypeAndValue({ type, value: new x509.AttributeValue(value) }),
  ]);
const CN = '2.5.4.3';
const alternatives = (...names: readonly Partial<x509.GeneralName>[]) =>
  extension(
    x509.id_ce_subjectAltName,
    new x509.SubjectAlternativeName(names.map((item) => new x509.GeneralName(item))),
  );

test('rejects a certificate that verifiers could interpret differently', { skip }, async () => {
  const leaf = made('-x509', '-days', '30', '-extensions', 'leaf');
  type Content = x509.TBSCertificate;
  const replaceNames = (content: Content, ...names: readonly Partial<x509.GeneralName>[]) => {
    const others = content.extensions!.filter(({ extnID }) => extnID !== x509.id_ce_subjectAltName);
    content.extensions = new x509.Extensions([...others, alternatives(...names)]);
  };
  const dNSName = 'shop.example';
  type Case = readonly [change: (content: Content) => void, why: RegExp];
  const cases: readonly Case[] = [
    // Names that some verifiers would truncate, or would not read as text.
    [
      ({ subject }) => subject.push(name(CN, { utf8String: 'shop.example\0.bank.example' })),
      /cannot be read/,
    ],
    [({ subject }) => subject.push(name(CN, { bmpString: 'shop\ud800' })), /cannot be read/],
    [({ subject }) => subject.push(name(CN, { anyValue: Uint8Array.of(4, 1, 97).buffer })), /cannot be read/],
    [({ subject }) => subject.push(name('2.5.4.10', { printableString: 'b\u00e4nk' })), /cannot be read/],
    [
      (content) => replaceNames(content, { dNSName }, { dNSName: 'bank.example\0.x' }),
      /alternative name .* cannot/,
    ],
    // Malformed or ambiguous extensions that affect permissions, and other invalid fields.
    [
      ({ extensions }) => extensions!.push(extension('2.16.840.1.113730.1.1', new OctetString())),
      /"Netscape type" is not encoded/,
    ],
    [({ extensions }) => extensions!.push(extensions![0]!), /appears twice/],
    ...[
      { cA: true, pathLenConstraint: -1 },
      { cA: false, pathLenConstraint: 1 },
    ].map(
      (limits): Case => [
        ({ extensions }) =>
          extensions!.splice(0, 1, extension(x509.id_ce_basicConstraints, new x509.BasicConstraints(limits))),
        /invalid path length/,
      ],
    ),
    ...[[0xff, 0x80], [0, 5], Array<number>(65).fill(1)].map(
      (serial): Case => [
        (content) => Object.assign(content, { serialNumber: Uint8Array.from(serial).buffer }),
        /serial number is (not encoded|too long)/,
      ],
    ),
    [
      ({ extensions }) => extensions!.push(extension('2.5.29.35', new x509.KeyUsage(1))),
      /"issuer key id.*DER/,
    ],
    [(content) => Object.assign(content, { version: 0 }), /not of version 3/],
    [(content) => Object.assign(content, { version: 3, extensions: undefined }), /not of version 3/],
    [({ signature }) => Object.assign(signature, { algorithm: '1.2.840.10045.4.3.3' }), /ECDSA and SHA-256/],
    [
      ({ validity }) =>
        Object.assign(validity, { notBefore: validity.notAfter, notAfter: validity.notBefore }),
      /ends before/,
    ],
  ];
  for (const [change, why] of cases) {
    const content = contentOf(leaf);
    change(content);
    await refused('certificate', bytes(content), leaf.context, why);
  }
});

/** Replaces the single occurrence of `from` in `der` with `to`, and corrects the outer two-byte length. */
function replaced(der: Uint8Array, from: string, to: string): Uint8Array {
  const [before, after, ...more] = toHex(der.subarray(4)).split(from);
  assert.ok(before !== undefined && after !== undefined && more.length === 0);
  const content = Buffer.from(before + to + after, 'hex');
  return Uint8Array.of(0x30, 0x82, content.length >> 8, content.length & 255, ...content);
}

test('accepts only the canonical DER encoding of a certificate', { skip }, async () => {
  const leaf = made('-x509', '-days', '30', '-extensions', 'leaf');
  const der = bytes(contentOf(leaf));
  const version = 'a003020102';
  const cases: readonly Uint8Array[] = [
    new Uint8Array(),
    der.subarray(1),
    der.subarray(0, -1),
    Uint8Array.of(...der, 0),
    // A non-minimal length, an indefinite length, and an integer with a leading zero.
    replaced(der, version, 'a08103020102'),
    replaced(der, version, 'a0800201020000'),
    replaced(der, version, 'a00402020002'),
  ];
  await decodeMessage('certificate', replaced(der, version, version), leaf.context);
  // Key usages with a wrong number of unused bits, or with no bit set.
  for (const bits of ['030207c0', '03020680', '03020700'])
    await refused('certificate', replaced(der, '03020780', bits), leaf.context, /key usage is not encoded/);
  for (const message of cases) await refused('certificate', message, leaf.context, /not encoded in DER/);
  await refused('certificate', leaf.der, leaf.context, /signed already/);
});

test('decodes a CSR for the signing key, and rejects a CSR for another key', { skip }, async () => {
  const request = made('-reqexts', 'asked');
  const { certificationRequestInfo: content } = AsnConvert.parse(request.der, CertificationRequest);
  const decoded = await decodeMessage('certificate-request', bytes(content), request.context);
  assert.equal(decoded.summary, 'a request for a certificate for shop.example, O=Example');
  assert.deepEqual(decoded.facts, { names: ['shop.example', 'O=Example'], ca: false, purposes: [] });
  const { signature } = AsnConvert.parse(request.der, CertificationRequest);
  const point = Buffer.from(createPublicKey(request.key).export({ type: 'spki', format: 'der' })).subarray(
    -65,
  );
  const options = { prehash: false, lowS: false, format: 'der' } as const;
  assert.ok(p256.verify(new Uint8Array(signature), decoded.digests[0]!.digest, point, options));

  await refused('certificate-request', bytes(content), { key: keyOn('P-256') }, /for a key other than/);
  await refused('certificate-request', request.der, request.context, /signed already/);
  const twice = new CertificationRequestInfo({
    ...content,
    attributes: new Attributes([...content.attributes, ...content.attributes]),
  });
  await refused('certificate-request', bytes(twice), request.context, /two lists of extensions/);
  for (const kind of ['certificate', 'jwt', 'text'] as const)
    await refused(kind, bytes(content), request.context, /DER|JWT|UTF-8|control/);
});

test('rejects a certificate or CSR that exceeds the size limit', async () => {
  for (const kind of ['certificate', 'certificate-request'] as const)
    await refused(kind, new Uint8Array(131_073), { key: keyOn('P-256') }, /more than 131072 bytes/);
});
