/** Finds out which keys of a PSBT are derived from the signing key. Each is derived here: no PSBT is believed. */
import { equalBytes, viewOf } from '../../core/bytes.js';
import { MAX_PATH_LENGTH, type Path } from '../../crypto/curve/derivation.js';
import { refusal, type SigningKey } from '../kind.js';
import { encodingsOf, hash160, type Lock, lockOfKey } from './scripts.js';

/** Where a wallet says that a key comes from (BIP-32). */
export interface Origin {
  /** Of the key at which the path begins. */
  readonly fingerprint: number;
  readonly path: Path;
}

/** The public keys that a PSBT names beside an input or output. */
export type Derivations = readonly (readonly [publicKey: Uint8Array, Origin])[];

/** Steps from this one on are hardened. No key is derived by them here. */
export const HARDENED = 2 ** 31;

/** The most steps of derivation for one PSBT. A step takes up to a millisecond. */
const MAX_STEPS = 12_000;
/** How many children of the key are known by their fingerprints. */
const SUB_ACCOUNTS = 100;

export const fingerprintOf = (publicKey: Uint8Array): number => viewOf(hash160(publicKey)).getUint32(0);

/** A script that the key, or one derived from it, can spend alone. */
export interface OwnScript {
  readonly lock: Lock;
  readonly path: Path;
}

/** The signing key and its derived keys, while one PSBT is read. */
export class OwnKeys {
  readonly #key: SigningKey;
  readonly #encodings: readonly Uint8Array[];
  readonly #derived = new Map<string, Uint8Array | undefined>();
  #subAccounts: readonly (number | undefined)[] | undefined;
  #steps = 0;

  constructor(key: SigningKey) {
    this.#key = key;
    const own = key.publicKey([]);
    this.#encodings = own === undefined ? [] : encodingsOf(own);
  }

  /** Counts steps of derivation, also those for cosigners. Throws `CONTENT` when they are too many. */
  count(steps: number): void {
    this.#steps += steps;
    if (this.#steps > MAX_STEPS)
      throw refusal(
        `the keys of the PSBT need more than ${MAX_STEPS} steps of derivation`,
        'spend fewer coins, or leave out the paths that are not needed for signing',
      );
  }

  /** Who spends from `script`: the key itself, or a derived key that `derivations` name, at a path that `isWanted`. */
  ownerOf(
    script: Uint8Array,
    derivations: Derivations,
    isWanted?: (path: Path) => boolean,
  ): OwnScript | undefined {
    for (const publicKey of this.#encodings) {
      const lock = lockOfKey(publicKey, script);
      if (lock !== undefined) return { lock, path: [] };
    }
    for (const [publicKey, origin] of derivations) {
      const lock = lockOfKey(publicKey, script);
      const path = lock && this.pathOf(publicKey, origin, isWanted);
      if (lock !== undefined && path !== undefined) return { lock, path };
    }
    return undefined;
  }

  /** The path below the signing key at which `publicKey` stands, if `origin` leads to it. */
  pathOf(publicKey: Uint8Array, origin: Origin, isWanted = (_: Path) => true): Path | undefined {
    for (const path of this.#pathsFor(origin)) {
      const derived = isWanted(path) ? this.#at(path) : undefined;
      if (derived !== undefined && equalBytes(derived, publicKey)) return path;
    }
    return undefined;
  }

  /**
   * What `origin` can mean. An imported key stands somewhere on the way from its seed, so each end of the path may be the one.
   * A wallet that has only the extended key of a sub-account begins its paths there.
   */
  *#pathsFor({ fingerprint, path }: Origin): Generator<Path> {
    const end = path.slice(path.findLastIndex((step) => step >= HARDENED) + 1).slice(-MAX_PATH_LENGTH);
    for (let start = 0; start <= end.length; start += 1) yield end.slice(start);
    if (end.length < path.length) return;
    this.#subAccounts ??= Array.from({ length: SUB_ACCOUNTS }, (_, index) => {
      const publicKey = this.#at([index]);
      return publicKey && fingerprintOf(publicKey);
    });
    if (this.#subAccounts.includes(fingerprint)) yield [this.#subAccounts.indexOf(fingerprint), ...end];
  }

  #at(path: Path): Uint8Array | undefined {
    const name = path.join('/');
    if (!this.#derived.has(name)) {
      this.count(path.length);
      this.#derived.set(name, this.#key.publicKey(path));
    }
    return this.#derived.get(name);
  }
}
