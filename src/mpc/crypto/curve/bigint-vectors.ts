/** Vectors of scalars in BigInt, whose time depends on its operands, and which cannot be wiped. */
import { bigintToBytes, bytesToBigint } from '../../../core/bytes.js';
import { range } from '../kernel/field.js';
import { NUMBER_BYTES } from '../kernel/formula.js';
import { commonLength, type Vectors, type WithVectors } from '../kernel/vectors.js';
import { mod } from '../math/modular.js';

/** The scalars are reduced only when they are written. */
type Vector = readonly bigint[];

const at = (a: Vector, j: number): bigint => a[a.length === 1 ? 0 : j]!;

const map = (operands: readonly Vector[], scalar: (j: number) => bigint): Vector =>
  range(commonLength(operands)).map(scalar);

export function bigintVectors(q: bigint): WithVectors {
  const vectors: Vectors<Vector> = {
    read(table, columns, length) {
      const numberAt = (n: number): bigint => bytesToBigint(table.subarray(n * length, (n + 1) * length));
      const rows = range(table.length / (columns * length));
      return range(columns).map((column) => rows.map((j) => numberAt(j * columns + column)));
    },
    write(columns) {
      const rows = commonLength(columns);
      const table = new Uint8Array(rows * columns.length * NUMBER_BYTES);
      for (const [column, a] of columns.entries())
        for (const j of range(rows))
          table.set(
            bigintToBytes(mod(at(a, j), q), NUMBER_BYTES),
            (j * columns.length + column) * NUMBER_BYTES,
          );
      return table;
    },
    add: (a, b) => map([a, b], (j) => at(a, j) + at(b, j)),
    subtract: (a, b) => map([a, b], (j) => at(a, j) - at(b, j)),
    // q stands for 0, with which BigInt would compute much faster.
    masked: (bits, a) => range(8 * bits.length).map((j) => [q, at(a, j)][(bits[j >> 3]! >> (j & 7)) & 1]!),
    combination: (s, a, t, b) => map([a, b], (j) => s[0]! * at(a, j) + t[0]! * at(b, j)),
    dot: (a, b) => [map([a, b], (j) => at(a, j) * at(b, j)).reduce((sum, product) => sum + product)],
  };
  return (work) => work(vectors);
}
