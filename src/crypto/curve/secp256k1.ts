/**
 * secp256k1: its parameters, and multiplication of its points. OpenSSL has no fast arithmetic for this curve, so BigInt
 * does it here: multiples of any point by secrets in a third of noble's time; multiples of the base point G by secrets in
 * two thirds of OpenSSL's time, and by public scalars in one third. (Node.js also checks its own key in each
 * Diffie–Hellman call, by two more multiplications. So OpenSSL would take nearly as long as noble for other points.)
 *
 * A multiplication by a secret splits the scalar into two random halves and each half into windows of a few bits. For
 * every window it doubles a fixed number of times, reads the whole table, and adds one entry, whatever the scalar is.
 *
 * - Halves: λ·P is P with its x-coordinate times β (Gallant–Lambert–Vanstone 2001). So k·P = k_1·P + k_2·λP for every pair
 *   with k_1 + k_2·λ = k mod q. The shortest pairs have half the length of k; random ones of a few more bits hide k.
 * - Reductions: sums of products are reduced only once. And p is 2^256 minus a small number, so reducing is a
 *   multiplication by that number.
 * - Formulas: those of Renes, Costello and Batina (ePrint 2015/1060, algorithms 7 and 9). They hold for all points,
 *   including the identity and equal or opposite points.
 */
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bytesToBigint, type Random, randomBytes } from '../../core/bytes.js';
import { mod } from '../math/modular.js';
import type { CurveParameters, NoblePoint } from './parameters.js';

const { p, n: q } = secp256k1.Point.CURVE();
/** p = 2^256 − FOLD. */
const FOLD = (1n << 256n) - p;
const MASK = (1n << 256n) - 1n;
/** 3·b. */
const B3 = 21n;

/** The point (X/Z, Y/Z). Coordinates are numbers modulo p, not always fully reduced. */
interface Projective {
  readonly X: bigint;
  readonly Y: bigint;
  readonly Z: bigint;
}

const IDENTITY: Projective = { X: 0n, Y: 1n, Z: 0n };

/** Reduces a number of up to 600 bits and either sign modulo p, to 256 bits or slightly more. */
function fold(value: bigint): bigint {
  const once = (value >> 256n) * FOLD + (value & MASK);
  return (once >> 256n) * FOLD + (once & MASK);
}

/** Algorithm 7. */
function add(P: Projective, Q: Projective): Projective {
  const xx = fold(P.X * Q.X);
  const yy = fold(P.Y * Q.Y);
  const zz = fold(P.Z * Q.Z);
  const xy = fold((P.X + P.Y) * (Q.X + Q.Y) - xx - yy);
  const yz = fold((P.Y + P.Z) * (Q.Y + Q.Z) - yy - zz);
  const xz = B3 * fold((P.X + P.Z) * (Q.X + Q.Z) - xx - zz);
  const xx3 = 3n * xx;
  const sum = yy + B3 * zz;
  const difference = yy - B3 * zz;
  return {
    X: fold(xy * difference - yz * xz),
    Y: fold(difference * sum + xz * xx3),
    Z: fold(sum * yz + xx3 * xy),
  };
}

/** Algorithm 9. */
function double({ X, Y, Z }: Projective): Projective {
  const yy = fold(Y * Y);
  const zz = B3 * fold(Z * Z);
  const yy8 = 8n * yy;
  const difference = yy - 3n * zz;
  return {
    X: fold(2n * difference * fold(X * Y)),
    Y: fold(difference * (yy + zz) + zz * yy8),
    Z: fold(fold(Y * Z) * yy8),
  };
}

/** λ·(x, y) = (β·x, y), where λ and β are cube roots of 1 modulo q and p. */
const BETA = 0x7ae96a2b657c07106e64479eac3434e99cf0497512f58995c1396c28719501een;

/** (A1, −B1) and (A2, A1) are a short basis of the pairs (k_1, k_2) with k_1 + k_2·λ = 0 mod q. */
const A1 = 0x3086d221a7d46bcde86c90e49284eb15n;
const B1 = 0xe4437ed6010e88286f547fa90abfe4c3n;
const A2 = 0x114ca50f7a8e2f3f657c1108d9d44cfd8n;

/** Factors that replace a division of the secret scalar by q: multiply, then shift. */
const SHIFT = 384n;
const A1_OVER_Q = (A1 << SHIFT) / q;
const B1_OVER_Q = (B1 << SHIFT) / q;

