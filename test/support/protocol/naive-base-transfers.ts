/**
 * A naive second implementation of the base transfers and of the keys of their reversal
 * (docs/security/protocol.md §7). It takes its curves and its hash from noble, one value at a time.
 */
import { p256, p256_hasher } from '@noble/curves/nist.js';
import { secp256k1, secp256k1_hasher } from '@noble/curves/secp256k1.js';
import { bytesToNumberBE, numberToVarBytesBE } from '@noble/curves/utils.js';
import { shake256 } from '@noble/hashes/sha3.js';
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import type { OtContext } from '#src/mpc/protocol/multiplication/ot-base.js';

type NoblePoint = typeof p256.Point.BASE;

/** The two points p_{i,0} and p_{i,1} of a transfer. */
export type PointPair = readonly [Uint8Array, Uint8Array];

/** encode_string of NIST SP 800-185. */
function encodeString(field: Uint8Array | string): Uint8Array {
  const bytes = typeof field === 'string' ? utf8ToBytes(field) : field;
  const bits = numberToVarBytesBE(8 * bytes.length);
  return concatBytes(Uint8Array.of(bits.length), bits, bytes);
}

export class NaiveBaseTransfers {
  readonly #context: OtContext;
  readonly #Point: typeof p256.Point;
  readonly #hasher: typeof p256_hasher;

  constructor(context: OtContext) {
    this.#context = context;
    this.#Point = (context.curve === 'P-256' ? p256 : secp256k1).Point;
    this.#hasher = context.curve === 'P-256' ? p256_hasher : secp256k1_hasher;
  }

  /** k·G. */
  publicKey(k: bigint): Uint8Array {
    return this.#Point.BASE.multiplyUnsafe(k).toBytes();
  }

  /** The points of transfer i with B_{i,x} = b·G and p_{i,1−x} = `other`. */
  program(i: number, x: number, b: bigint, other: Uint8Array): PointPair {
    const mask = this.#mask(i, x, other);
    const chosen = this.#Point.BASE.multiplyUnsafe(b).subtract(mask).toBytes();
    return x === 0 ? [chosen, other] : [other, chosen];
  }

  /** T. */
  transcript(points: Uint8Array, A: Uint8Array): Uint8Array {
    return this.#hash('ot base transcript', [points, A], 32);
  }

  /** k_{i,x}, as R computes it. */
  key(T: Uint8Array, i: number, x: number, p: PointPair, a: bigint): Uint8Array {
    const B = this.#Point.fromBytes(p[x]!).add(this.#mask(i, x, p[1 - x]!));
    return this.#hash('base ot', [T, Uint8Array.of(i, x, ...B.multiplyUnsafe(a).toBytes())], 16);
  }

  /** k'_{j,x} of the second direction. */
  reversedKey(m: Uint8Array, j: number, x: number, row: Uint8Array): Uint8Array {
    return this.#hash('reversed ot', [m, Uint8Array.of(j, x, ...row)], 16);
  }

  /** Hc(i, x, p): hash_to_curve of RFC 9380, with H as expand_message. */
  #mask(i: number, x: number, p: Uint8Array): NoblePoint {
    const uniform = this.#hash('base ot point', [Uint8Array.of(i, x, ...p)], 96);
    return this.#map(uniform.subarray(0, 48)).add(this.#map(uniform.subarray(48)));
  }

  #map(bytes: Uint8Array): NoblePoint {
    const u = bytesToNumberBE(bytes) % this.#Point.Fp.ORDER;
    // noble's types expect the element of an extension field here, but a prime field takes the number.
    const { x, y } = this.#hasher.mapToCurve(u as unknown as bigint[]);
    return this.#Point.fromAffine({ x, y });
  }

  /** H(tag; sid, step, curve, R, S, fields). */
  #hash(tag: string, fields: readonly Uint8Array[], length: number): Uint8Array {
    const { sid, step, curve, receiver, sender } = this.#context;
    const strings = [`ecdsa-mpc/v1/${tag}`, sid, step, curve, receiver, sender, ...fields].map(encodeString);
    const bits = numberToVarBytesBE(8 * length);
    return shake256(concatBytes(...strings, bits, Uint8Array.of(bits.length)), { dkLen: length });
  }
}
