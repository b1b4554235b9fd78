/**
 * Π^prm — s ∈ ⟨t⟩ mod N, so that commitments under the ring-Pedersen parameters (N, s, t) hide their content.
 *
 * CGGMP24, "ring-Pedersen parameters"; docs/security/protocol.md §3. Nothing must be verified about N before.
 * The parser has checked that s and t are units other than ±1 with Jacobi symbol 1. Each repetition has a
 * challenge of one bit: with a longer one, s could differ from a power of t by an element of small order.
 */
import type { Random } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { challenge } from '../../../core/transcript.js';
import { KAPPA_BITS, KAPPA_MASK_BITS, REPETITIONS } from '../math/params.js';
import { publicPowers } from '../math/public-power.js';
import { sampleBits } from '../math/sample.js';
import type { RingPedersen } from '../paillier/ring-pedersen.js';
import { contextFields, type ProofContext } from './context.js';
import { inGroup } from './ranges.js';
import type { PrmProof } from './schemas.js';

export interface Statement {
  /** The prover's parameters: its own to prove, the parsed ones to verify. */
  readonly pedersen: RingPedersen;
}

export interface Witness {
  /** s = t^κ mod N. The masks hide only a κ of at most `KAPPA_BITS` bits. */
  readonly kappa: bigint;
}

export type Proof = PrmProof;

/** The challenge bits e_1 … e_128 of the repetitions. */
function challengeBits(
  ctx: ProofContext,
  { N, s, t }: RingPedersen,
  A: readonly bigint[],
): readonly boolean[] {
  const e = challenge('proof prm', [...contextFields(ctx), N, s, t, A]);
  return Array.from({ length: REPETITIONS }, (_, i) => ((e >> BigInt(i)) & 1n) === 1n);
}

/** Proves that s = t^κ mod N. */
export function prove(ctx: ProofContext, statement: Statement, witness: Witness, random: Random): Proof {
  const { pedersen } = statement;
  const { kappa } = witness;
  invariant(kappa >> BigInt(KAPPA_BITS) === 0n, 'Π^prm: κ is too long');
  const a = Array.from({ length: REPETITIONS }, () => sampleBits(KAPPA_MASK_BITS, random));
  const A = a.map((ai) => pedersen.commit(0n, ai));
  const e = challengeBits(ctx, pedersen, A);
  return { A, z: a.map((ai, i) => (e[i] ? ai + kappa : ai)) };
}

/** Whether `proof` shows that s is a power of t modulo N. */
export function verify(ctx: ProofContext, statement: Statement, proof: Proof): boolean {
  const { pedersen } = statement;
  const { N, s, t } = pedersen;
  const { A, z } = proof;
  if (A.length !== REPETITIONS || z.length !== REPETITIONS) return false;
  if (!z.every((zi) => 0n <= zi && zi < 2n << BigInt(KAPPA_MASK_BITS)) || !inGroup(N, A)) return false;

  const e = challengeBits(ctx, pedersen, A);
  const powers = publicPowers(t, z, N);
  return e.every((ei, i) => powers[i] === (ei ? (A[i]! * s) % N : A[i]!));
}
