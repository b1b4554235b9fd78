/**
 * The objects of the token: a private key, a public key and a certificate for each key that can sign here, and the operator's other
 * certificates, of which programs build chains. An object has the same handle for all programs, as long as the daemon runs.
 */
import { createHash, createPublicKey } from 'node:crypto';
import type { Pkcs11Place } from '../../config/settings.js';
import { equalBytes, toHex } from '../../core/bytes.js';
import { asMpcError } from '../../core/errors.js';
import { publicKeyPem } from '../../crypto/curve/pem.js';
import { inForce, isPending, newestOf } from '../../party/sharings.js';
import { signsDigests, signsSha256 } from '../../service/sign-unnamed.js';
import type { ListedKey, PublicStore, StoredKey } from '../../storage/keystore/keystore.js';
import { nameOf } from '../../storage/keystore/terms.js';
import {
  type Attributes,
  fits,
  ofCertificate,
  ofPrivateKey,
  ofPublicKey,
  type Template,
} from './attributes.js';
import { type Certificate, readCertificates, standIn } from './certificates.js';
import { CallError, CKR } from './constants.js';

/** Most keys that a search without a label or id finds. */
export const MAX_KEYS = 1024;

/** No name or id of a key is longer. */
const MAX_LABEL_BYTES = 40;

const PARTS = { private: ofPrivateKey, public: ofPublicKey, certificate: ofCertificate };
type Part = keyof typeof PARTS;
const PART_NAMES = Object.keys(PARTS) as readonly Part[];

/** What a handle stands for. `id` is that of a key, or the SHA-256 of another certificate. */
interface Target {
  readonly part: Part | 'other';
  readonly id: Uint8Array;
}

const NAMELESS = { label: '', id: new Uint8Array() };

export class Token {
  readonly #store: PublicStore;
  readonly #place: Pick<Pkcs11Place, 'keys' | 'certificates'>;
  readonly #log: (reason: string) => void;
  /** The handle of a target is its index and 1. */
  readonly #targets: Target[] = [];
  readonly #handles = new Map<string, number>();
  /** By the ids of keys. Reading a key takes up to a millisecond. */
  readonly #publicKeyInfos = new Map<string, Uint8Array>();
  /** The operator's certificates with their SHA-256, the newest first. */
  #certificates: readonly (Certificate & { readonly id: Uint8Array })[] = [];

  /** Throws `FILE` when a file or folder of certificates is missing. */
  constructor(
    store: PublicStore,
    place: Pick<Pkcs11Place, 'keys' | 'certificates'>,
    log: (reason: string) => void,
  ) {
    this.#store = store;
    this.#place = place;
    this.#log = log;
    this.#readCertificates();
  }

  /** Reads the certificates again. Keeps the known ones when a file or folder has gone. */
  refresh(): void {
    try {
      this.#readCertificates();
    } catch (error) {
      this.#log(asMpcError(error).message);
    }
  }

  #readCertificates(): void {
    if (this.#place.certificates === undefined) return;
    this.#certificates = readCertificates(this.#place.certificates, this.#log).map((certificate) => ({
      ...certificate,
      id: createHash('sha256').update(certificate.der).digest(),
    }));
  }

  get hasKeyForDigests(): boolean {
    return this.#store.list().some((key) => signsDigests(key) && this.#isShown(key));
  }

  /** The handles of the objects with all values of `template`. */
  find(template: Template): number[] {
    const keys = this.#candidates(template)
      .filter((key) => this.#isShown(key))
      .slice(0, MAX_KEYS);
    const found: Target[] = [];
    const own = new Set<Certificate>();
    for (const key of keys) {
      const certificate = this.#certificateOf(key);
      own.add(certificate);
      for (const part of PART_NAMES)
        if (fits(attributesOf(part, key, certificate), template)) found.push({ part, id: key.keyId });
    }
    for (const other of this.#certificates)
      if (!own.has(other) && fits(ofCertificate(NAMELESS, other), template))
        found.push({ part: 'other', id: other.id });
    return found.map((target) => this.#handleOf(target));
  }

  /** `undefined` when the handle is none, or its object has gone. */
  attributes(handle: number): Attributes | undefined {
    const target = this.#targets[handle - 1];
    if (target === undefined) return undefined;
    if (target.part === 'other') {
      const certificate = this.#certificates.find(({ id }) => equalBytes(id, target.id));
      return certificate && ofCertificate(NAMELESS, certificate);
    }
    const key = this.#shown(target.id);
    return key && attributesOf(target.part, key, this.#certificateOf(key));
  }

  /** The key whose private key has that handle, while the token shows the key. */
  key(handle: number): ListedKey | undefined {
    const target = this.#targets[handle - 1];
    return target?.part === 'private' ? this.#shown(target.id) : undefined;
  }

  /** The same for the handle of a public key. Throws {@link CallError} if there is none. */
  publicKey(handle: number): StoredKey {
    const target = this.#targets[handle - 1];
    if (target?.part === 'public' && this.#shown(target.id)) return this.#store.key(target.id)!;
    throw new CallError(CKR.KEY_HANDLE_INVALID);
  }

  /** A label or an id finds its key also among more than {@link MAX_KEYS}. */
  #candidates(template: Template): readonly ListedKey[] {
    for (const [name, value] of template) {
      if (typeof value !== 'object' || value.length === 0) continue;
      if (name !== 'ID' && name !== 'LABEL') continue;
      if (value.length > MAX_LABEL_BYTES) return [];
      return this.#store.find(Buffer.from(value).toString(name === 'ID' ? 'hex' : 'latin1'));
    }
    return this.#store.list();
  }

  #shown(keyId: Uint8Array): ListedKey | undefined {
    return this.#store.list([keyId]).find((key) => this.#isShown(key));
  }

  #isShown(key: ListedKey): boolean {
    const isNamed = this.#place.keys?.some((each) => each === key.terms.name || each === toHex(key.keyId));
    return (
      (isNamed ?? true) && key.terms.state === 'enabled' && signsSha256(key) && !isPending(newestOf(key))
    );
  }

  #certificateOf(key: ListedKey): Certificate {
    const publicKeyInfo = this.#publicKeyInfoOf(key);
    return (
      this.#certificates.find((each) => equalBytes(each.publicKeyInfo, publicKeyInfo)) ??
      standIn(nameOf(key), key.keyId, publicKeyInfo)
    );
  }

  #publicKeyInfoOf({ keyId }: ListedKey): Uint8Array {
    let info = this.#publicKeyInfos.get(toHex(keyId));
    if (info === undefined) {
      const { curve, publicKey } = inForce(this.#store.key(keyId)!).sharing;
      info = createPublicKey(publicKeyPem(curve, publicKey)).export({ type: 'spki', format: 'der' });
      this.#publicKeyInfos.set(toHex(keyId), info);
    }
    return info;
  }

  #handleOf(target: Target): number {
    const name = `${target.part} ${toHex(target.id)}`;
    const handle = this.#handles.get(name) ?? this.#targets.push(target);
    this.#handles.set(name, handle);
    return handle;
  }
}

const attributesOf = (part: Part, key: ListedKey, certificate: Certificate): Attributes =>
  PARTS[part]({ label: nameOf(key), id: key.keyId }, certificate);
