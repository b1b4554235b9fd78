/**
 * Provers that forge proofs of false statements as well as possible. They know all factors and choose their
 * masks freely, so every equation that can hold does hold. Each forged proof therefore fails only the one
 * check that it is designed to test.
 */
import { generatePrimeSync } from 'node:crypto';
import { bitLength, bytesToBigint, randomBytes } from '#src/core/bytes.js';
import { challenge, hash, hashStream } from '#src/core/transcript.js';
import { modPow } from '#src/mpc/crypto/math/modpow.js';
import { jacobi, mod as reduce } from '#src/mpc/crypto/math/modular.js';
import { areUnits, gcd, modInverse } from '#src/mpc/crypto/math/units.js';
import { add, encrypt, scale } from '#src/mpc/crypto/paillier/cipher.js';
import type { PaillierKey, PrivateKey, VerifiedPublicKey } from '#src/mpc/crypto/paillier/keys.js';
import type { VerifiedRingPedersen } from '#src/mpc/crypto/paillier/ring-pedersen.js';
import type * as aff from '#src/mpc/crypto/zk/aff.js';
import { contextFields, type ProofContext } from '#src/mpc/crypto/zk/context.js';
import type * as enc from '#src/mpc/crypto/zk/enc.js';
import type * as fac from '#src/mpc/crypto/zk/fac.js';
import type * as mod from '#src/mpc/crypto/zk/mod.js';
import type * as prm from '#src/mpc/crypto/zk/prm.js';

/** Returns a Paillier key for an arbitrary modulus, without using its factors. */
export const keyWithoutFactors = (N: bigint): PaillierKey => ({
  N,
  NN: N * N,
  pow: (base, exponent) => modPow(base, exponent, N),
  powSquare: (base, exponent) => modPow(base, exponent, N * N),
  nthPower: (rho) => modPow(rho, N, N * N),
});

// Moduli

/** A factor p^power of a modulus. Requires p ≢ 1 mod 8. */
export class Factor {
  readonly p: bigint;
  readonly modulus: bigint;
  readonly #order: bigint;
  readonly #quarter: bigint;

  constructor(p: bigint, power = 1n) {
    this.p = p;
    this.modulus = p ** power;
    this.#order = p ** (power - 1n) * (p - 1n);
    let odd = this.#order;
    while (odd % 2n === 0n) odd /= 2n;
    this.#quarter = modInverse(4n, odd)!;
  }

