/**
 * The CA of a simulated cluster, and the bundles that it writes (docs/deploy/tls.md). The certificates are
 * real, so the product's own code decides which signatures of parties can still be checked. Ed25519 signs
 * without randomness, so they are the same in every process.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto';
import { fingerprintOf, type KnownParty } from '#src/network/certificate.js';
import { type PartyIdentity, partySigner, verifyPartySignature } from '#src/network/party-signature.js';

/** The private key that has this name. */
export function ed25519KeyOf(name: string): KeyObject {
  const prefix = Buffer.from('302e020100300506032b657004220420', 'hex');
  const key = Buffer.concat([prefix, createHash('sha256').update(name).digest()]);
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

/** An element of DER with fewer than 256 bytes. A text stands for its bytes in hex. */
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

/** A party's certificate, with the use of its private key. */
export interface Credentials {
  readonly certificate: X509Certificate;
  readonly fingerprint: string;
  readonly sign: PartyIdentity['sign'];
}

/** The CA, the keys of one name, and the certificates of one name are each numbered from 0. */
interface Order {
  readonly authority: number;
  readonly name: string;
  readonly key: number;
  readonly serial: number;
}

const issued = new Map<string, Credentials>();

/** A certificate of RFC 5280, §4.1, whose only extension is the DNS name. */
export function credentialsOf({ authority, name, key, serial }: Order): Credentials {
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
  const fingerprint = fingerprintOf(certificate);
  issued.set(id, { certificate, fingerprint, sign: partySigner(name, certificate, privateKey) });
  return issued.get(id)!;
}

/** What `certs install` puts in place at one party. */
export interface Bundle {
  readonly authority: Credentials;
  readonly own: Credentials;
  /** The parties of the cluster file, each with its pin. */
  readonly parties: readonly KnownParty[];
}

/** Whether a party with the bundle `ours` accepts a connection of the party with `theirs`. */
export const accepts = (ours: Bundle, theirs: Bundle): boolean =>
  ours.authority === theirs.authority &&
  ours.parties.some((each) => each.fingerprint === theirs.own.fingerprint);

type Status = ReturnType<PartyIdentity['verify']>;

/** All parties check the same signatures again and again, and each check takes a millisecond or two. */
const checked = new Map<string, Status>();
const MAX_CHECKED = 10_000;

/** Signs and checks with the bundle that is in use at that moment. */
export const identityOf = (inUse: () => Bundle): PartyIdentity => ({
  sign: (digest) => inUse().own.sign(digest),
  verify(signed, digest) {
    const { authority, parties } = inUse();
    const id = JSON.stringify([authority.fingerprint, parties, signed, Buffer.from(digest).toString('hex')]);
    if (checked.size > MAX_CHECKED) checked.clear();
    const trust = { authority: authority.certificate, parties, inUse: undefined, now: NOW };
    if (!checked.has(id)) checked.set(id, verifyPartySignature(signed, digest, trust));
    return checked.get(id)!;
  },
});

/** The CA's machine, with its copy of the cluster file. */
export class Authority {
  #number = 0;
  readonly #latest = new Map<string, Pick<Order, 'key' | 'serial'>>();

  constructor(parties: readonly string[]) {
    for (const party of parties) this.certify(party);
  }

  /** `certs sign`, for a party that may be new in the cluster file. */
  certify(party: string, hasNewKey = false): void {
    const { key, serial } = this.#latest.get(party) ?? { key: 0, serial: -1 };
    this.#latest.set(party, { key: key + Number(hasNewKey), serial: serial + 1 });
  }

  remove(party: string): void {
    this.#latest.delete(party);
  }

  /** `certs ca`, and `certs sign` for the keys that the parties have. */
  replace(): void {
    this.#number += 1;
  }

  /** Undefined if the cluster file does not list the party. */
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
        parties: Array.from(all, ([name, { fingerprint }]) => ({ name, fingerprint })),
      }
    );
  }
}
