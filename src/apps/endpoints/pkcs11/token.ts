/**
 * The objects of the PKCS#11 token, the virtual security device that applications see.
 *
 * Each key that can sign through PKCS#11 appears as three objects: a private key, a public key and a
 * certificate. The operator may also configure certificates that belong to none of these keys. They are
 * objects too, so that applications can build certificate chains.
 *
 * Applications refer to an object by a number, its handle. An object's handle is the same for all
 * applications, and does not change until the daemon exits.
 */
import { createHash, createPublicKey } from 'node:crypto';
import { equalBytes, toHex } from '../../../core/bytes.js';
import { asMpcError } from '../../../core/errors.js';
import { publicKeyPem } from '../../../mpc/crypto/curve/pem.js';
import { nameOf } from '../../../policy/key-attributes.js';
import type { Pkcs11Settings } from '../../../signer/config/settings.js';
import { inForce, isPending, newestOf } from '../../../signer/party/sharings.js';
import { signsDigests, signsSha256 } from '../../../signer/service/sign-untyped.js';
import type { ListedKey, PublicStore, StoredKey } from '../../../signer/storage/keystore/keystore.js';
import {
  matchesTemplate,
  type ObjectAttributes,
  ofCertificate,
  ofPrivateKey,
  ofPublicKey,
  type SearchTemplate,
} from './attributes.js';
import { placeholderCertificate, readCertificates, type TokenCertificate } from './certificates.js';
import { CKR, Pkcs11Error } from './constants.js';

/**
 * A search returns the objects of at most this many keys. A key beyond this limit can still be found by its
 * label or id.
 */
const MAX_KEYS = 1024;

/** The maximum length of a key's name or id. */
const MAX_LABEL_BYTES = 40;

const PARTS = { private: ofPrivateKey, public: ofPublicKey, certificate: ofCertificate };
type KeyObjectType = keyof typeof PARTS;
const PART_NAMES = Object.keys(PARTS) as readonly KeyObjectType[];

/**
 * The object that a handle refers to. `part` is `other` for a certificate that belongs to none of the keys,
 * and `id` is then the certificate's SHA-256. In all other cases `id` is the key id.
 */
interface HandleTarget {
  readonly part: KeyObjectType | 'other';
  readonly id: Uint8Array;
}

const NAMELESS = { label: '', id: new Uint8Array() };

export class Pkcs11Token {
  readonly #store: PublicStore;
  readonly #settings: Pick<Pkcs11Settings, 'keys' | 'certificates'>;
  readonly #log: (reason: string) => void;
  /** The objects that have handles. An object's handle is its index plus 1. */
  readonly #targets: HandleTarget[] = [];
  readonly #handles = new Map<string, number>();
  /** A cache of public keys by key id, because reading a key from the store takes up to a millisecond. */
  readonly #publicKeyInfos = new Map<string, Uint8Array>();
  /** The operator's certificates, newest first. `id` is the certificate's SHA-256. */
  #certificates: readonly (TokenCertificate & { readonly id: Uint8Array })[] = [];

  /** Throws `FILE` when a file or folder of certificates is missing. */
  constructor(
    store: PublicStore,
    settings: Pick<Pkcs11Settings, 'keys' | 'certificates'>,
    log: (reason: string) => void,
  ) {
    this.#store = store;
    this.#settings = settings;
    this.#log = log;
    this.#readCertificates();
  }

  /**
   * Reads the certificates again. If a file or folder has disappeared, logs the error and keeps the previous
   * certificates.
   */
  refresh(): void {
    try {
      this.#readCertificates();
    } catch (error) {
      this.#log(asMpcError(error).message);
    }
  }

