/** Moves BigInts into and out of the kernel's memory, without the strings that hex would leave behind. */
import { NUMBER_BYTES } from './formula.js';

/** Writes 0 ≤ n < 2^256 as 32 big-endian bytes. */
export function writeNumber(view: DataView, at: number, n: bigint): void {
  for (let end = NUMBER_BYTES, rest = n; end > 0; end -= 8, rest >>= 64n)
    view.setBigUint64(at + end - 8, rest);
}

export function readNumber(view: DataView, at: number): bigint {
  let n = view.getBigUint64(at);
  for (let k = 8; k < NUMBER_BYTES; k += 8) n = (n << 64n) | view.getBigUint64(at + k);
  return n;
}
