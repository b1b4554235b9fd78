/**
 * Determines which public keys in a PSBT are derived from the signing key. The PSBT's claims are not trusted:
 * each key is derived again and compared.
 */
import { equalBytes } from '../../core/bytes.js';
import { MAX_PATH_LENGTH, type Path } from '../../crypto/curve/derivation.js';
import { refusal, type SigningKey } from '../message-type.js';
import {
  type Derivations,
  encodingsOf,
  fingerprintOf,
  HARDENED,
  type KeyOrigin,
  type LockingScript,
  lockOfKey,
} from './scripts.js';
import { lockOfInternalKey, taprootLock, xOnly } from './taproot.js';

const stepText = (step: number): string => (step < HARDENED ? `${step}` : `${step - HARDENED}h`);

/** Formats the last 12 steps of a path from a PSBT, for an error message. */
const pathText = (path: Path): string => ['m', ...path.slice(-12).map(stepText)].join('/');

/**
 * Returns the error for an input that belongs to another key. `named` is the PSBT's derivation entry for the
 * coin's public key. `hint` is used only if the PSBT has no such entry.
 */
export const otherKeyError = (which: string, named: Derivations[number] | undefined, hint: string): Error =>
  named === undefined
    ? refusal(`${which} does not spend from this key`, hint)
    : refusal(
        `${which} does not spend from this key: no end of its path ${pathText(named[1].path)} leads to its key`,
        'sign with the key that the wallet watches; give the wallet the descriptor that `keys` prints, with its origin',
      );

/** The maximum number of derivation steps for one PSBT. A step takes up to a millisecond. */
const MAX_STEPS = 12_000;
/**
 * The number of sub-accounts (the first direct children of the key) that are recognised by their
 * fingerprints.
 */
export const SUB_ACCOUNTS = 100;

/** A script that the signing key, or a key derived from it, can spend without cosigners. */
export interface OwnScript {
  readonly lock: LockingScript;
  readonly path: Path;
}

/**
 * The signing key and its derived keys. An instance caches and limits the derivations while one PSBT is
 * decoded.
 */
export class OwnKeys {
  /**
   * Whether the key is a BIP-340 key. Such a key owns only Taproot coins, and a secp256k1 key never owns
   * Taproot coins.
   */
  readonly isTaproot: boolean;
  readonly #key: SigningKey;
  readonly #encodings: readonly Uint8Array[];
  readonly #taproot: LockingScript | undefined;
  readonly #derived = new Map<string, Uint8Array | undefined>();
  #subAccounts: readonly (number | undefined)[] | undefined;
  #steps = 0;

  constructor(key: SigningKey) {
    this.#key = key;
    const own = key.publicKey([]);
    this.isTaproot = key.curve === 'BIP-340';
    this.#encodings = own === undefined || this.isTaproot ? [] : encodingsOf(own);
    this.#taproot = own !== undefined && this.isTaproot ? taprootLock(xOnly(own)) : undefined;
  }

  /**
   * Adds derivation steps to the count, which includes the steps for cosigners' keys. Throws `CONTENT` if the
   * total exceeds {@link MAX_STEPS}.
   */
  count(steps: number): void {
    this.#steps += steps;
    if (this.#steps > MAX_STEPS)
      throw refusal(
        `the keys of the PSBT need more than ${MAX_STEPS} steps of derivation`,
        'spend fewer coins, or leave out the paths that are not needed for signing',
      );
  }

  /**
   * Finds the key that can spend `script`: the signing key itself, or a derived key that is listed in
   * `derivations` and whose path passes `isWanted`. Returns undefined if there is none.
   */
  ownerOf(
    script: Uint8Array,
    derivations: Derivations,
    isWanted?: (path: Path) => boolean,
  ): OwnScript | undefined {
    if (this.#taproot !== undefined && equalBytes(this.#taproot.script, script))
      return { lock: this.#taproot, path: [] };
    for (const publicKey of this.#encodings) {
      const lock = lockOfKey(publicKey, script);
      if (lock !== undefined) return { lock, path: [] };
    }
    for (const [publicKey, origin] of derivations) {
      const lock = this.isTaproot ? lockOfInternalKey(publicKey, script) : lockOfKey(publicKey, script);
      const path = lock && this.pathOf(publicKey, origin, isWanted);
      if (lock !== undefined && path !== undefined) return { lock, path };
    }
    return undefined;
  }

  /**
   * Returns the path from the signing key to `publicKey`, which may be x-only. Returns undefined if no path
   * that `origin` suggests leads to that key.
   */
  pathOf(publicKey: Uint8Array, origin: KeyOrigin, isWanted = (_: Path) => true): Path | undefined {
    for (const path of this.#pathsFor(origin)) {
      const whole = isWanted(path) ? this.#at(path) : undefined;
      const derived = whole !== undefined && publicKey.length === 32 ? xOnly(whole) : whole;
      if (derived !== undefined && equalBytes(derived, publicKey)) return path;
    }
    return undefined;
  }

  /**
   * Yields the paths below the signing key that `origin` could refer to.
   *
   * An imported key can be at any depth below its original seed, so every unhardened suffix of the path is a
   * candidate. Also, a wallet that knows only the extended key of a sub-account writes paths relative to that
   * sub-account, which is then identified by its fingerprint.
   */
  *#pathsFor({ fingerprint, path }: KeyOrigin): Generator<Path> {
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
