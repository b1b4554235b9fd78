/** Splits a scalar of secp256k1 into two of half its length (Gallant, Lambert and Vanstone 2001, §4). */
import { secp256k1 } from '@noble/curves/secp256k1.js';
import type { Endomorphism } from '../kernel/points.js';

/** (A1, −B1) and (A2, A1) are a short basis of the pairs (k_1, k_2) with k_1 + k_2·λ = 0 mod q. */
const A1 = 0x3086d221a7d46bcde86c90e49284eb15n;
const B1 = 0xe4437ed6010e88286f547fa90abfe4c3n;
const A2 = 0x114ca50f7a8e2f3f657c1108d9d44cfd8n;

/** Factors that replace a division of the secret scalar by q: multiply, then shift. */
const SHIFT = 384n;
const A1_OVER_Q = (A1 << SHIFT) / secp256k1.Point.Fn.ORDER;
const B1_OVER_Q = (B1 << SHIFT) / secp256k1.Point.Fn.ORDER;

export const SECP256K1_ENDOMORPHISM: Endomorphism = {
  beta: 0x7ae96a2b657c07106e64479eac3434e99cf0497512f58995c1396c28719501een,
  // k_1 lies between 0 and 1.3·2^128, and k_2 between −0.9·2^128 and 0.2·2^128. The offset is 2.06·2^128. So
  // no value is negative, and both results have as many of BigInt's words for every k.
  split(k, offset) {
    const c = (k * A1_OVER_Q) >> SHIFT;
    const d = (k * B1_OVER_Q) >> SHIFT;
    return [k + offset - c * A1 - d * A2, c * B1 + offset - d * A1];
  },
};