const BLIND_BYTES = 8;
/** Length of each of {@link halvesOf}: the blind's bits, 128 of the basis, and one for the sum of two. */
export const HALF_BITS = 8 * BLIND_BYTES + 129;

/**
 * k_1, k_2 with k_1 + k_2·λ = k mod q, for 0 ≤ k < q. Without blinds, this is (k, 0) minus close multiples of (A1, −B1)
 * and (A2, A1), so both numbers have at most 130 bits and either sign. The blinds add multiples of (A2, A1) and of
 * (A2 − A1, A1 + B1), whose numbers are positive.
 */
const split = (k: bigint, first = 0n, second = 0n): readonly [bigint, bigint] => {
  const c = ((k * A1_OVER_Q) >> SHIFT) + second;
  const d = ((k * B1_OVER_Q) >> SHIFT) - first - second;
  return [k - c * A1 - d * A2, c * B1 - d * A1];
};

/** Random k_1, k_2 ≥ 0 with k_1 + k_2·λ = k mod q, for 0 ≤ k < q. */
export function halvesOf(k: bigint, random: Random = randomBytes): readonly [bigint, bigint] {
  const blinds = random(2 * BLIND_BYTES);
  // The first bit of each is 1, so that their length is always the same.
  for (const first of [0, BLIND_BYTES]) blinds[first] = blinds[first]! | 0x80;
  const [first, second] = [blinds.subarray(0, BLIND_BYTES), blinds.subarray(BLIND_BYTES)].map(bytesToBigint);
  blinds.fill(0);
  return split(k, first, second);
}

/** The multiples of a point by −2^(b − 1) … 2^(b − 1) − 1, in this order, for windows of b bits. */
type Table = readonly Projective[];

/** Splits numbers into windows of `bits` bits, whose digits go from −2^(bits − 1) to 2^(bits − 1) − 1. */
class Windows {
  readonly count: number;
  readonly #mask: bigint;
  /** 2^(bits − 1) in each window. Adding it turns the signed digits into indices of a {@link Table}. */
  readonly #offset: bigint;

  constructor(readonly bits: number) {
    // The offset takes a little more than half of the windows' range, so they hold two bits more than a half has.
    this.count = Math.ceil((HALF_BITS + 2) / bits);
    this.#mask = (1n << BigInt(bits)) - 1n;
    this.#offset = (((1n << BigInt(this.count * bits)) - 1n) / this.#mask) << BigInt(bits - 1);
  }

