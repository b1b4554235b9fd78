/**
 * Vectors of scalars modulo q, for the products of oblivious transfers. The steps and the memory that they
 * touch depend only on the lengths of the vectors.
 *
 * A number is taken for the words of its element, so every value here is a scalar divided by R (field.ts).
 * That spares two products for each scalar. A product of two such values is multiplied by R once more.
 */
import { invariant } from '../../../core/errors.js';
import { Assembler, type Body, type Variable } from '../../../core/webassembly/assembler.js';
import type { Instance } from '../../../core/webassembly/instance.js';
import { addressIn, i64 } from '../../../core/webassembly/instructions.js';
import { ELEMENT_BYTES, type Element, elementAt, Field, range } from './field.js';
import { Formula, minus, NUMBER_BYTES, WIDE_BYTES } from './formula.js';

/**
 * Arithmetic on vectors of the type `V`, scalar by scalar. A vector with a single scalar also stands for that
 * scalar in every place of a longer one.
 */
export interface Vectors<V> {
  /** The columns of a table whose rows are big-endian numbers of `length` bytes each, modulo q. */
  read(table: Uint8Array, columns: number, length: typeof NUMBER_BYTES | typeof WIDE_BYTES): V[];
  /** The table with these columns, in 32 bytes for each scalar. */
  write(columns: readonly V[]): Uint8Array;
  add(a: V, b: V): V;
  subtract(a: V, b: V): V;
  /** Scalar j is a_j if bit j is set, and otherwise 0. The least significant bit of a byte comes first. */
  masked(bits: Uint8Array, a: V): V;
  /** s·a + t·b, for single scalars s and t. */
  combination(s: V, a: V, t: V, b: V): V;
  /** The single scalar Σ a_j·b_j. */
  dot(a: V, b: V): V;
}

/** Runs `work`, and wipes its vectors as far as that is possible. */
export type WithVectors = <T>(work: <V>(vectors: Vectors<V>) => T) => T;

interface Vector {
  readonly at: number;
  readonly length: number;
}

/**
 * Each function runs `count` times. It takes each list as an address and the bytes from one item to the next.
 */
type Functions = Record<
  'readNumbers' | 'readWide' | 'write' | 'add' | 'subtract' | 'masked' | 'timesR' | 'combination' | 'dot',
  (count: number, ...lists: number[]) => void
>;

/** The size of the elements of a vector. Reading 48 bytes needs it. */
const SIZE = 2;

function defineFunctions(assembler: Assembler, q: bigint): void {
  const field = new Field(assembler, q);
  const R = field.constant(field.R);

  /** `step` handles one item of each list. */
  function define(
    name: keyof Functions,
    step: (f: Formula, ...items: Element[]) => Element | undefined,
  ): void {
    const lists = range(step.length - 1);
    const write = (body: Body, count: Variable, ...rest: Variable[]): void =>
      body.repeat(count, () => {
        const items = lists.map((k) => elementAt(addressIn(rest[2 * k]!), SIZE));
        const result = step(new Formula(field, body), ...items);
        invariant((result?.size ?? 1) <= SIZE, 'an element of a vector is too large');
        for (const k of lists) body.advance(rest[2 * k]!, rest[2 * k + 1]!);
      });
    assembler.define(name, write, 1 + 2 * lists.length);
  }

  define('readNumbers', (f, to, bytes) => f.unpack(bytes, NUMBER_BYTES, to));
  define('readWide', (f, to, bytes) => f.unpack(bytes, WIDE_BYTES, to));
  define('write', (f, bytes, a) => void f.pack(bytes, f.reduced([a])));
  define('add', (f, to, a, b) => f.reduced([a, b], to));
  define('subtract', (f, to, a, b) => f.reduced([a, minus(b)], to));
  define('masked', (f, to, mask, a) => f.masked(i64.load8(mask), a, to));
  define('timesR', (f, to, a) => f.product(a, R, to));
  define('combination', (f, to, s, a, t, b) => f.twoProducts([s, a], [t, b], to));
  define('dot', (f, total, a, b) => f.reduced([total, f.product(a, b)], total));
}

class KernelVectors implements Vectors<Vector> {
  constructor(private readonly instance: Instance<Functions>) {}

  read(table: Uint8Array, columns: number, length: number): Vector[] {
    const { readNumbers, readWide } = this.instance.functions;
    const from = this.instance.allocate(table.length);
    this.instance.bytes.set(table, from);
    const rowBytes = columns * length;
    return range(columns).map((column) => {
      const to = this.#vector(table.length / rowBytes);
      (length === WIDE_BYTES ? readWide : readNumbers)(
        to.length,
        ...listOf(to),
        from + column * length,
        rowBytes,
      );
      return to;
    });
  }

  write(columns: readonly Vector[]): Uint8Array {
    const rows = commonLength(columns);
    const rowBytes = columns.length * NUMBER_BYTES;
    const to = this.instance.allocate(rows * rowBytes);
    for (const [column, a] of columns.entries())
      this.instance.functions.write(rows, to + column * NUMBER_BYTES, rowBytes, ...listOf(a));
    return this.instance.bytes.slice(to, to + rows * rowBytes);
  }

  add(a: Vector, b: Vector): Vector {
    return this.#map('add', a, b);
  }

  subtract(a: Vector, b: Vector): Vector {
    return this.#map('subtract', a, b);
  }

  masked(bits: Uint8Array, a: Vector): Vector {
    const to = this.#vector(8 * bits.length);
    const masks = this.instance.allocate(to.length);
    for (let j = 0; j < to.length; j += 1) this.instance.bytes[masks + j] = -((bits[j >> 3]! >> (j & 7)) & 1);
    this.instance.functions.masked(commonLength([to, a]), ...listOf(to), masks, 1, ...listOf(a));
    return to;
  }

  combination(s: Vector, a: Vector, t: Vector, b: Vector): Vector {
    return this.#map('combination', this.#map('timesR', s), a, this.#map('timesR', t), b);
  }

  dot(a: Vector, b: Vector): Vector {
    const total = this.#vector(1);
    this.instance.functions.dot(commonLength([a, b]), ...[total, a, b].flatMap(listOf));
    return this.#map('timesR', total);
  }

  #map(name: keyof Functions, ...operands: readonly Vector[]): Vector {
    const to = this.#vector(commonLength(operands));
    this.instance.functions[name](to.length, ...[to, ...operands].flatMap(listOf));
    return to;
  }

  /** A new vector of zeros. */
  #vector(length: number): Vector {
    invariant(Number.isInteger(length) && length > 0, 'a vector has a whole number of scalars');
    return { at: this.instance.allocate(length * ELEMENT_BYTES), length };
  }
}

const listOf = ({ at, length }: Vector): [address: number, step: number] => [
  at,
  length === 1 ? 0 : ELEMENT_BYTES,
];

/** The length of all vectors that have more than one scalar. */
export function commonLength(vectors: readonly { readonly length: number }[]): number {
  const longest = Math.max(...vectors.map(({ length }) => length));
  invariant(
    vectors.every(({ length }) => length === 1 || length === longest),
    'vectors have different lengths',
  );
  return longest;
}

export function kernelVectors(q: bigint): WithVectors {
  const assembler = new Assembler();
  defineFunctions(assembler, q);
  const instance = assembler.instantiate<Functions>();
  const vectors = new KernelVectors(instance);
  return (work) => instance.use(() => work(vectors));
}
