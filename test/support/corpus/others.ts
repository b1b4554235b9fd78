/** Messages of the types that do not belong to a blockchain. They are deterministic. */
import { p256 } from '@noble/curves/nist.js';
import { Attributes, CertificationRequestInfo } from '@peculiar/asn1-csr';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import { pae, SHA256, signingInput, statement } from '../input/attestations.js';
import { because, crlOf, entry, ocspOf } from '../input/revocation.js';
import { certificateContent, FOR_HOST, keyBlob, loginContent, principals } from '../programs/ssh.js';
import { keyFor, type Message } from './message.js';

/** The time at which the requests are evaluated. */
export const NOW = new Date('2026-03-02T09:30:00Z');
export const inDays = (days: number): Date => new Date(NOW.getTime() + days * 86_400_000);

const POINT = p256.Point.fromBytes(keyFor('ssh').publicKey([])!).toBytes(false);
const SPKI_START = Buffer.from('3059301306072a8648ce3d020106082a8648ce3d030107034200', 'hex');
const publicKey = AsnConvert.parse(Buffer.concat([SPKI_START, POINT]), x509.SubjectPublicKeyInfo);

const nameOf = (utf8String: string): x509.Name =>
  new x509.Name([
    new x509.RelativeDistinguishedName([
      new x509.AttributeTypeAndValue({ type: '2.5.4.3', value: new x509.AttributeValue({ utf8String }) }),
    ]),
  ]);

const extension = (extnID: string, value: object): x509.Extension =>
  new x509.Extension({ extnID, extnValue: new OctetString(AsnConvert.serialize(value)) });

function certificate({
  name = 'shop.example.com',
  from = 0,
  cA = false,
  purposes = [x509.id_kp_serverAuth],
  commonName = '',
  more = {} as Readonly<Record<string, string>>,
  otherNames = [] as readonly Partial<x509.GeneralName>[],
  isVersion1 = false,
}): Message {
  const content = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: Uint8Array.of(1).buffer,
    signature: new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' }),
    issuer: nameOf('Example CA'),
    validity: new x509.Validity({ notBefore: inDays(from), notAfter: inDays(from + 30) }),
    subject: nameOf(commonName || name),
    subjectPublicKeyInfo: publicKey,
    extensions: new x509.Extensions([
      extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA })),
      extension(
        x509.id_ce_subjectAltName,
        new x509.SubjectAlternativeName(
          [{ dNSName: name }, ...otherNames].map((each) => new x509.GeneralName(each)),
        ),
      ),
      ...(purposes.length === 0
        ? []
        : [extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(purposes))]),
      ...Object.entries(more).map(
        ([extnID, hex]) =>
          new x509.Extension({ extnID, extnValue: new OctetString(Buffer.from(hex, 'hex')) }),
      ),
    ]),
  });
  if (isVersion1) Object.assign(content, { version: x509.Version.v1, extensions: undefined });
  return { kind: 'certificate', message: new Uint8Array(AsnConvert.serialize(content)) };
}

const NETSCAPE_TYPE = '2.16.840.1.113730.1.1';
const upn = new x509.OtherName({
  typeId: '1.3.6.1.4.1.311.20.2.3',
  value: Uint8Array.of(12, 13, ...Buffer.from('a.example.com')).buffer,
});

const asked = new CertificationRequestInfo({
  subject: nameOf('shop.example.com'),
  subjectPKInfo: publicKey,
  attributes: new Attributes(),
});

