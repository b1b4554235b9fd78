/** Certificates and CSRs that the real openssl creates from a few lines of configuration. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { bytesToBigint, toHex } from '#src/core/bytes.js';
import { element, sequenceOf } from '#src/core/der.js';
import type { DecoderContext } from '#src/policy/content/message-type.js';
import { keyOn } from './content.js';

const folder = mkdtempSync(join(tmpdir(), 'certificates-'));
after(() => rmSync(folder, { recursive: true }));

const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
writeFileSync(join(folder, 'key.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
const secret = bytesToBigint(Buffer.from(privateKey.export({ format: 'jwk' }).d!, 'base64url'));

/** A decoder context with the key that signs all certificates and CSRs of this file. */
export const context: DecoderContext = { key: keyOn('P-256', secret) };

function signedPart(config: string, args: readonly string[]): Uint8Array {
  writeFileSync(join(folder, 'config'), config);
  const all = ['req', '-new', '-key', 'key.pem', '-config', 'config', '-outform', 'DER', '-utf8', ...args];
  return sequenceOf(execFileSync('openssl', all, { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] }))![0]!
    .whole;
}

/**
 * Returns the signed part of a certificate that is valid for 30 days. `lines` are its extensions, optionally
 * followed by more sections of OpenSSL configuration.
 */
export const issued = (subject: string, lines: readonly string[], mask = 'utf8only'): Uint8Array =>
  signedPart(['[req]', 'distinguished_name=dn', `string_mask=${mask}`, '[dn]', '[it]', ...lines].join('\n'), [
    ...['-x509', '-days', '30', '-set_serial', '7', '-extensions', 'it', '-multivalue-rdn', '-subj', subject],
  ]);

/** Returns the signed part of a CSR for `a.example.com`. */
export const asked = (attributes: readonly string[], extensions: readonly string[] = []): Uint8Array =>
  signedPart(
    [
      ...['[req]', 'prompt=no', 'distinguished_name=dn', 'attributes=more', 'req_extensions=it'],
      ...[
        '[dn]',
        'CN=a.example.com',
        '[more]',
        ...attributes,
        '[it]',
        'subjectKeyIdentifier=hash',
        ...extensions,
      ],
    ].join('\n'),
    [],
  );

export const hex = (text: string): Buffer => Buffer.from(text, 'hex');

/** Returns the configuration line for an extension with this DER value. */
export const raw = (id: string, der: Uint8Array): string => `${id}=DER:${toHex(der)}`;

/**
 * Returns a copy of a SEQUENCE in which `part` replaces the element at `index`. Without `part`, that element
 * is removed.
 */
export function withPart(der: Uint8Array, index: number, part: Uint8Array = new Uint8Array()): Uint8Array {
  return element(0x30, ...sequenceOf(der)!.map(({ whole }, at) => (at === index ? part : whole)));
}

const vector = (bytes: Uint8Array): Buffer => Buffer.from([bytes.length >> 8, bytes.length & 255, ...bytes]);

/**
 * Returns the configuration line for a Certificate Transparency extension with one timestamp, dated
 * 2026-01-01.
 */
export const timestampLine = (version = '00', after = ''): string =>
  raw(
    '1.3.6.1.4.1.11129.2.4.2',
    element(4, vector(vector(hex(`${version}${'11'.repeat(32)}0000019b76daa800000004030002abcd${after}`)))),
  );

const SID = element(
  0x30,
  element(
    0xa0,
    hex('060a2b060104018237190201'),
    element(0xa0, element(4, Buffer.from('S-1-5-21-1-2-3-500'))),
  ),
);
export const SID_LINE = raw('1.3.6.1.4.1.311.25.2', SID);
export const UPN = 'otherName:1.3.6.1.4.1.311.20.2.3;UTF8:';

/** Typical subjects and extensions of well-known issuers. */
export const PROFILES = {
  kubeadm: [
    '/CN=kube-apiserver',
    ['extendedKeyUsage=serverAuth', 'subjectAltName=DNS:kubernetes,DNS:kubernetes.default,IP:10.96.0.1'],
  ],
  'step-ca': [
    '/CN=a.example.com',
    [
      'extendedKeyUsage=serverAuth,clientAuth',
      '1.3.6.1.4.1.37476.9000.64.1=ASN1:SEQUENCE:step',
      ...['[step]', 'type=INT:1', 'name=OCT:admin', 'credential=OCT:kid'],
    ],
  ],
  'cert-manager': [
    '/',
    ['extendedKeyUsage=clientAuth', 'subjectAltName=critical,URI:spiffe://cluster.local/ns/a/sa/b'],
  ],
  'AD CS': [
    '/DC=example/CN=Users/CN=Ann Lee',
    [
      'extendedKeyUsage=clientAuth',
      `subjectAltName=${UPN}ann@example.com`,
      SID_LINE,
      '1.3.6.1.4.1.311.20.2=ASN1:BMP:User',
      raw('1.3.6.1.4.1.311.21.7', hex('300b06032a0304020164020102')),
      raw('1.3.6.1.4.1.311.21.10', hex('300c300a06082b06010505070302')),
      raw('1.2.840.113549.1.9.15', hex('300d300b060960864801650304012a')),
    ],
  ],
  'a public CA': [
    '/jurisdictionC=CH/businessCategory=Private/postalCode=8001/street=Main 1/organizationIdentifier=NTRCH-1/CN=a.example.com',
    [
      'extendedKeyUsage=serverAuth',
      'issuerAltName=email:ca@example.com',
      'tlsfeature=status_request',
      'certificatePolicies=2.25.329800735698586629295641978511506172918,@policy',
      raw('1.3.6.1.5.5.7.1.3', hex('300a3008060604008e460101')),
      timestampLine(),
      ...['[policy]', 'policyIdentifier=1.2.3', 'CPS=https://ca.example/cps', 'userNotice=@notice'],
      ...['[notice]', 'explicitText=No warranty'],
    ],
  ],
  'a bridge CA': [
    '/CN=Bridge',
    [
      'basicConstraints=critical,CA:true',
      'policyConstraints=requireExplicitPolicy:0,inhibitPolicyMapping:2',
      'policyMappings=1.2.3:1.2.4',
      'inhibitAnyPolicy=0',
      'nsComment=made by hand',
      'nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0,permitted;dirName:within',
      ...['[within]', 'O=Example'],
    ],
  ],
} as const satisfies Record<string, readonly [subject: string, lines: readonly string[]]>;

export const profile = (name: keyof typeof PROFILES): Uint8Array =>
  issued(PROFILES[name][0], PROFILES[name][1]);
