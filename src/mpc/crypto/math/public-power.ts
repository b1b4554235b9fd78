/**
 * Modular powers where base, exponent and modulus are public, for the verification of proofs. Use
 * arithmetic.ts for secrets.
 */
import { bitLength } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { arithmetic } from './arithmetic.js';
import { digitsOf } from './powers.js';
import { hasRing, type Residue, Ring } from './residues.js';

/**
 * base^exponent mod modulus, for modulus > 1, exponent ≥ 0 and any base. The time depends on all three, so
 * none may be secret.
 */
export function publicPower(base: bigint, exponent: bigint, modulus: bigint): bigint {
  invariant(exponent >= 0n, 'publicPower: a negative exponent');
  return arithmetic().publicPower(base, exponent, modulus);
}

/** The bits that choose an entry of a table, and the number of tables: the best for Π^prm. */
const TEETH = 8;
const TABLES = 4;

/**
 * base^e mod modulus for each e of `exponents`. Like {@link publicPower}, but faster for many exponents.
 *
 * This is the comb of Lim and Lee (CRYPTO 1994). An exponent is cut into 32 pieces of `gap` bits. One bit of
 * each of eight pieces chooses an entry of a table. So 128 exponents of 364 bits need 70 products each
 * instead of 440. This outweighs that OpenSSL's products are three to four times as fast.
 */
export function publicPowers(base: bigint, exponents: readonly bigint[], modulus: bigint): bigint[] {
  invariant(modulus > 0n, 'publicPowers: the modulus must be positive');
  invariant(
    exponents.every((exponent) => exponent >= 0n),
    'publicPowers: a negative exponent',
  );
  if (!hasRing(modulus)) return exponents.map((exponent) => publicPower(base, exponent, modulus));
  const ring = new Ring(modulus, 1);
  const gap = Math.ceil(Math.max(0, ...exponents.map(bitLength)) / (TEETH * TABLES));
  const tables = combOf(ring, base, gap);
  const x = ring.copyOf(ring.one);
  return exponents.map((exponent) => {
    const bits = digitsOf(exponent, gap * TEETH * TABLES, 1);
    ring.set(x, ring.one);
    for (let place = gap - 1; place >= 0; place -= 1) {
      if (place < gap - 1) ring.raise(x, 1);
      for (let k = 0; k < TABLES; k += 1) {
        let index = 0;
        for (let tooth = 0; tooth < TEETH; tooth += 1)
          index |= bits[(k * TEETH + tooth) * gap + place]! << tooth;
        if (index !== 0) ring.times(x, x, tables[k]![index]!);
      }
    }
    return ring.value(x);
  });
}

/**
 * Entry i of table k is the product of base^(2^((8k + tooth)·gap)) over the bits `tooth` that are set in i.
 */
function combOf(ring: Ring, base: bigint, gap: number): Residue[][] {
  const power = ring.of(base);
  return Array.from({ length: TABLES }, () => {
    const table = [ring.one, ...ring.zeros(2 ** TEETH - 1)];
    for (let filled = 1; filled < table.length; filled *= 2) {
      for (let i = 0; i < filled; i += 1) ring.times(table[filled + i]!, table[i]!, power);
      ring.raise(power, gap);
    }
    return table;
  });
}
