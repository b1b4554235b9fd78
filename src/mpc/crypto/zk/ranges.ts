/**
 * Ranges and group membership, which every proof checks first (docs/security/protocol.md §3).
 *
 * A mask from ±2^ε·B hides a secret part of at most 2^128·B in a response: the statistical distance is 2^(128
 * − ε) = 2^−102. The response of an honest prover leaves the mask's range with at most that probability.
 */

import { ELL, ELL_PRIME, EPSILON } from '../math/params.js';
import { areUnits } from '../math/units.js';

/** 2^ℓ: bound of the inputs of a multiplication. */
export const BOUND = 1n << BigInt(ELL);
/** 2^{ℓ'}: bound of the additive mask of Π^aff. */
export const BOUND_PRIME = 1n << BigInt(ELL_PRIME);
/** 2^ε: how many times larger a mask is than what it hides. */
export const SLACK = 1n << BigInt(EPSILON);

/** |x| ≤ bound. */
export const isWithin = (x: bigint, bound: bigint): boolean => -bound <= x && x <= bound;

/** Whether the response `z` is at most twice as large as the bound `mask` of its mask. */
export const isResponse = (z: bigint, mask: bigint): boolean => isWithin(z, 2n * mask);

/** Whether all `units` are in Z*_N and all `ciphertexts` in Z*_{N²}. Needs only one gcd. */
export const inGroup = (N: bigint, units: readonly bigint[], ciphertexts: readonly bigint[] = []): boolean =>
  ciphertexts.every((c) => 0n < c && c < N * N) && areUnits([...units, ...ciphertexts.map((c) => c % N)], N);
