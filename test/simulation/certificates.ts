/**
 * The CA of a simulated cluster, and the certificate bundles that it writes (docs/deploy/tls.md). The
 * certificates are real, so the product's own code decides which signatures of parties can still be verified.
 * Ed25519 signatures are deterministic, so the certificates are identical in every process.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto';
import { fingerprintOf, type KnownParty, keyFingerprint } from '#src/signer/network/certificate.js';
import { isLocked, type TlsKeyLock } from '#src/signer/network/locks.js';
import {
  type PartyIdentity,
  partySigner,
  verifyPartySignature,
} from '#src/signer/network/party-signature.js';

/** Derives an Ed25519 private key from `name`. The same name always gives the same key. */
export function ed25519KeyOf(name: string): KeyObject {
  const prefix = Buffer.from('302e020100300506032b657004220420', 'hex');
  const key = Buffer.concat([prefix, createHash('sha256').update(name).digest()]);
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

/** Encodes a DER element with fewer than 256 bytes of content. Parts that are strings are read as hex. */
function der(tag: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const body = Buffer.concat(
    parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'hex') : part)),
  );
  return Buffer.concat([Buffer.of(tag, ...(body.length < 128 ? [] : [0x81]), body.length), body]);
}

const ED25519 = der(0x30, '06032b6570');
const VALIDITY = der(0x30, ...['200101000000Z', '490101000000Z'].map((time) => der(0x17, Buffer.from(time))));
const NOW = new Date(1.8e12);
const nameOf = (name: string): Buffer =>
  der(0x30, der(0x31, der(0x30, '0603550403', der(0x0c, Buffer.from(name)))));

/** A party's certificate, with a function that signs with its private key. */
export interface Credentials {
  readonly certificate: X509Certificate;
  readonly fingerprint: string;
  readonly publicKey: string;
  readonly sign: PartyIdentity['sign'];
}

/**
 * Identifies a certificate. CAs are numbered from 0, and so are the keys and the certificates of each name.
 */
interface CertificateSpec {
  readonly authority: number;
  readonly name: string;
  readonly key: number;
  readonly serial: number;
}

const issued = new Map<string, Credentials>();

/** Issues an X.509 certificate (RFC 5280, §4.1) whose only extension is the DNS name. Results are cached. */
export function credentialsOf({ authority, name, key, serial }: CertificateSpec): Credentials {
  const id = `${authority} ${name} ${key} ${serial}`;
  if (issued.has(id)) return issued.get(id)!;
  const privateKey = ed25519KeyOf(`${name} ${key}`);
  const dnsName = der(0x30, '0603551d11', der(0x04, der(0x30, der(0x82, Buffer.from(name)))));
  const content = der(
    0x30,
    ...['a003020102', der(0x02, Buffer.of(1, serial)), ED25519, nameOf('ca'), VALIDITY, nameOf(name)],
    createPublicKey(privateKey).export({ type: 'spki', format: 'der' }),
    der(0xa3, der(0x30, dnsName)),
  );
  const signature = der(0x03, '00', sign(null, content, ed25519KeyOf(`ca ${authority}`)));
  const certificate = new X509Certificate(der(0x30, content, ED25519, signature));
  const [fingerprint, publicKey] = [fingerprintOf(certificate), keyFingerprint(privateKey)];
  issued.set(id, { certificate, fingerprint, publicKey, sign: partySigner(name, certificate, privateKey) });
  return issued.get(id)!;
}

/** The certificates and pins that `certs install` installs at one party. */
export interface Bundle {
  readonly authority: Credentials;
  readonly own: Credentials;
  /** The parties in the cluster file, each with its pinned public key. */
  readonly parties: readonly KnownParty[];
}

/** Whether a party with the bundle `ours` and `locks` accepts a party with the bundle `theirs`. */
export const accepts = (ours: Bundle, locks: readonly TlsKeyLock[], { authority, own }: Bundle): boolean =>
  ours.authority === authority &&
  ours.parties.some(
    ({ name, publicKey }) => publicKey === own.publicKey && !isLocked(locks, name, publicKey),
  );

type Status = ReturnType<PartyIdentity['verify']>;

/**
 * A cache of verification results. All parties verify the same signatures repeatedly, and each verification
 * takes a millisecond or two.
 */
const checked = new Map<string, Status>();
const MAX_CHECKED = 10_000;

/**
 * Returns a party identity that signs and verifies with the bundle that `inUse` returns at the time of each
 * call.
 */
export const identityOf = (inUse: () => Bundle, locked: () => readonly TlsKeyLock[]): PartyIdentity => ({
  sign: (digest) => inUse().own.sign(digest),
  verify(signed, digest) {
    const { authority, parties } = inUse();
    const locks = locked();
    const id = JSON.stringify([
      authority.fingerprint,
      parties,
      locks,
      signed,
      Buffer.from(digest).toString('hex'),
    ]);
    if (checked.size > MAX_CHECKED) checked.clear();
    const trust = { authority: authority.certificate, parties, locks, inUse: undefined, now: NOW };
    if (!checked.has(id)) checked.set(id, verifyPartySignature(signed, digest, trust));
    return checked.get(id)!;
  },
});

/** The CA's machine, with its copy of the cluster file. */
export class Authority {
  #number = 0;
  readonly #latest = new Map<string, Pick<CertificateSpec, 'key' | 'serial'>>();

  constructor(parties: readonly string[]) {
    for (const party of parties) this.certify(party);
  }

  /** Simulates `certs sign`. Also adds the party to the cluster file if it is new. */
  certify(party: string, hasNewKey = false): void {
    const { key, serial } = this.#latest.get(party) ?? { key: 0, serial: -1 };
    this.#latest.set(party, { key: key + Number(hasNewKey), serial: serial + 1 });
  }

  remove(party: string): void {
    this.#latest.delete(party);
  }

  /** Simulates `certs ca`, followed by `certs sign` for the existing key of every party. */
  replace(): void {
    this.#number += 1;
  }

  /** Returns the party's current bundle, or undefined if the cluster file does not list the party. */
  bundleOf(party: string): Bundle | undefined {
    const authority = this.#number;
    const all = new Map(
      Array.from(this.#latest, ([name, latest]) => [name, credentialsOf({ authority, name, ...latest })]),
    );
    const own = all.get(party);
    return (
      own && {
        authority: credentialsOf({ authority, name: 'ca', key: authority, serial: 0 }),
        own,
        parties: Array.from(all, ([name, { publicKey }]) => ({ name, publicKey })),
      }
    );
  }
}