export const jwt = (claims: object): Message => ({
  kind: 'jwt',
  message: Buffer.from(
    [{ alg: 'ES256' }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.'),
  ),
});

/** Encodes SSH strings, each with its length prefix. Every part must be shorter than 256 bytes. */
const strings = (...parts: readonly (string | Uint8Array)[]): Buffer =>
  Buffer.concat(parts.flatMap((part) => [Uint8Array.of(0, 0, 0, part.length), Buffer.from(part)]));

const SSH_KEY = keyBlob(POINT);
const SSH_SERVER = strings('ssh-ed25519', new Uint8Array(32));
const SHOP = { principals: principals('shop.example.com') };
const CERTIFIED = { algorithm: strings('ecdsa-sha2-nistp256-cert-v01@openssh.com') };
const OWN_CERTIFICATE = certificateContent(SSH_SERVER, {
  ...CERTIFIED,
  key: strings('nistp256', POINT),
  end: strings('signature'),
});

export const OTHERS: Readonly<Record<string, Message>> = {
  bytes: { kind: 'bytes', message: Uint8Array.of(0, 1, 2) },
  'a text': { kind: 'text', message: Buffer.from('hello') },
  'a digest': { kind: 'digest', message: new Uint8Array(32).fill(1) },
  'a token': jwt({ iss: 'shop', sub: 'ann', aud: 'api', exp: inDays(1).getTime() / 1000 }),
  'a token without an end': jwt({ iss: 'shop' }),
  'a token with a thumbprint': { kind: 'jwt', message: signingInput({ x5t: 'AAAA' }) },
  'a token with the URL of a key': { kind: 'jwt', message: signingInput({ jku: 'https://keys.example' }) },
  'an attestation': {
    kind: 'dsse',
    message: pae(statement({ subject: [{ name: 'shop.example.com', digest: { sha256: SHA256 } }] })),
  },
  'an envelope of the type Mail': { kind: 'dsse', message: pae('hello', 'Mail') },
  'an SSH signature': {
    kind: 'ssh',
    message: Buffer.concat([Buffer.from('SSHSIG'), strings('git', '', 'sha256', new Uint8Array(32))]),
  },
  'a login': { kind: 'ssh', message: loginContent(SSH_KEY, SSH_SERVER) },
  'a login with a certificate': {
    kind: 'ssh',
    message: loginContent(OWN_CERTIFICATE, SSH_SERVER, CERTIFIED),
  },
  'a login that names no server': { kind: 'ssh', message: loginContent(SSH_KEY, undefined) },
  'an SSH certificate of a user': { kind: 'ssh-certificate', message: certificateContent(SSH_KEY, SHOP) },
  'an SSH certificate of a host': {
    kind: 'ssh-certificate',
    message: certificateContent(SSH_KEY, { ...FOR_HOST, ...SHOP }),
  },
  'a certificate': certificate({}),
  'a certificate for another name': certificate({ name: 'shop.example.org' }),
  'a certificate for a wildcard': certificate({ name: '*.example.com' }),
  'a certificate for code': certificate({ purposes: [x509.id_kp_codeSigning] }),
  'a certificate for any purpose': certificate({ purposes: [] }),
  'a certificate that begins in a year': certificate({ from: 365 }),
  'a certificate of a CA': certificate({ cA: true, purposes: [] }),
  'a certificate with a second name': certificate({ commonName: 'www.example.com' }),
  'a certificate with a foreign common name': certificate({ commonName: 'shop.example.org' }),
  'a certificate with a UPN': certificate({ otherNames: [{ otherName: upn }] }),
  'a certificate with a directory name': certificate({
    otherNames: [{ directoryName: nameOf('a.example.com') }],
  }),
  'a certificate with a SID': certificate({
    more: { '1.3.6.1.4.1.311.25.2': '3017a015060a2b060104018237190201a0070405532d312d35' },
  }),
  'a precertificate': certificate({ more: { '1.3.6.1.4.1.11129.2.4.3': '0500' } }),
  'a certificate for a server of Netscape': certificate({ more: { [NETSCAPE_TYPE]: '03020640' } }),
  'a certificate for a CA of Netscape': certificate({ more: { [NETSCAPE_TYPE]: '03020204' } }),
  'a certificate for code of Netscape': certificate({ more: { [NETSCAPE_TYPE]: '03020410' } }),
  'a certificate for code of Microsoft': certificate({
    more: { '1.3.6.1.4.1.311.21.10': '300c300a06082b06010505070303' },
  }),
  'a certificate that nobody checks': certificate({ more: { '1.3.6.1.5.5.7.48.1.5': '0500' } }),
  'a certificate of a CA by its key usage': certificate({ more: { '2.5.29.15': '03020204' } }),
  'a certificate of version 1': certificate({ isVersion1: true }),
  'a certificate of a proxy': certificate({ more: { '1.3.6.1.5.5.7.1.14': '300c300a06082b06010505071501' } }),
  'a certificate with an unknown extension': certificate({ more: { '1.2.3.4': '0500' } }),
  'a revocation list': { kind: 'crl', message: crlOf({ entries: [entry('1001', [because(1)])] }) },
  'an OCSP answer': { kind: 'ocsp', message: ocspOf() },
  'a request for a certificate': {
    kind: 'certificate-request',
    message: new Uint8Array(AsnConvert.serialize(asked)),
  },
};
