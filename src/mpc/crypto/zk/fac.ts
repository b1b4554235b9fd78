/**
 * Π^fac — both factors of the prover's modulus N_P are larger than 2^ℓ.
 *
 * CGGMP24, "no small factor"; docs/security/protocol.md §3. N_P must also pass Π^mod, so that it has two
 * prime factors. This proof shows that each is at most about 2^{ℓ+ε}√N_P, hence neither is smaller than about
 * √N_P / 2^{ℓ+ε}. The prover must have checked Π^prm for the verifier's (N̂, s, t), because that keeps its
 * primes hidden. It needs to know nothing else of N̂.
 *
 * The first message has the σ of the paper's version of 2021. The response of CGGMP24 is v − e·σ (§13).
 */
import type { Random } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { challenge } from '../../../core/transcript.js';
import { isqrt } from '../math/modular.js';
import { publicPower } from '../math/public-power.js';
import { sampleSigned } from '../math/sample.js';
import type { PaillierKey } from '../paillier/keys.js';
import type { RingPedersen } from '../paillier/ring-pedersen.js';
import { contextFields, type ProofContext } from './context.js';
import { BOUND, inGroup, isResponse, isWithin, SLACK } from './ranges.js';
import type { FacProof } from './schemas.js';

export interface Statement {
  /** The prover's key, of modulus N_P. */
  readonly key: PaillierKey;
  /**
   * The verifier's parameters (N̂, s, t). The verifier passes its {@link RingPedersenOwner}, which is faster.
   */
  readonly pedersen: RingPedersen;
}

export interface Witness {
  readonly p1: bigint;
  readonly p2: bigint;
}

export type Proof = FacProof;
type FirstMessage = Pick<Proof, 'P' | 'Q' | 'A' | 'B' | 'T' | 'sigma'>;

/** Bounds of the random numbers: σ, and the masks of z1 and z2, of w1 and w2, and of v. */
const ranges = (NP: bigint, Nhat: bigint) => ({
  sigma: BOUND * NP * Nhat,
  z: BOUND * SLACK * isqrt(NP),
  w: BOUND * SLACK * Nhat,
  v: BOUND * SLACK * NP * Nhat,
});

function challengeOf(ctx: ProofContext, { key, pedersen }: Statement, first: FirstMessage): bigint {
  const { N, s, t } = pedersen;
  const { P, Q, A, B, T, sigma } = first;
  return challenge('proof fac', [...contextFields(ctx), key.N, N, s, t, P, Q, A, B, T, { signed: sigma }]);
}

/** Proves that the two factors p₁, p₂ of N_P are both about as long as √N_P. */
export function prove(ctx: ProofContext, statement: Statement, witness: Witness, random: Random): Proof {
  const { key, pedersen } = statement;
  const { p1, p2 } = witness;
  const range = ranges(key.N, pedersen.N);
  invariant(p1 * p2 === key.N, 'Π^fac: not the factors of the modulus');

  const alpha = sampleSigned(range.z, random);
  const beta = sampleSigned(range.z, random);
  const mu = sampleSigned(BOUND * pedersen.N, random);
  const nu = sampleSigned(BOUND * pedersen.N, random);
  const sigma = sampleSigned(range.sigma, random);
  const r = sampleSigned(range.v, random);
  const x = sampleSigned(range.w, random);
  const y = sampleSigned(range.w, random);

  const P = pedersen.commit(p1, mu);
  const Q = pedersen.commit(p2, nu);
  const A = pedersen.commit(alpha, x);
  const B = pedersen.commit(beta, y);
  const T = (pedersen.key.pow(Q, alpha) * pedersen.commit(0n, r)) % pedersen.N;
  const first = { P, Q, A, B, T, sigma };

  const e = challengeOf(ctx, statement, first);
  return {
    ...first,
    z1: alpha + e * p1,
    z2: beta + e * p2,
    w1: x + e * mu,
    w2: y + e * nu,
    v: r + e * (sigma - nu * p1),
  };
}

/** Whether `proof` shows that N_P has no factor of ℓ bits or less. */
export function verify(ctx: ProofContext, statement: Statement, proof: Proof): boolean {
  const { key, pedersen } = statement;
  const { P, Q, A, B, T, sigma, z1, z2, w1, w2, v } = proof;
  const range = ranges(key.N, pedersen.N);
  if (!isWithin(z1, range.z) || !isWithin(z2, range.z)) return false;
  if (!isResponse(w1, range.w) || !isResponse(w2, range.w) || !isResponse(v, range.v)) return false;
  if (!isWithin(sigma, range.sigma)) return false;
  if (!inGroup(pedersen.N, [P, Q, A, B, T])) return false;

  const e = challengeOf(ctx, statement, proof);
  const times = (a: bigint, b: bigint) => (a * b) % pedersen.N;
  return (
    pedersen.commit(z1, w1) === times(A, publicPower(P, e, pedersen.N)) &&
    pedersen.commit(z2, w2) === times(B, publicPower(Q, e, pedersen.N)) &&
    // Q^{z1} t^v = T·(s^{N_P} t^σ)^e, with all powers of s and t on the left side.
    times(pedersen.key.pow(Q, z1), pedersen.commit(-e * key.N, v - e * sigma)) === T
  );
}
