/**
 * Ring-Pedersen parameters (N, s, t) and commitments s^a·t^b mod N (docs/security/protocol.md §2; CGGMP24,
 * §3.3).
 *
 * As with Paillier keys, a peer's parameters and the party's own have the same interface. The owner knows the
 * factors of N, so its commitments are faster.
 */
import { bigintToBytes, bitLength, bytesToBigint, concatBytes, type Random } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { arithmetic } from '../math/arithmetic.js';
import { jacobi, mod } from '../math/modular.js';
import { KAPPA_BITS } from '../math/params.js';
import { sampleBits } from '../math/sample.js';
import { sampleUnit } from '../math/units.js';
import { type PaillierKey, PrivateKey } from './keys.js';

export interface RingPedersen {
  /** The Paillier key of the same party, and its modulus N. */
  readonly key: PaillierKey;
  readonly N: bigint;
  readonly s: bigint;
  readonly t: bigint;
  /** s^a·t^b mod N, for any integers a and b. */
  commit(a: bigint, b: bigint): bigint;
}

/** Whether x may be s or t: 1 < x < N − 1 and Jacobi symbol 1, so that x is a unit and may be a square. */
const isParameter = (x: bigint, N: bigint): boolean => x > 1n && x < N - 1n && jacobi(x, N) === 1;

/** A peer's parameters. Their proofs have not been checked yet. */
export class RingPedersenPublic implements RingPedersen {
  readonly N: bigint;
  readonly #s: (exponent: bigint) => bigint;
  readonly #t: (exponent: bigint) => bigint;

  private constructor(
    readonly key: PaillierKey,
    readonly s: bigint,
    readonly t: bigint,
  ) {
    this.N = key.N;
    this.#s = arithmetic().fixedBase(s, key.N);
    this.#t = arithmetic().fixedBase(t, key.N);
  }

  /**
   * The parameters with the modulus of `key`, the same party's Paillier key. `undefined` when s or t is not a
   * unit, is 1 or N − 1, or has Jacobi symbol −1.
   */
  static parse(key: PaillierKey, s: bigint, t: bigint): RingPedersenPublic | undefined {
    return isParameter(s, key.N) && isParameter(t, key.N) ? new RingPedersenPublic(key, s, t) : undefined;
  }

  commit(a: bigint, b: bigint): bigint {
    return mod(this.#s(a) * this.#t(b), this.N);
  }
}

/** A peer's parameters whose proofs have been checked, or the party's own. */
export interface VerifiedRingPedersen extends RingPedersen {
  readonly verified: true;
}

/**
 * Marks `parameters` as verified. Before that, the caller must check their owner's Π^prm (s ∈ ⟨t⟩), and Π^mod
 * and Π^fac of the modulus, in the session in which they arrived, or load parameters that were stored after
 * these checks.
 */
export const verifiedRingPedersen = (parameters: RingPedersenPublic): VerifiedRingPedersen =>
  Object.assign(parameters, { verified: true } as const);

/** A party's own parameters, with the trapdoor κ. */
export class RingPedersenOwner implements VerifiedRingPedersen {
  readonly verified = true;
  readonly N: bigint;
  // κ is in a private field, which neither inspection nor JSON shows.
  readonly #kappa: bigint;
  readonly #s: (exponent: bigint) => bigint;
  readonly #t: (exponent: bigint) => bigint;

  private constructor(
    readonly key: PrivateKey,
    readonly s: bigint,
    readonly t: bigint,
    kappa: bigint,
  ) {
    this.N = key.N;
    this.#kappa = kappa;
    this.#s = key.powersOf(s);
    this.#t = key.powersOf(t);
  }

  /** New parameters: t = r² mod N for a random r ∈ Z*_N, and s = t^κ for a random short κ. */
  static generate(key: PrivateKey, random: Random): RingPedersenOwner {
    const r = sampleUnit(key.N, random);
    const t = mod(r * r, key.N);
    const kappa = sampleBits(KAPPA_BITS, random);
    return new RingPedersenOwner(key, key.pow(t, kappa), t, kappa);
  }

  /**
   * p₁ ‖ p₂ ‖ s ‖ t ‖ κ. Each prime is half as long as N, the others are as long as N. The caller must wipe
   * this secret.
   */
  toBytes(): Uint8Array {
    const length = Math.ceil(bitLength(this.key.p1) / 8);
    const parts = [
      ...[this.key.p1, this.key.p2].map((prime) => bigintToBytes(prime, length)),
      ...[this.s, this.t, this.kappa].map((value) => bigintToBytes(value, 2 * length)),
    ];
    const bytes = concatBytes(...parts);
    for (const part of parts) part.fill(0);
    return bytes;
  }

  /**
   * The parameters and their key from {@link toBytes}. The caller must still wipe `bytes`. Throws `BUG` when
   * a number is out of range. Does not check again that s and t are squares and s = t^κ.
   */
  static fromBytes(bytes: Uint8Array): RingPedersenOwner {
    const length = bytes.length / 8;
    const numberAt = (from: number, to: number) => bytesToBigint(bytes.subarray(from * length, to * length));
    const key = PrivateKey.fromPrimes(numberAt(0, 1), numberAt(1, 2));
    const s = numberAt(2, 4);
    const t = numberAt(4, 6);
    const kappa = numberAt(6, 8);
    const fits = [s, t].every((x) => x > 1n && x < key.N - 1n) && kappa < key.phi;
    invariant(fits, 'not ring-Pedersen parameters of this key');
    return new RingPedersenOwner(key, s, t, kappa);
  }

  /** s = t^κ mod N. */
  get kappa(): bigint {
    return this.#kappa;
  }

  /**
   * s^a·t^b, without κ. The single power t^(κa + b) would be faster. But a peer chooses a and b in its
   * proofs, and κ is short: the time would tell whether κa + b is negative, and so reveal κ bit by bit.
   */
  commit(a: bigint, b: bigint): bigint {
    return (this.#s(a) * this.#t(b)) % this.N;
  }
}
