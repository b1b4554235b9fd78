/**
 * Hashing to curves (RFC 9380): points that are uniform in the group and whose discrete logarithm nobody
 * knows. The suites are P256_XMD:SHA-256_SSWU_RO_ and secp256k1_XMD:SHA-256_SSWU_RO_.
 *
 * The hash to the field is noble's. The map to the curve is ours, because noble's map is too slow for a
 * pairwise setup (docs/security/dependencies.md). Nearly all of the time goes into square roots and
 * inversions. The curve's decoder computes the roots: the map yields two x-coordinates, exactly one of which
 * belongs to a point, and decoding that point gives its y. All messages share each inversion.
 *
 * The map does not exist for secp256k1 itself, only for a curve E' with an isogeny to it (§6.6.3). The
 * isogeny multiplies y by a rational function of x. So it takes x-coordinates of points on E' to
 * x-coordinates of points on secp256k1, and other x to other x. Therefore x alone goes through the isogeny; y
 * is found on secp256k1, and its sign is then corrected to the one that the point has on E'.
 */
import { hash_to_field } from '@noble/curves/abstract/hash-to-curve.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bigintToBytes } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { mod } from '../math/modular.js';
import { type Curve, POINT_BYTES, type Point } from './curve.js';
import type { HashSuite, Polynomial } from './parameters.js';
import { quotients } from './quotients.js';

function hashSuiteOf({ name, parameters: { hashSuite } }: Curve): HashSuite {
  invariant(hashSuite !== undefined, `nothing is hashed to ${name}`);
  return hashSuite;
}

/** The name of the curve's suite. Every domain separation tag ends with it (§3.1). */
export const suiteOf = (curve: Curve): string => hashSuiteOf(curve).name;

export interface HashInput {
  readonly message: Uint8Array;
  /** Domain separation tag: 1 to 255 bytes. */
  readonly dst: Uint8Array;
}

interface HashOptions {
  /**
   * Whether the inputs are secret. If so, both x-coordinates are always tried, so that the timing does not
   * reveal which one fits.
   */
  readonly secret: boolean;
}

/** hash_to_curve of each input (§3). */
export function hashToCurve(curve: Curve, inputs: readonly HashInput[], options: HashOptions): Point[] {
  const p = curve.parameters.group.Fp.ORDER;
  const elements = inputs.flatMap((input) => hashToField(input, p));
  const mapped = mapToCurve(curve, elements, options);
  return inputs.map((_, i) => mapped[2 * i]!.add(mapped[2 * i + 1]!));
}

/** hash_to_field (§5.2): two elements. */
const hashToField = ({ message, dst }: HashInput, p: bigint): bigint[] =>
  hash_to_field(message, 2, { DST: dst, p, m: 1, k: 128, expand: 'xmd', hash: sha256 }).flat();

/** map_to_curve (§6.6) of each u, 0 ≤ u < p: the simplified Shallue–van de Woestijne–Ulas map. */
export function mapToCurve(curve: Curve, us: readonly bigint[], { secret }: HashOptions): Point[] {
  const candidates = candidatesOf(curve, us);
  const images = imagesOf(curve, candidates.flat());
  const found = us.map((u, i) => {
    const [first, second] = [images[2 * i], images[2 * i + 1]];
    const point = decode(curve, first, u);
    // Exactly one of the two decodes. Trying both takes the same time, whichever it is.
    const other = secret || point === undefined ? decode(curve, second, u) : undefined;
    return { x: candidates[i]![point ? 0 : 1], point: (point ?? other)! };
  });
  return withSigns(curve, found, us);
}

/**
 * The point with this x-coordinate whose y is odd if and only if u is; `undefined` when no point has that x.
 */
function decode(curve: Curve, x: bigint | undefined, u: bigint): Point | undefined {
  if (x === undefined) return undefined;
  const encoded = bigintToBytes(x, POINT_BYTES);
  encoded[0] = u % 2n === 0n ? 2 : 3;
  return curve.point(encoded);
}

/** x1 and x2 of §6.6.2 for each u. */
function candidatesOf(curve: Curve, us: readonly bigint[]): [bigint, bigint][] {
  const { A, B, Z } = hashSuiteOf(curve);
  const { Fp } = curve.parameters.group;
  const p = Fp.ORDER;
  const Zu2 = us.map((u) => mod(Z * u * u, p));
  const [exception] = quotients(Fp, [B], [Z * A]);
  const x1s = quotients(
    Fp,
    Zu2.map((z) => -B * (z * z + z + 1n)),
    Zu2.map((z) => A * (z * z + z)),
  );
  return Zu2.map((z, i) => {
    const x1 = x1s[i] ?? exception!;
    return [x1, (z * x1) % p];
  });
}

/**
 * The isogeny's images of x-coordinates. `undefined` where its denominator is 0: no point has such an x,
 * because it would have order 3.
 */
function imagesOf(curve: Curve, xs: readonly bigint[]): readonly (bigint | undefined)[] {
  const { isogeny } = hashSuiteOf(curve);
  if (isogeny === undefined) return xs;
  const { Fp } = curve.parameters.group;
  const p = Fp.ORDER;
  return quotients(
    Fp,
    xs.map((x) => valueAt(isogeny.xNum, x, p)),
    xs.map((x) => valueAt(isogeny.xDen, x, p)),
  );
}

/**
 * Each point or its opposite: the one that is the image of a point on the map's curve whose y is odd if and
 * only if u is. `x` is the x-coordinate on the map's curve.
 */
function withSigns(
  curve: Curve,
  found: readonly { readonly x: bigint; readonly point: Point }[],
  us: readonly bigint[],
): Point[] {
  const { isogeny } = hashSuiteOf(curve);
  if (isogeny === undefined) return found.map(({ point }) => point);
  const { Fp } = curve.parameters.group;
  const p = Fp.ORDER;
  // No divisor is 0: then y would be 0, and no point has that.
  const ys = quotients(
    Fp,
    found.map(({ x, point }) => point.y * valueAt(isogeny.yDen, x, p)),
    found.map(({ x }) => valueAt(isogeny.yNum, x, p)),
  );
  return found.map(({ point }, i) => (ys[i]! % 2n === us[i]! % 2n ? point : point.negate()));
}

/** Horner's rule. */
const valueAt = (polynomial: Polynomial, x: bigint, p: bigint): bigint =>
  polynomial.reduceRight((sum, coefficient) => (sum * x + coefficient) % p, 0n);
