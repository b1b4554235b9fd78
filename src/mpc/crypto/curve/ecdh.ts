/** The Diffie–Hellman function on P-256 in either arithmetic, for the encryption of backups by HPKE. */
import { p256 } from '@noble/curves/nist.js';
import { hpkePrimitives } from '#platform';
import { arithmeticName } from '../../../core/arithmetic-choice.js';
import { bigintToBytes, bytesToBigint, Secret } from '../../../core/bytes.js';
import type { EcdhKey } from '../../../core/platform/platform.js';
import { groupOf, SCALAR_BYTES } from './curve.js';
import { ENCODINGS } from './encodings.js';
import type { Secrecy } from './group.js';

const { forUsers } = ENCODINGS['P-256'];

/** Uncompressed points. */
function publicKeysOf(scalars: readonly Uint8Array[]): Uint8Array[] {
  if (arithmeticName() === 'openssl' && hpkePrimitives.publicKeysOf)
    return hpkePrimitives.publicKeysOf(scalars, 'uncompressed');
  return groupOf('P-256').multiplesOf(p256.Point.BASE, scalars.map(bytesToBigint)).map(forUsers);
}

/** Key pairs that each serve one encryption. Together they share tables and divisions. */
export class EphemeralKeys implements Disposable {
  /** Uncompressed points. */
  readonly publicKeys: readonly Uint8Array[];
  readonly #scalars: readonly Secret[];
  readonly #secrecy: Secrecy;

  /** Each scalar has 32 bytes, and is in 1 … q − 1. They are disposed with this object. */
  constructor(scalars: readonly Secret[], secrecy: Secrecy = 'secret') {
    this.#secrecy = secrecy;
    this.#scalars = scalars;
    this.publicKeys = publicKeysOf(scalars.map(({ bytes }) => bytes));
  }

  /**
   * Calls `use` with the Diffie–Hellman value of each key with `point`, which is wiped afterwards. Throws if
   * `point` is not on the curve.
   */
  agreeWith<T>(point: Uint8Array, use: (dh: Secret, index: number) => T): T[] {
    const scalars = this.#scalars.map(({ bytes }) => bytes);
    const values = groupOf('P-256')
      .agreements(p256.Point.fromBytes(point), scalars, this.#secrecy)
      .map(Secret.own);
    try {
      return values.map(use);
    } finally {
      for (const value of values) value[Symbol.dispose]();
    }
  }

  [Symbol.dispose](): void {
    for (const scalar of this.#scalars) scalar[Symbol.dispose]();
  }
}

function withoutOpenSsl(scalar: Secret): EcdhKey {
  const k = scalar.toBigint();
  const publicKey = forUsers(groupOf('P-256').sums([{ ofBase: k }], 'secret')[0]!);
  return {
    getPublicKey: () => publicKey,
    computeSecret(point) {
      const [product] = groupOf('P-256').sums([{ multiples: [[p256.Point.fromBytes(point), k]] }], 'secret');
      return bigintToBytes(product!.x, SCALAR_BYTES);
    },
  };
}

/** The key pair of a long-lived scalar of 32 bytes, with 0 < scalar < q. Browsers have no OpenSSL. */
export const ecdhKey = (scalar: Secret): EcdhKey =>
  arithmeticName() === 'openssl' && hpkePrimitives.ecdhKey
    ? hpkePrimitives.ecdhKey(scalar.bytes)
    : withoutOpenSsl(scalar);