  #readCertificates(): void {
    if (this.#settings.certificates === undefined) return;
    this.#certificates = readCertificates(this.#settings.certificates, this.#log).map((certificate) => ({
      ...certificate,
      id: createHash('sha256').update(certificate.der).digest(),
    }));
  }

  get hasKeyForDigests(): boolean {
    return this.#store.list().some((key) => signsDigests(key) && this.#isOffered(key));
  }

  /** Returns the handles of the objects that match every value in `template`. */
  find(template: SearchTemplate): number[] {
    const keys = this.#candidates(template)
      .filter((key) => this.#isOffered(key))
      .slice(0, MAX_KEYS);
    const found: HandleTarget[] = [];
    const own = new Set<TokenCertificate>();
    for (const key of keys) {
      const certificate = this.#certificateOf(key);
      own.add(certificate);
      for (const part of PART_NAMES)
        if (matchesTemplate(attributesOf(part, key, certificate), template))
          found.push({ part, id: key.keyId });
    }
    for (const other of this.#certificates)
      if (!own.has(other) && matchesTemplate(ofCertificate(NAMELESS, other), template))
        found.push({ part: 'other', id: other.id });
    return found.map((target) => this.#handleOf(target));
  }

  /** Returns an object's attributes, or undefined if the handle is unknown or its object has been removed. */
  attributes(handle: number): ObjectAttributes | undefined {
    const target = this.#targets[handle - 1];
    if (target === undefined) return undefined;
    if (target.part === 'other') {
      const certificate = this.#certificates.find(({ id }) => equalBytes(id, target.id));
      return certificate && ofCertificate(NAMELESS, certificate);
    }
    const key = this.#offeredKey(target.id);
    return key && attributesOf(target.part, key, this.#certificateOf(key));
  }

  /**
   * Returns the key for a private key handle. Returns undefined if the handle refers to anything else, or if
   * the token does not currently offer the key.
   */
  key(handle: number): ListedKey | undefined {
    const target = this.#targets[handle - 1];
    return target?.part === 'private' ? this.#offeredKey(target.id) : undefined;
  }

  /**
   * Returns the key for a public key handle. Throws {@link Pkcs11Error} if the handle refers to anything
   * else, or if the token does not currently offer the key.
   */
  publicKey(handle: number): StoredKey {
    const target = this.#targets[handle - 1];
    if (target?.part === 'public' && this.#offeredKey(target.id)) return this.#store.key(target.id)!;
    throw new Pkcs11Error(CKR.KEY_HANDLE_INVALID);
  }

  /**
   * Returns the keys that could match `template`. If the template has a label or id, the key is looked up
   * directly. A search can therefore find the key even if it is not among the first {@link MAX_KEYS} keys.
   */
  #candidates(template: SearchTemplate): readonly ListedKey[] {
    for (const [name, value] of template) {
      if (typeof value !== 'object' || value.length === 0) continue;
      if (name !== 'ID' && name !== 'LABEL') continue;
      if (value.length > MAX_LABEL_BYTES) return [];
      return this.#store.find(Buffer.from(value).toString(name === 'ID' ? 'hex' : 'latin1'));
    }
    return this.#store.list();
  }

  #offeredKey(keyId: Uint8Array): ListedKey | undefined {
    return this.#store.list([keyId]).find((key) => this.#isOffered(key));
  }

  #isOffered(key: ListedKey): boolean {
    const isNamed = this.#settings.keys?.some((each) => each === key.terms.name || each === toHex(key.keyId));
    return (
      (isNamed ?? true) && key.terms.state === 'enabled' && signsSha256(key) && !isPending(newestOf(key))
    );
  }

  #certificateOf(key: ListedKey): TokenCertificate {
    const publicKeyInfo = this.#publicKeyInfoOf(key);
    return (
      this.#certificates.find((each) => equalBytes(each.publicKeyInfo, publicKeyInfo)) ??
      placeholderCertificate(nameOf(key), key.keyId, publicKeyInfo)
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

  #handleOf(target: HandleTarget): number {
    const name = `${target.part} ${toHex(target.id)}`;
    const handle = this.#handles.get(name) ?? this.#targets.push(target);
    this.#handles.set(name, handle);
    return handle;
  }
}

const attributesOf = (part: KeyObjectType, key: ListedKey, certificate: TokenCertificate): ObjectAttributes =>
  PARTS[part]({ label: nameOf(key), id: key.keyId }, certificate);
