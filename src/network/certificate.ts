/**
 * Which party a TLS certificate belongs to. The cluster's CA itself must have issued it, it must be in force and serve
 * both TLS roles, and exactly one of the cluster's names must be among its DNS names. The common name (CN) is ignored.
 *
 * Both sides of a connection judge here after the handshake. Node's `rejectUnauthorized` would close the connection
 * without a reason, and the other user would never learn what is wrong. Nothing that a peer sends is read before.
 */
import type { KeyObject, X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import type { PartyName } from '../core/errors.js';
import type { Refusal } from './refusal.js';

/** Spoken on every connection (RFC 7301), so that no other kind of server is mistaken for a party. */
export const APPLICATION_PROTOCOL = 'ecdsa-mpc';

/** What the cluster file says of a party's certificate. */
export interface KnownParty {
  readonly name: PartyName;
  /** SHA-256 of its certificate in hex, colons and case ignored. Pins the certificate. */
  readonly fingerprint?: string | undefined;
}

export interface CertificateVerdict {
  /** The cluster's names among the DNS names. Anybody can make a certificate with any names. */
  readonly names: readonly PartyName[];
  /** Why it is not the certificate of one party. */
  readonly fault?: Refusal | undefined;
}

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const MIN_RSA_BITS = 2048;

/**
 * Judges a certificate at `now`. The same for this party's own and for those of its peers. There is one authority, or two
 * while the cluster changes from one to the next.
 */
export function judgeCertificate(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  parties: readonly KnownParty[],
  now = new Date(),
): CertificateVerdict {
  const named = parties.filter(({ name }) => isNamed(certificate, name));
  const names = named.map(({ name }) => name);
  const fault = faultOfIssue(certificate, authorities, now) ?? faultOfNames(certificate, named);
  return { names, fault };
}

function faultOfIssue(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  now: Date,
): Refusal | undefined {
  // OpenSSL also accepts certificates of a sub-authority, if the peer shows the whole chain. Anybody who can get one from
  // a company's CA could then be any party.
  if (!authorities.some((each) => certificate.checkIssued(each) && certificate.verify(each.publicKey)))
    return 'other-authority';
  if (now.getTime() > Date.parse(certificate.validTo)) return 'expired';
  if (now.getTime() < Date.parse(certificate.validFrom)) return 'not-yet-valid';
  // Node.js calls the *extended* key usages keyUsage. A certificate without any may serve every purpose.
  const roles: readonly string[] | undefined = certificate.keyUsage;
  if (roles !== undefined && !(roles.includes(SERVER_AUTH) && roles.includes(CLIENT_AUTH))) return 'purpose';
  return isWeak(certificate.publicKey) ? 'weak-key' : undefined;
}

function faultOfNames(certificate: X509Certificate, named: readonly KnownParty[]): Refusal | undefined {
  const [party, another] = named;
  if (party === undefined) return 'no-name';
  if (another !== undefined) return 'several-names';
  const { fingerprint } = party;
  return fingerprint === undefined || plainFingerprint(fingerprint) === fingerprintOf(certificate)
    ? undefined
    : 'fingerprint';
}

/** Whether `name` is one of the DNS names, exactly. OpenSSL compares, so this program parses no names. */
const isNamed = (certificate: X509Certificate, name: string): boolean =>
  certificate.checkHost(name, { subject: 'never', wildcards: false }) !== undefined;

/** Whether `key` is an RSA key that is too short. TLS 1.3 has no other weak keys. */
export const isWeak = (key: KeyObject): boolean =>
  // To ask for the details of the point at infinity would end the process.
  key.asymmetricKeyType !== 'ec' && (key.asymmetricKeyDetails?.modulusLength ?? MIN_RSA_BITS) < MIN_RSA_BITS;

/** A fingerprint without the colons and capitals of OpenSSL. */
export const plainFingerprint = (text: string): string => text.replaceAll(':', '').toLowerCase();

/** SHA-256 of a certificate (DER), 64 lower-case hex digits. */
export const fingerprintOf = (certificate: X509Certificate): string =>
  plainFingerprint(certificate.fingerprint256);

/** What is remembered of the certificate that a peer has shown. */
export interface ShownCertificate {
  readonly expires: Date;
  /** SHA-256 of the certificate (DER), 64 lower-case hex digits. */
  readonly fingerprint: string;
}

export type Verdict =
  | { readonly party: PartyName; readonly certificate: ShownCertificate; readonly refusal?: undefined }
  /** `claimed`: the name in a refused certificate. Anybody can make such a certificate. */
  | { readonly refusal: Refusal; readonly claimed?: PartyName | undefined };

/** The party at the other end of `socket`, whose handshake is done, or why it is none. */
export function judgePeer(
  socket: TLSSocket,
  authorities: readonly X509Certificate[],
  self: PartyName,
  parties: readonly KnownParty[],
): Verdict {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return { refusal: 'no-certificate' };
  const { names, fault } = judgeCertificate(certificate, authorities, parties);
  const party = names.length === 1 ? names[0] : undefined;
  const refusal =
    faultOfConnection(socket) ??
    fault ??
    (socket.authorized ? undefined : 'untrusted') ??
    (party === self ? 'self' : undefined);
  return refusal === undefined && party !== undefined
    ? {
        party,
        certificate: { expires: new Date(certificate.validTo), fingerprint: fingerprintOf(certificate) },
      }
    : { refusal: refusal ?? 'no-name', claimed: party };
}

function faultOfConnection(socket: TLSSocket): Refusal | undefined {
  // A resumed TLS session skips the certificate checks. None is ever offered, and none is accepted.
  return socket.getProtocol() !== 'TLSv1.3' ||
    socket.isSessionReused() ||
    socket.alpnProtocol !== APPLICATION_PROTOCOL
    ? 'tls'
    : undefined;
}