  /** For each window, the lowest first, the index of its digit in a {@link Table}. */
  digits(k: bigint): number[] {
    const shifted = k + this.#offset;
    return Array.from({ length: this.count }, (_, window) =>
      Number((shifted >> BigInt(window * this.bits)) & this.#mask),
    );
  }

  tableOf(P: Projective): Table {
    const half = 2 ** (this.bits - 1);
    const multiples = [IDENTITY, P];
    for (let k = 2; k <= half; k += 1)
      multiples.push(k % 2 === 0 ? double(multiples[k / 2]!) : add(multiples[k - 1]!, P));
    // Negated by 2p − Y instead of −Y, to stay positive: Y may be slightly longer than 256 bits.
    const opposites = multiples.slice(1).map(({ X, Y, Z }) => ({ X, Y: 2n * p - Y, Z }));
    return [...opposites.reverse(), ...multiples.slice(0, half)];
  }
}

/** λ times the points of a table. */
const timesLambda = (table: Table): Table => table.map(({ X, Y, Z }) => ({ X: fold(BETA * X), Y, Z }));

type AddEntry = (sum: Projective, table: Table, digit: number) => Projective;

/** Reads the whole table, so that neither time nor memory access depends on the digit. */
const addSecretEntry: AddEntry = (sum, table, digit) => {
  let chosen = IDENTITY;
  for (let i = 0; i < table.length; i += 1) chosen = i === digit ? table[i]! : chosen;
  return add(sum, chosen);
};

const addPublicEntry: AddEntry = (sum, table, digit) =>
  digit === table.length / 2 ? sum : add(sum, table[digit]!);

const nobleOf = ({ X, Y, Z }: Projective): NoblePoint => new secp256k1.Point(mod(X, p), mod(Y, p), mod(Z, p));

const windows = new Windows(5);

/** (k_1 + k_2·λ)·P. */
function multiple(
  { X, Y, Z }: NoblePoint,
  halves: readonly [bigint, bigint],
  addEntry: AddEntry,
): NoblePoint {
  const table = windows.tableOf({ X, Y, Z });
  const lambdaTable = timesLambda(table);
  const [digits1, digits2] = halves.map((half) => windows.digits(half));
  let sum = IDENTITY;
  for (let window = windows.count - 1; window >= 0; window -= 1) {
    // Until something has been added. If the digits are secret, that is the first window, whatever they are.
    if (sum !== IDENTITY) for (let i = 0; i < windows.bits; i += 1) sum = double(sum);
    sum = addEntry(sum, table, digits1![window]!);
    sum = addEntry(sum, lambdaTable, digits2![window]!);
  }
  return nobleOf(sum);
}

const baseWindows = new Windows(6);

/** For each window w, the tables of 2^(6w)·G and of λ times that. */
let baseTables: readonly (readonly [Table, Table])[] | undefined;

function makeBaseTables() {
  const { X, Y, Z } = secp256k1.Point.BASE;
  let first: Projective = { X, Y, Z };
  return Array.from({ length: baseWindows.count }, () => {
    const table = baseWindows.tableOf(first);
    for (let i = 0; i < baseWindows.bits; i += 1) first = double(first);
    return [table, timesLambda(table)] as const;
  });
}

/** (k_1 + k_2·λ)·G. The first call makes the tables, which takes as long as ten multiples. */
function baseMultiple(halves: readonly [bigint, bigint], addEntry: AddEntry): NoblePoint {
  baseTables ??= makeBaseTables();
  const [digits1, digits2] = halves.map((half) => baseWindows.digits(half));
  let sum = IDENTITY;
  for (const [window, [table, lambdaTable]] of baseTables.entries()) {
    sum = addEntry(sum, table, digits1![window]!);
    sum = addEntry(sum, lambdaTable, digits2![window]!);
  }
  return nobleOf(sum);
}

const multiplyBaseAll = (scalars: readonly bigint[]): NoblePoint[] =>
  scalars.map((k) => baseMultiple(halvesOf(k), addSecretEntry));

const multiplyAll = (points: readonly NoblePoint[], scalars: readonly bigint[]): NoblePoint[] =>
  points.map((P, i) => multiple(P, halvesOf(scalars[i]!), addSecretEntry));

export const SECP256K1: CurveParameters = {
  name: 'secp256k1',
  openSslName: 'secp256k1',
  group: secp256k1.Point,
  // RFC 9380 §8.7 and appendix E.1
  hashSuite: {
    name: 'secp256k1_XMD:SHA-256_SSWU_RO_',
    Z: -11n,
    A: 0x3f8731abdd661adca08a5558f0f5d272e953d363cb6f0e5d405447c01a444533n,
    B: 1771n,
    isogeny: {
      xNum: [
        0x8e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38daaaaa8c7n,
        0x07d3d4c80bc321d5b9f315cea7fd44c5d595d2fc0bf63b92dfff1044f17c6581n,
        0x534c328d23f234e6e2a413deca25caece4506144037c40314ecbd0b53d9dd262n,
        0x8e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38daaaaa88cn,
      ],
      xDen: [
        0xd35771193d94918a9ca34ccbb7b640dd86cd409542f8487d9fe6b745781eb49bn,
        0xedadc6f64383dc1df7c4b2d51b54225406d36b641f5e41bbc52a56612a8c6d14n,
        1n,
      ],
      yNum: [
        0x4bda12f684bda12f684bda12f684bda12f684bda12f684bda12f684b8e38e23cn,
        0xc75e0c32d5cb7c0fa9d0a54b12a0a6d5647ab046d686da6fdffc90fc201d71a3n,
        0x29a6194691f91a73715209ef6512e576722830a201be2018a765e85a9ecee931n,
        0x2f684bda12f684bda12f684bda12f684bda12f684bda12f684bda12f38e38d84n,
      ],
      yDen: [
        0xfffffffffffffffffffffffffffffffffffffffffffffffffffffffefffff93bn,
        0x7a06534bb8bdb49fd5e9e6632722c2989467c1bfc8e8d978dfb425d2685c2573n,
        0x6484aa716545ca2cf3a70c3fa8fe337e0a3d21162f0d6299a7bf8192bfd2a76fn,
        1n,
      ],
    },
  },
  multiplyBaseAll,
  multiplyBasePublic: (scalars) => scalars.map((k) => baseMultiple(split(k), addPublicEntry)),
  multiplyAll,
  multiplyAllPublic: (points, scalars) =>
    points.map((P, i) => multiple(P, split(scalars[i]!), addPublicEntry)),
};
