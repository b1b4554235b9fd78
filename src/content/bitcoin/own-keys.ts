/** Finds out which keys of a PSBT are derived from the signing key. Each is derived here: no PSBT is believed. */
import { equalBytes } from '../../core/bytes.js';
import { MAX_PATH_LENGTH, type Path } from '../../crypto/curve/derivation.js';
import { refusal, type SigningKey } from '../kind.js';
import {
  type Derivations,
  encodingsOf,
  fingerprintOf,
  HARDENED,
  type Lock,
  lockOfKey,
  type Origin,
} from './scripts.js';
import { lockOfInternalKey, taprootLock, xOnly } from './taproot.js';

const stepText = (step: number): string => (step < HARDENED ? `${step}` : `${step - HARDENED}h`);

/** The end of a path that a PSBT names, for errors. */
const pathText = (path: Path): string => ['m', ...path.slice(-12).map(stepText)].join('/');

/** The refusal of an input of another key. `named` is the entry of the PSBT for the key of the coin; without one, `hint` applies. */
export const notOfKey = (which: string, named: Derivations[number] | undefined, hint: string): Error =>
  named === undefined
    ? refusal(`${which} does not spend from this key`, hint)
    : refusal(
        `${which} does not spend from this key: no end of its path ${pathText(named[1].path)} leads to its key`,
        'sign with the key that the wallet watches; give the wallet the descriptor that `keys` prints, with its origin',
      );

/** The most steps of derivation for one PSBT. A step takes up to a millisecond. */
const MAX_STEPS = 12_000;
/** How many children of the key are known by their fingerprints. */
export const SUB_ACCOUNTS = 100;

/** A script that the key, or one derived from it, can spend alone. */
export interface OwnScript {
  readonly lock: Lock;
  readonly path: Path;
}

/** The signing key and its derived keys, while one PSBT is read. */
export class OwnKeys {
  /** A key on BIP-340 holds coins of Taproot and no others. A key on secp256k1 holds none of Taproot. */
  readonly isTaproot: boolean;
  readonly #key: SigningKey;
  readonly #encodings: readonly Uint8Array[];
  readonly #taproot: Lock | undefined;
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

  /** The path below the signing key at which `publicKey` stands, if `origin` leads to it. The key may be x-only. */
  pathOf(publicKey: Uint8Array, origin: Origin, isWanted = (_: Path) => true): Path | undefined {
    for (const path of this.#pathsFor(origin)) {
      const whole = isWanted(path) ? this.#at(path) : undefined;
      const derived = whole !== undefined && publicKey.length === 32 ? xOnly(whole) : whole;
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
