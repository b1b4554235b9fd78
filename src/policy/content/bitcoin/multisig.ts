/**
 * Determines whether an output script belongs to a multisig wallet that the configuration lists.
 *
 * The partially signed transaction (PSBT) is not trusted for this. It only suggests which address index to
 * try. This file derives the script for that index from the wallet's configured descriptor, and compares the
 * result with the output script.
 */
import { equalBytes } from '../../../core/bytes.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { deriveKey, type ExtendedKey, type Path } from '../../../mpc/crypto/curve/derivation.js';
import type { Wallet } from '../catalog.js';
import { type MultisigDescriptor, parseDescriptor } from './descriptor.js';
import type { OwnKeys } from './own-keys.js';
import {
  type Derivations,
  HARDENED,
  type KeyOrigin,
  type LockingScript,
  locksOfScript,
  multisigScript,
} from './scripts.js';

export interface MultisigAddress {
  readonly lock: LockingScript;
  readonly index: number;
  /**
   * The cosigners of this address that ecdsa-mpc can sign for. Each is either the signing key of the request,
   * or a key derived from it.
   */
  readonly own: readonly { readonly publicKey: Uint8Array; readonly path: Path }[];
}

interface DerivedCosigner {
  readonly publicKey: Uint8Array;
  readonly origin: KeyOrigin;
}

/** A multisig wallet from the configuration. An instance caches derived keys while one PSBT is decoded. */
export class MultisigWallet {
  readonly name: string | undefined;
  readonly descriptor: MultisigDescriptor;
  readonly #keys: OwnKeys;
  /**
   * The cosigners' parent keys, cached for each branch of the wallet: 0 for receiving addresses, and 1 for
   * change addresses. A cosigner's key for the address with index 5 is child 5 of its parent key.
   */
  readonly #parents: (readonly ExtendedKey[] | undefined)[] = [];

  constructor({ name, descriptor }: Wallet, keys: OwnKeys) {
    this.name = name;
    this.descriptor = parseDescriptor(descriptor);
    this.#keys = keys;
  }

  /**
   * Returns the address of this wallet that has `script`, or undefined if none is found. `derivations` are
   * the derivation paths that the PSBT gives for the script. The last step of each path is taken as an
   * address index, and only those indexes are tried.
   */
  find(script: Uint8Array, derivations: Derivations): MultisigAddress | undefined {
    const { threshold, cosigners, isSorted, isWrapped } = this.descriptor;
    const named = derivations
      .map(([, { path }]) => path.at(-1) ?? HARDENED)
      .filter((last) => last < HARDENED);
    for (const index of new Set(cosigners.some(({ isRanged }) => isRanged) ? named : [0]))
      for (const branch of [0, 1] as const) {
        const signers = this.#signersAt(branch, index);
        const publicKeys = signers.map(({ publicKey }) => publicKey);
        if (isSorted) publicKeys.sort(Buffer.compare);
        const lock = locksOfScript(multisigScript(threshold, publicKeys))[isWrapped ? 1 : 0];
        if (equalBytes(lock.script, script))
          return { lock, index, own: signers.flatMap((signer) => this.#asOwn(signer, derivations)) };
      }
    return undefined;
  }

  #signersAt(branch: 0 | 1, index: number): readonly DerivedCosigner[] {
    const { cosigners } = this.descriptor;
    const parents =
      this.#parents[branch] ??
      cosigners.map(({ publicKey, chainCode, branches }) =>
        this.#derive({ publicKey: curveByName('secp256k1').point(publicKey)!, chainCode }, branches[branch]),
      );
    this.#parents[branch] = parents;
    return cosigners.map(({ origin, branches, isRanged }, at) => {
      const last = isRanged ? [index] : [];
      return {
        publicKey: this.#derive(parents[at]!, last).publicKey.toBytes(),
        origin: { fingerprint: origin.fingerprint, path: [...origin.path, ...branches[branch], ...last] },
      };
    });
  }

  #derive(parent: ExtendedKey, path: Path): ExtendedKey {
    this.#keys.count(path.length);
    return deriveKey(parent, path);
  }

  /**
   * Returns the cosigner's key and its derivation path, if that key is the request's signing key or is
   * derived from it. Otherwise returns an empty list. The path in the descriptor (`origin`) is tried first,
   * and then the path in the PSBT (`named`).
   */
  #asOwn({ publicKey, origin }: DerivedCosigner, derivations: Derivations): MultisigAddress['own'] {
    const named = derivations.find(([other]) => equalBytes(other, publicKey))?.[1];
    const path = this.#keys.pathOf(publicKey, origin) ?? (named && this.#keys.pathOf(publicKey, named));
    return path === undefined ? [] : [{ publicKey, path }];
  }
}
