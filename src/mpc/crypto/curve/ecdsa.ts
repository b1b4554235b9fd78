/**
 * The parts of ECDSA (FIPS 186-5 §6) outside the threshold protocol: signatures in the forms that
 * applications expect.
 *
 * (r, s) and (r, q − s) are both valid under the same key. Only the signature with the smaller s is ever
 * produced, because many verifiers refuse the other.
 */
import { DER } from '@noble/curves/abstract/weierstrass.js';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bigintToBytes, concatBytes, fromHex } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { type Curve, type Point, SCALAR_BYTES } from './curve.js';

/** An ECDSA signature with the smaller of its two possible s. */
export class Signature {
  /**
   * `recovery` identifies the nonce point R: bit 0 says whether its y is odd, bit 1 whether its x ≥ q (SEC 1
   * §4.1.6).
   */
  constructor(
    readonly r: bigint,
    readonly s: bigint,
    readonly recovery: number,
  ) {}

  /** The signature with nonce point `R` and either of the two s, in (0, q). */
  static of(curve: Curve, R: Point, s: bigint): Signature {
    const r = curve.mod(R.x);
    invariant(r > 0n && s > 0n, 'r and s of a signature are positive');
    const parity = Number(R.y & 1n);
    const isLow = s <= curve.q / 2n;
    const recovery = (isLow ? parity : 1 - parity) + (R.x >= curve.q ? 2 : 0);
    return new Signature(r, isLow ? s : curve.q - s, recovery);
  }

  /** The usual form of the scheme: here DER. */
  get bytes(): Uint8Array {
    return this.der;
  }

  /** DER of Ecdsa-Sig-Value (RFC 3279 §2.2.3). */
  get der(): Uint8Array {
    return fromHex(DER.hexFromSig(this))!;
  }

  /** r ‖ s, 64 bytes, the form of JWS, SSH and wallets. */
  get compact(): Uint8Array {
    return concatBytes(bigintToBytes(this.r, SCALAR_BYTES), bigintToBytes(this.s, SCALAR_BYTES));
  }

  /** r ‖ s ‖ v with v = 27 + recovery, 65 bytes, the form of `eth_sign`. */
  get ethereum(): Uint8Array {
    return concatBytes(this.compact, Uint8Array.of(27 + this.recovery));
  }
}

/** The verifiers of the library. They are in a table because the simulation replaces the curves. */
export const VERIFIERS: Record<'p256' | 'secp256k1', Pick<typeof p256, 'verify'>> = { p256, secp256k1 };

/** Whether `bytes` is a signature of `digest` (32 bytes) under `X`, also with the larger s. */
export const isSignature = (
  { name }: Curve,
  X: Point,
  digest: Uint8Array,
  bytes: Uint8Array,
  format: 'der' | 'compact' = 'der',
): boolean =>
  VERIFIERS[name === 'P-256' ? 'p256' : 'secp256k1'].verify(bytes, digest, X.toBytes(), {
    prehash: false,
    lowS: false,
    format,
  });
