/** Arithmetic on residues with BigInt, which is not constant time. For powers, see arithmetic.ts. */
import { bitLength } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';

/** a mod n in 0 … n − 1, for n > 0 and any a. */
export function mod(a: bigint, n: bigint): bigint {
  const r = a % n;
  return r < 0n ? r + n : r;
}

/**
 * The Jacobi symbol (a/n) for odd n > 0 and any a; 0 if gcd(a, n) ≠ 1 (Cohen, algorithm 1.4.10, with n odd).
 */
export function jacobi(a: bigint, n: bigint): -1 | 0 | 1 {
  invariant(n > 0n && n % 2n === 1n, 'jacobi: the lower argument must be odd and positive');
  let top = mod(a, n);
  let bottom = n;
  let negative = false;
  while (top !== 0n) {
    // (2/n) = −1 if n ≡ ±3 mod 8.
    const isTwoNegative = (bottom & 7n) === 3n || (bottom & 7n) === 5n;
    while ((top & 1n) === 0n) {
      top >>= 1n;
      if (isTwoNegative) negative = !negative;
    }
    // Quadratic reciprocity: the sign changes if both are ≡ 3 mod 4.
    if ((top & 3n) === 3n && (bottom & 3n) === 3n) negative = !negative;
    [top, bottom] = [bottom % top, top];
  }
  if (bottom !== 1n) return 0;
  return negative ? -1 : 1;
}

/** ⌊√n⌋ for n ≥ 0, by Newton's method from above. */
export function isqrt(n: bigint): bigint {
  invariant(n >= 0n, 'isqrt: negative argument');
  if (n < 2n) return n;
  let root = 1n << BigInt(Math.ceil(bitLength(n) / 2));
  for (;;) {
    const next = (root + n / root) >> 1n;
    if (next >= root) return root;
    root = next;
  }
}
