/**
 * Determines which party a TLS certificate belongs to. The certificate must meet these conditions:
 *
 * - The cluster's CA has issued it directly.
 * - It is valid at the current time.
 * - It may be used both by a TLS server and by a TLS client.
 * - Exactly one of its DNS names is the name of a party. The common name (CN) is ignored.
 * - It matches that party's *pin*, if the cluster file has one: a public key, or a whole certificate.
 * - This party's operator has not locked its key.
 *
 * Both sides of a connection run these checks after the TLS handshake, and before they read anything from the
 * peer. Node's `rejectUnauthorized` is not used. It would close the connection without a reason, and the
 * operator at the other side would never learn what is wrong.
 */
import { createHash, createPublicKey, type KeyObject, type X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import type { PartyName } from '../../core/errors.js';
import { isLocked, type TlsKeyLock } from './locks.js';
import type { ConnectionRefusal } from './refusal.js';

/**
 * The ALPN protocol name (RFC 7301). Every connection must use it, so that no other type of server is
 * mistaken for a party.
 */
export const APPLICATION_PROTOCOL = 'ecdsa-mpc';

/** The fields of a party's entry in the cluster file that are needed to check the party's certificate. */
export interface KnownParty {
  readonly name: PartyName;
  /**
   * The SHA-256 hash of the party's certificate. If set, only that certificate is accepted. The hash is
   * written in hex, in upper or lower case, and may contain colons.
   */
  readonly fingerprint?: string | undefined;
  /** The {@link keyFingerprint} of the party's key. If set, only certificates for that key are accepted. */
  readonly publicKey?: string | undefined;
}

export interface CertificateVerdict {
  /**
   * The party names that appear among the certificate's DNS names. They prove nothing by themselves, because
   * anybody can create a certificate with any names.
   */
  readonly names: readonly PartyName[];
  /** The reason why the certificate does not identify a party. Undefined if it is valid. */
  readonly fault?: ConnectionRefusal | undefined;
}

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const MIN_RSA_BITS = 2048;

/**
 * Checks a certificate at the time `now`. The same checks apply to this party's own certificate and to those
 * of its peers. `authorities` normally holds one CA certificate. It holds two while the cluster moves to a
 * new CA.
 */
export function evaluateCertificate(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  parties: readonly KnownParty[],
  now = new Date(),
): CertificateVerdict {
  const named = parties.filter(({ name }) => isNamed(certificate, name));
  const names = named.map(({ name }) => name);
  const problem = validityProblem(certificate, authorities, now) ?? problemOfNames(certificate, named);
  return { names, fault: problem };
}

function validityProblem(
  certificate: X509Certificate,
  authorities: readonly X509Certificate[],
  now: Date,
): ConnectionRefusal | undefined {
  // Require that the CA itself has issued the certificate. OpenSSL alone would also accept a certificate from
  // an intermediate CA, if the peer sends the whole chain. That is dangerous if the cluster uses a
  // company-wide CA: the owner of any intermediate CA in the company could impersonate any party.
  if (!authorities.some((each) => certificate.checkIssued(each) && certificate.verify(each.publicKey)))
    return 'other-authority';
  if (now.getTime() > Date.parse(certificate.validTo)) return 'expired';
  if (now.getTime() < Date.parse(certificate.validFrom)) return 'not-yet-valid';
  // In Node.js, the property `keyUsage` holds the *extended* key usages. A certificate without extended key
  // usages is valid for every purpose.
  const roles: readonly string[] | undefined = certificate.keyUsage;
  if (roles !== undefined && !(roles.includes(SERVER_AUTH) && roles.includes(CLIENT_AUTH))) return 'purpose';
  return isWeak(certificate.publicKey) ? 'weak-key' : undefined;
}

function problemOfNames(
  certificate: X509Certificate,
  named: readonly KnownParty[],
): ConnectionRefusal | undefined {
  const [party, another] = named;
  if (party === undefined) return 'no-name';
  if (another !== undefined) return 'several-names';
  return matchesPin(certificate, party) ? undefined : 'fingerprint';
}

/** Whether `certificate` matches the pin of `party`. Any certificate does if the party has no pin. */
export const matchesPin = (certificate: X509Certificate, { fingerprint, publicKey }: KnownParty): boolean =>
  (fingerprint === undefined || plainFingerprint(fingerprint) === fingerprintOf(certificate)) &&
  (publicKey === undefined || publicKey === keyFingerprint(certificate.publicKey));

export const pinOf = ({ publicKey, fingerprint }: KnownParty): string | undefined => publicKey ?? fingerprint;

/**
 * Whether `name` is exactly one of the certificate's DNS names. OpenSSL does the comparison, so that
 * ecdsa-mpc need not parse names itself.
 */
const isNamed = (certificate: X509Certificate, name: string): boolean =>
  certificate.checkHost(name, { subject: 'never', wildcards: false }) !== undefined;

/** Whether `key` is an RSA key that is too short. TLS 1.3 has no other weak keys. */
export const isWeak = (key: KeyObject): boolean =>
  // Do not read `asymmetricKeyDetails` of an elliptic-curve key. If the key is the point at infinity, reading
  // that property crashes the process.
  key.asymmetricKeyType !== 'ec' && (key.asymmetricKeyDetails?.modulusLength ?? MIN_RSA_BITS) < MIN_RSA_BITS;

/** Converts a fingerprint from OpenSSL's format to lower-case hex without colons. */
export const plainFingerprint = (text: string): string => text.replaceAll(':', '').toLowerCase();

/** SHA-256 of a certificate (DER), 64 lower-case hex digits. */
export const fingerprintOf = (certificate: X509Certificate): string =>
  plainFingerprint(certificate.fingerprint256);

/** The public half of `key`, as a SubjectPublicKeyInfo in DER. */
export const publicDer = (key: KeyObject): Buffer<ArrayBuffer> =>
  (key.type === 'public' ? key : createPublicKey(key)).export({ type: 'spki', format: 'der' });

/** SHA-256 of the public half of `key` (SubjectPublicKeyInfo, DER), 64 lower-case hex digits. */
export const keyFingerprint = (key: KeyObject): string =>
  createHash('sha256').update(publicDer(key)).digest('hex');

/** The details that this party remembers about a peer's certificate. */
export interface PresentedCertificate {
  readonly expires: Date;
  /** SHA-256 of the certificate (DER), 64 lower-case hex digits. */
  readonly fingerprint: string;
  /** See {@link keyFingerprint}. */
  readonly publicKey: string;
}

export type PeerVerdict =
  | { readonly party: PartyName; readonly certificate: PresentedCertificate; readonly refusal?: undefined }
  /**
   * `claimed` is the party name in a refused certificate. It is not authenticated, because anybody can create
   * such a certificate.
   */
  | { readonly refusal: ConnectionRefusal; readonly claimed?: PartyName | undefined };

/** What the party `self` checks its peers against. */
export interface PeerTrust {
  readonly self: PartyName;
  readonly parties: readonly KnownParty[];
  readonly authorities: readonly X509Certificate[];
  readonly locks: readonly TlsKeyLock[];
}

/**
 * Identifies the party at the other end of `socket`, or returns the reason for refusing the connection. The
 * TLS handshake must be complete.
 */
export function identifyPeer(
  socket: TLSSocket,
  { self, authorities, parties, locks }: PeerTrust,
): PeerVerdict {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return { refusal: 'no-certificate' };
  const { names, fault: problem } = evaluateCertificate(certificate, authorities, parties);
  const party = names.length === 1 ? names[0] : undefined;
  const refusal =
    problemOfConnection(socket) ??
    problem ??
    (socket.authorized ? undefined : 'untrusted') ??
    (party === self ? 'self' : undefined);
  if (refusal !== undefined || party === undefined) return { refusal: refusal ?? 'no-name', claimed: party };
  const publicKey = keyFingerprint(certificate.publicKey);
  if (isLocked(locks, party, publicKey)) return { refusal: 'locked', claimed: party };
  const expires = new Date(certificate.validTo);
  return { party, certificate: { expires, fingerprint: fingerprintOf(certificate), publicKey } };
}

function problemOfConnection(socket: TLSSocket): ConnectionRefusal | undefined {
  // A resumed TLS session would skip the certificate checks. This party never offers to resume a session. If
  // a session was resumed anyway, it is refused here.
  return socket.getProtocol() !== 'TLSv1.3' ||
    socket.isSessionReused() ||
    socket.alpnProtocol !== APPLICATION_PROTOCOL
    ? 'tls'
    : undefined;
}
