/**
 * The message schemas of the proofs about Paillier keys and ciphertexts (docs/security/protocol.md §3). They
 * are separate from the files that create and verify the proofs, so that worker threads need not load zod.
 */
import { z } from 'zod';
import { integerField, listField, naturalField } from '../../../core/codec.js';
import {
  ELL,
  ELL_PRIME,
  EPSILON,
  FOURTH_ROOTS,
  KAPPA_MASK_BITS,
  PRODUCTS,
  REPETITIONS,
  ROOTS,
  type SecurityLevel,
} from '../math/params.js';

/** Π^aff. */
export const affProof = ({ modulusBits }: SecurityLevel) =>
  z.strictObject({
    /** C^α · encrypt(β; r) mod N̂². */
    A: naturalField(2 * modulusBits),
    /** s^α t^γ, each s^{x_l} t^{m_l}, s^β t^δ, each s^{y_l} t^{μ_l}, all mod N̂. */
    E: naturalField(modulusBits),
    S: listField(naturalField(modulusBits), PRODUCTS),
    F: naturalField(modulusBits),
    T: listField(naturalField(modulusBits), PRODUCTS),
    /** α + Σ e_l·x_l, β + Σ e_l·y_l, γ + Σ e_l·m_l, δ + Σ e_l·μ_l, r·Π ρ_l^{e_l} mod N̂. */
    z1: integerField(ELL + EPSILON + 1),
    z2: integerField(ELL_PRIME + EPSILON + 1),
    z3: integerField(ELL + EPSILON + modulusBits + 1),
    z4: integerField(ELL + EPSILON + modulusBits + 1),
    w: naturalField(modulusBits),
  });

export type AffProof = z.output<ReturnType<typeof affProof>>;

/** Π^enc. */
export const encProof = ({ modulusBits }: SecurityLevel) =>
  z.strictObject({
    /** s^k t^μ and s^α t^γ mod N̂. */
    S: naturalField(modulusBits),
    C: naturalField(modulusBits),
    /** encrypt(α; r) mod N². */
    A: naturalField(2 * modulusBits),
    /** α + e·k, r·ρ^e mod N, γ + e·μ. */
    z1: integerField(ELL + EPSILON + 1),
    z2: naturalField(modulusBits),
    z3: integerField(ELL + EPSILON + modulusBits + 1),
  });

export type EncProof = z.output<ReturnType<typeof encProof>>;

/** Π^fac. */
export const facProof = ({ modulusBits, primeBits }: SecurityLevel) =>
  z.strictObject({
    /** s^{p₁} t^μ, s^{p₂} t^ν, s^α t^x, s^β t^y, Q^α t^r, all mod N̂. */
    P: naturalField(modulusBits),
    Q: naturalField(modulusBits),
    A: naturalField(modulusBits),
    B: naturalField(modulusBits),
    T: naturalField(modulusBits),
    /** A public random number, which shifts the response v by e·σ. */
    sigma: integerField(ELL + 2 * modulusBits),
    /** α + e·p₁, β + e·p₂, x + e·μ, y + e·ν, r + e(σ − ν·p₁). */
    z1: integerField(ELL + EPSILON + primeBits),
    z2: integerField(ELL + EPSILON + primeBits),
    w1: integerField(ELL + EPSILON + modulusBits + 1),
    w2: integerField(ELL + EPSILON + modulusBits + 1),
    v: integerField(ELL + EPSILON + 2 * modulusBits + 1),
  });

export type FacProof = z.output<ReturnType<typeof facProof>>;

/** Π^mod. */
export const modProof = ({ modulusBits }: SecurityLevel) =>
  z.strictObject({
    /** An element of Z*_N with Jacobi symbol −1. */
    w: naturalField(modulusBits),
    /** 64 pairs of bits: (−1)^{a_i} w^{b_i} y_i is a square. */
    a: listField(z.literal([0, 1]), FOURTH_ROOTS),
    b: listField(z.literal([0, 1]), FOURTH_ROOTS),
    /** The fourth root of that square that is a square itself. */
    x: listField(naturalField(modulusBits), FOURTH_ROOTS),
    /** The N-th roots of the first eight y_i. */
    z: listField(naturalField(modulusBits), ROOTS),
  });

export type ModProof = z.output<ReturnType<typeof modProof>>;

/** Π^prm. */
export const prmProof = ({ modulusBits }: SecurityLevel) =>
  z.strictObject({
    /** A_i = t^{a_i}, 128 of them. */
    A: listField(naturalField(modulusBits), REPETITIONS),
    /** z_i = a_i + e_i·κ. */
    z: listField(naturalField(KAPPA_MASK_BITS + 1), REPETITIONS),
  });

export type PrmProof = z.output<ReturnType<typeof prmProof>>;
