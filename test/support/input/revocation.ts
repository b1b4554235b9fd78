/** Builds CRLs and OCSP responses, either from their DER elements or with OpenSSL. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { element } from '#src/core/der.js';

export const hex = (text: string): Buffer => Buffer.from(text, 'hex');
export const sequence = (...parts: readonly Uint8Array[]): Uint8Array => element(0x30, ...parts);
export const integer = (digits: string): Uint8Array => element(0x02, hex(digits));
export const octets = (bytes: Uint8Array): Uint8Array => element(0x04, bytes);
export const utcTime = (text: string): Uint8Array => element(0x17, Buffer.from(text));
export const time = (text: string): Uint8Array => element(0x18, Buffer.from(text));
export const reason = (code: number): Uint8Array => element(0x0a, Uint8Array.of(code));

export function identifier(id: string): Uint8Array {
  const [first = 0, second = 0, ...rest] = id.split('.').map(Number);
  const digits = (arc: number, mark = 0): number[] => [
    ...(arc < 128 ? [] : digits(arc >> 7, 0x80)),
    (arc & 0x7f) | mark,
  ];
  return element(0x06, Uint8Array.from([40 * first + second, ...rest].flatMap((arc) => digits(arc))));
}

export const extension = (id: string, value: Uint8Array, critical = false): Uint8Array =>
  sequence(identifier(id), hex(critical ? '0101ff' : ''), octets(value));
export const because = (code: number): Uint8Array => extension('2.5.29.21', reason(code));

export const nameOf = (text: string): Uint8Array =>
  sequence(element(0x31, sequence(identifier('2.5.4.3'), element(0x0c, Buffer.from(text)))));

export const NOTHING: Uint8Array = hex('');
export const ECDSA = sequence(identifier('1.2.840.10045.4.3.2'));

const listOf = (parts: readonly Uint8Array[]): Uint8Array =>
  parts.length === 0 ? NOTHING : sequence(Buffer.concat(parts));
const taggedList = (tag: number, parts: readonly Uint8Array[]): Uint8Array =>
  parts.length === 0 ? NOTHING : element(tag, listOf(parts));

export const entry = (
  serial: string,
  extensions: readonly Uint8Array[] = [],
  at = utcTime('260301120000Z'),
): Uint8Array => sequence(integer(serial), at, listOf(extensions));

/** A TBSCertList, by default for the week from 2 March 2026. */
export const crlOf = ({
  version = integer('01'),
  algorithm = ECDSA,
  issuer = nameOf('Example CA'),
  from = utcTime('260302090000Z'),
  until = utcTime('260309090000Z'),
  entries = [] as readonly Uint8Array[],
  extensions = [] as readonly Uint8Array[],
  after = NOTHING,
} = {}): Uint8Array =>
  sequence(version, algorithm, issuer, from, until, listOf(entries), taggedList(0xa0, extensions), after);

export const [GOOD, UNKNOWN]: readonly [Uint8Array, Uint8Array] = [hex('8000'), hex('8200')];
export const revoked = (code?: number, at = '20260301120000Z'): Uint8Array =>
  element(0xa1, time(at), code === undefined ? NOTHING : element(0xa0, reason(code)));

/** A SingleResponse, by default for one day from 2 March 2026. */
export const single = ({
  serial = '1001',
  status = GOOD,
  hash = sequence(identifier('1.3.14.3.2.26'), hex('0500')),
  nameHash = hex('11'.repeat(20)) as Uint8Array,
  keyHash = hex('22'.repeat(20)) as Uint8Array,
  from = '20260302090000Z',
  until = '20260303090000Z',
  extensions = [] as readonly Uint8Array[],
  after = NOTHING,
} = {}): Uint8Array =>
  sequence(
    sequence(hash, octets(nameHash), octets(keyHash), integer(serial)),
    status,
    time(from),
    until === '' ? NOTHING : element(0xa0, time(until)),
    taggedList(0xa1, extensions),
    after,
  );

/** A ResponseData. */
export const ocspOf = ({
  version = NOTHING,
  responder = element(0xa1, nameOf('Example CA')),
  answers = [single()] as readonly Uint8Array[],
  extensions = [] as readonly Uint8Array[],
  after = NOTHING,
} = {}): Uint8Array =>
  sequence(
    version,
    responder,
    time('20260302090000Z'),
    sequence(Buffer.concat(answers)),
    taggedList(0xa1, extensions),
    after,
  );

/**
 * Returns a function that runs OpenSSL in `cwd` and returns all its output. The command is split at spaces,
 * so no argument may contain one.
 */
export const opensslIn =
  (cwd: string) =>
  (command: string): string =>
    execFileSync('sh', ['-c', 'exec openssl "$@" 2>&1', 'sh', ...command.split(' ')], {
      cwd,
      encoding: 'utf8',
    });

/**
 * Creates a CA in `cwd` with the key `ca.key`. The CA issues `1001.pem` and `1002.pem`, and revokes the
 * second.
 */
export function opensslAuthority(cwd: string): void {
  const openssl = opensslIn(cwd);
  const files = {
    'index.txt': '',
    serial: '1001\n',
    crlnumber: '07\n',
    'ca.cnf': `[ca]
default_ca = usual
[usual]
private_key = ca.key
certificate = ca.pem
database = index.txt
serial = serial
crlnumber = crlnumber
new_certs_dir = .
default_md = sha256
default_days = 30
default_crl_days = 7
policy = names
[names]
commonName = supplied
[scoped]
authorityKeyIdentifier = keyid:always,issuer:always
issuerAltName = URI:http://ca.example
authorityInfoAccess = caIssuers;URI:http://ca.example/ca.der
freshestCRL = URI:http://ca.example/delta.crl
issuingDistributionPoint = critical,@point
[point]
fullname = URI:http://ca.example/1.crl
onlyuser = TRUE
onlysomereasons = keyCompromise,CACompromise
`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  openssl('ecparam -name prime256v1 -genkey -noout -out ca.key');
  openssl('req -new -x509 -key ca.key -subj /CN=Issuing -out ca.pem');
  for (const name of ['www', 'old']) {
    openssl(`req -new -key ca.key -subj /CN=${name}.example -out leaf.csr`);
    openssl('ca -config ca.cnf -batch -notext -in leaf.csr');
  }
  openssl('ca -config ca.cnf -revoke 1002.pem -crl_compromise 20260101000000Z');
}