  /**
   * Returns the fourth root of v, if v has one. In that case the order of v is odd. This map is a
   * homomorphism, so the caller can apply it to each factor of a product and multiply the results.
   */
  quarter(v: bigint): bigint {
    return modPow(v, this.#quarter, this.modulus);
  }

  /**
   * Returns the n-th root of v, if every number has exactly one n-th root. Otherwise few numbers have any, so
   * the forger gives up and returns 1.
   */
  nthRoot(v: bigint, n: bigint): bigint {
    const inverse = modInverse(n, this.#order);
    return inverse === undefined ? 1n : modPow(v, inverse, this.modulus);
  }
}

/** A prime of 2048 bits that satisfies all equations of Π^mod: ±1 and ±w are all classes of fourth powers. */
export const PRIME_5_MOD_8 = 2n ** 2047n + 5061n;

/** Returns a prime q ≡ `rem` mod `add` such that q · `others` has exactly 2048 bits. */
export function fillingPrime(others: bigint, add: bigint, rem: bigint): bigint {
  for (let spare = 0; ; spare = 1 - spare) {
    const q = generatePrimeSync(2048 - bitLength(others) + spare, { bigint: true, add, rem });
    if (bitLength(q * others) === 2048) return q;
  }
}

/**
 * Returns the factors of a modulus: the given small primes p ≡ 3 mod 4, and one large prime. Apart from the
 * number and size of its factors, the modulus has all the required properties.
 */
export function withSmallFactors(small: readonly bigint[]): readonly Factor[] {
  const product = small.reduce((sum, p) => sum * p, 1n);
  for (;;) {
    const q = fillingPrime(product, 4n, 3n);
    if (gcd(q - 1n, product) === 1n) return [...small, q].map((p) => new Factor(p));
  }
}

export const modulusOf = (factors: readonly Factor[]): bigint =>
  factors.reduce((product, { modulus }) => product * modulus, 1n);

interface ModChoice {
  /** The prover retries until the challenges satisfy this predicate. By default they must all be units. */
  readonly wanted?: (y: readonly bigint[]) => boolean;
  /** Whether the prover sends w + N instead of w. */
  readonly lifted?: boolean;
}

const BITS = [0, 1] as const;

/**
 * Forges Π^mod for the product of `factors`. Also returns how many of the 64 fourth roots and of the 8 N-th
 * roots are correct.
 */
export function forgeMod(
  ctx: ProofContext,
  factors: readonly Factor[],
  { wanted, lifted = false }: ModChoice = {},
): { readonly proof: mod.Proof; readonly fourthRoots: number; readonly nthRoots: number } {
  const N = modulusOf(factors);
  const parts = factors.map(({ modulus }) => (N / modulus) * modInverse(N / modulus, modulus)!);
  const combine = (residue: (factor: Factor) => bigint): bigint =>
    factors.reduce((sum, factor, i) => sum + residue(factor) * parts[i]!, 0n) % N;

  const { w, y } = chooseW(ctx, factors, wanted ?? ((y) => areUnits(y, N)), lifted ? N : 0n);
  const rootOf = (v: bigint) => combine((factor) => factor.quarter(v));
  const [rootOfMinusOne, rootOfW] = [rootOf(N - 1n), rootOf(w)];
  const rows = y.map((yi) => {
    const rootOfY = rootOf(yi);
    const choices = BITS.flatMap((a) => BITS.map((b) => ({ a, b })));
    const candidates = choices.map(({ a, b }) => {
      const x = (rootOfMinusOne ** BigInt(a) * rootOfW ** BigInt(b) * rootOfY) % N;
      return { a, b, x, holds: fourthPower(x, N) === reduce((-1n) ** BigInt(a) * w ** BigInt(b) * yi, N) };
    });
    return candidates.find(({ holds }) => holds) ?? candidates[0]!;
  });
  const z = y.slice(0, 8).map((yi) => combine((factor) => factor.nthRoot(yi, N)));
  return {
    proof: { w, a: rows.map(({ a }) => a), b: rows.map(({ b }) => b), x: rows.map(({ x }) => x), z },
    fourthRoots: rows.filter(({ holds }) => holds).length,
    nthRoots: z.filter((zi, i) => modPow(zi, N, N) === y[i]).length,
  };
}

const fourthPower = (x: bigint, N: bigint): bigint => ((x * x) % N) ** 2n % N;

/**
 * Chooses w as a non-residue modulo the last factor only, which is the forger's best choice. Tries values
 * until the challenges y_i for w + `lift` satisfy `wanted`.
 */
function chooseW(
  ctx: ProofContext,
  factors: readonly Factor[],
  wanted: (y: readonly bigint[]) => boolean,
  lift: bigint,
) {
  const N = modulusOf(factors);
  const last = factors.at(-1)!;
  let nonResidue = 2n;
  while (jacobi(nonResidue, last.p) !== -1) nonResidue += 1n;
  const rest = N / last.modulus;
  // w is 1 modulo the other factors.
  let w = reduce(1n + (nonResidue - 1n) * rest * modInverse(rest, last.modulus)!, N);
  // Multiply by 4 until the hash gives the wanted challenges. 4 is a square modulo every factor, so w stays a
  // non-residue modulo the last factor only.
  for (; ; w = (4n * w) % N) {
    const width = bitLength(N) / 8 + 16;
    const stream = hashStream('proof mod', [...contextFields(ctx), N, w + lift], 64 * width);
    const part = (i: number) => bytesToBigint(stream.subarray(i * width, (i + 1) * width));
    const y = Array.from({ length: 64 }, (_, i) => part(i) % N);
    if (wanted(y)) return { w: w + lift, y };
  }
}

/**
 * The factors and masks that a forger of Π^fac may choose. The forger adds N̂ to the element that `lifted`
 * names.
 */
interface FacChoice {
  readonly p1: bigint;
  readonly p2: bigint;
  readonly alpha?: bigint;
  readonly beta?: bigint;
  readonly mu?: bigint;
  readonly nu?: bigint;
  readonly sigma?: bigint;
  readonly r?: bigint;
  readonly x?: bigint;
  readonly y?: bigint;
  readonly lifted?: string;
}

/**
 * Forges Π^fac for N, with arbitrary claimed factors p1 and p2. If p1·p2 is not N, only the last equation
 * fails.
 */
export function forgeFac(
  ctx: ProofContext,
  N: bigint,
  pedersen: Pick<VerifiedRingPedersen, 'N' | 's' | 't' | 'commit'>,
  choice: FacChoice,
): fac.Proof {
  const { p1, p2, alpha = 0n, beta = 0n, mu = 0n, nu = 0n, sigma = 0n, r = 0n, x = 0n, y = 0n } = choice;
  const lift = (name: string) => (name === choice.lifted ? pedersen.N : 0n);
  const P = pedersen.commit(p1, mu) + lift('P');
  const Q = pedersen.commit(p2, nu) + lift('Q');
  const A = pedersen.commit(alpha, x) + lift('A');
  const B = pedersen.commit(beta, y) + lift('B');
  const T = pedersen.commit(p2 * alpha, nu * alpha + r) + lift('T');
  const fields = [N, pedersen.N, pedersen.s, pedersen.t, P, Q, A, B, T, { signed: sigma }];
  const e = challenge('proof fac', [...contextFields(ctx), ...fields]);
  const [z1, z2] = [alpha + e * p1, beta + e * p2];
  const [w1, w2] = [x + e * mu, y + e * nu];
  return { P, Q, A, B, T, sigma, z1, z2, w1, w2, v: r + e * (sigma - nu * p1) };
}

// Ring-Pedersen parameters

interface PrmClaim {
  readonly key: PaillierKey;
  readonly t: bigint;
  readonly kappa: bigint;
  /**
   * If this is −1, the prover claims s = −t^κ, which is not a power of t. It must then guess every challenge
   * bit.
   */
  readonly sign?: 1n | -1n;
}

interface PrmChoice {
  readonly length?: number;
  /** Whether the prover adds N to the first element. */
  readonly lifted?: boolean;
}

/**
 * Forges Π^prm for s = ±t^κ. Also reports how many challenge bits were guessed correctly, and how many rows
 * hold. The masks are short, because a cheater has nothing to hide.
 */
export function forgePrm(
  ctx: ProofContext,
  { key, t, kappa, sign = 1n }: PrmClaim,
  { length = 128, lifted = false }: PrmChoice = {},
) {
  const { N } = key;
  const s = reduce(sign * key.pow(t, kappa), N);
  // A_i includes the factor sign^guess. So if the sign is −1, row i holds only if the guess equals the
  // challenge bit.
  const guesses = Array.from(randomBytes(length), (byte) => byte & 1);
  const a = guesses.map(() => bytesToBigint(randomBytes(8)));
  const A = a.map((ai, i) => reduce(sign ** BigInt(guesses[i]!) * key.pow(t, ai), N));
  if (lifted) A[0]! += N;
  const e = challenge('proof prm', [...contextFields(ctx), N, s, t, A]);
  const bits = guesses.map((_, i) => Number((e >> BigInt(i)) & 1n));
  const z = a.map((ai, i) => ai + BigInt(bits[i]!) * kappa);
  const proof: prm.Proof = { A, z };
  return {
    s,
    proof,
    rows: () => z.filter((zi, i) => key.pow(t, zi) === (A[i]! * s ** BigInt(bits[i]!)) % N).length,
    right: bits.filter((bit, i) => bit === guesses[i]).length,
  };
}

// Ranges

interface EncChoice {
  readonly k?: bigint;
  /** The plaintext of K, if it is not the k of the proof. */
  readonly encrypted?: bigint;
  /** The value in S, if it is not the k of the proof. */
  readonly committed?: bigint;
  readonly mu?: bigint;
  readonly alpha?: bigint;
  readonly gamma?: bigint;
  readonly r?: bigint;
  /** The name of the element to which the prover adds its modulus. */
  readonly lifted?: string;
}

/** Forges Π^enc for K = encrypt(k; 1), with an arbitrary k. */
export function forgeEnc(
  ctx: ProofContext,
  { key, pedersen }: { readonly key: PrivateKey; readonly pedersen: VerifiedRingPedersen },
  choice: EncChoice,
): [enc.Statement, enc.Proof] {
  const { k = 0n, mu = 0n, alpha = 0n, gamma = 0n, r = 1n, lifted = '' } = choice;
  const { encrypted = k, committed = k } = choice;
  const lift = (name: string, modulus: bigint) => (name === lifted ? modulus : 0n);
  const K = encrypt(key, encrypted, 1n) + lift('K', key.NN);
  const S = pedersen.commit(committed, mu) + lift('S', pedersen.N);
  const C = pedersen.commit(alpha, gamma) + lift('C', pedersen.N);
  const A = encrypt(key, alpha, r) + lift('A', key.NN);
  const fields = [key.N, pedersen.N, pedersen.s, pedersen.t, K, S, C, A];
  const e = challenge('proof enc', [...contextFields(ctx), ...fields]);
  return [
    { key, pedersen, K },
    { S, C, A, z1: alpha + e * k, z2: r, z3: gamma + e * mu },
  ];
}

/** What a forger of Π^aff may choose for one D_l. */
interface ProductChoice {
  readonly x?: bigint;
  readonly y?: bigint;
  /** The values in D_l, if they are not the x and y of the proof. */
  readonly encrypted?: { readonly x: bigint; readonly y: bigint };
  /** The values in S_l and T_l, if they are not the x and y of the proof. */
  readonly committed?: { readonly x: bigint; readonly y: bigint };
  readonly m?: bigint;
  readonly mu?: bigint;
  /** The name of the element to which the prover adds its modulus. */
  readonly lifted?: string;
}

/** The choices for D_0, and the masks. */
interface AffChoice extends ProductChoice {
  /** The choices for D_1. */
  readonly second?: ProductChoice;
  readonly alpha?: bigint;
  readonly beta?: bigint;
  readonly gamma?: bigint;
  readonly delta?: bigint;
  readonly r?: bigint;
}

/** Forges Π^aff for D_l = C^{x_l}·encrypt(y_l; 1), with arbitrary x_l and y_l. */
export function forgeAff(
  ctx: ProofContext,
  statement: {
    readonly key: VerifiedPublicKey;
    readonly pedersen: VerifiedRingPedersen;
    readonly C: bigint;
  },
  choice: AffChoice,
): [aff.Statement, aff.Proof] {
  const { key, pedersen, C } = statement;
  const { alpha = 0n, beta = 0n, gamma = 0n, delta = 0n, r = 1n, second = {} } = choice;
  const lift = (name: string, modulus: bigint, { lifted }: ProductChoice = choice) =>
    name === lifted ? modulus : 0n;
  const products = [choice, second].map((product) => {
    const { x = 0n, y = 0n, m = 0n, mu = 0n, encrypted = { x, y }, committed = { x, y } } = product;
    return {
      ...{ x, y, m, mu },
      D: add(key, scale(key, C, encrypted.x), encrypt(key, encrypted.y, 1n)) + lift('D', key.NN, product),
      S: pedersen.commit(committed.x, m) + lift('S', key.N, product),
      T: pedersen.commit(committed.y, mu) + lift('T', key.N, product),
    };
  });
  const both = (name: keyof (typeof products)[number]): bigint[] => products.map((product) => product[name]);
  const [D, S, T] = [both('D'), both('S'), both('T')];
  const A = add(key, scale(key, C, alpha), encrypt(key, beta, r)) + lift('A', key.NN);
  const E = pedersen.commit(alpha, gamma) + lift('E', key.N);
  const F = pedersen.commit(beta, delta) + lift('F', key.N);
  const fields = [key.N, pedersen.N, pedersen.s, pedersen.t, C, D, A, E, S, F, T];
  const e = bytesToBigint(hash('proof aff', [...contextFields(ctx), ...fields]));
  const response = (mask: bigint, [first, last]: bigint[]): bigint =>
    mask + (e >> 128n) * first! + BigInt.asUintN(128, e) * last!;
  const [z1, z2] = [response(alpha, both('x')), response(beta, both('y'))];
  const [z3, z4] = [response(gamma, both('m')), response(delta, both('mu'))];
  return [
    { key, pedersen, C, D },
    { A, E, S, F, T, z1, z2, z3, z4, w: r },
  ];
}
