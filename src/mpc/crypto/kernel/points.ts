/**
 * Sums of multiples of points, decoding and hashing on one curve.
 *
 * A multiplication splits its scalar into windows of five bits. For every window it reads a whole table and
 * adds one entry, by formulas without exceptions. So the steps and the memory that they touch depend only on
 * how many points there are. Results are made affine with a fixed exponent: a projective coordinate would say
 * something about the scalar. The memory is wiped after each call. Only the methods for public scalars
 * read single entries, of larger tables.
 *
 * This folder is the kernel: the arithmetic of all curves, generated as WebAssembly (core/webassembly). From
 * the bottom up it has words.ts, field.ts and formula.ts, which compute modulo a prime; weierstrass.ts,
 * map-to-curve.ts, edwards.ts and edwards-subgroup.ts, the formulas; and two interfaces, this file and
 * vectors.ts.
 */
import { slicesOf } from '../../../core/collections.js';
import { invariant } from '../../../core/errors.js';
import { lastResults } from '../../../core/memoized.js';
import { Assembler } from '../../../core/webassembly/assembler.js';
import type { Instance } from '../../../core/webassembly/instance.js';
import { ELEMENT_BYTES } from './field.js';
import { NUMBER_BYTES, WIDE_BYTES } from './formula.js';
import { readNumber, writeNumber } from './numbers.js';
import {
  definePointFunctions,
  MAX_DIGIT,
  type PointFunctions,
  pointBytesOf,
  WINDOW_BITS,
} from './point-functions.js';
import type { Shape } from './shape.js';

/** Each coordinate is in [0, p). */
export interface Projective {
  readonly X: bigint;
  readonly Y: bigint;
  readonly Z: bigint;
  readonly T?: bigint;
}

/** The point at infinity is (0, 0). */
export interface Affine {
  readonly x: bigint;
  readonly y: bigint;
}

/** ofBase·G, plus each point times its scalar, plus the points. Scalars are in [0, q). */
export interface Sum<P> {
  readonly ofBase?: bigint | undefined;
  readonly multiples?: readonly (readonly [point: P, scalar: bigint])[] | undefined;
  readonly points?: readonly P[] | undefined;
}

/** λ·(x, y) = (β·x, y), which halves the doublings (Gallant, Lambert and Vanstone 2001). */
export interface Endomorphism {
  readonly beta: bigint;
  /** k_1 + offset and k_2 + offset, with k_1 + k_2·λ = k mod q, each in [0, 2^130). */
  split(k: bigint, offset: bigint): readonly [bigint, bigint];
}

export interface KernelCurve {
  readonly p: bigint;
  readonly q: bigint;
  readonly G: Projective;
  readonly identity: Projective;
  readonly shape: Shape;
  readonly endomorphism?: Endomorphism;
}

/** Length of the input of {@link PointKernel.hash} for one point. */
export const UNIFORM_BYTES = 2 * WIDE_BYTES;

/** So many multiples share their doublings, and so many results share an inversion. */
const MAX_MULTIPLES = 8;
const MAX_RESULTS = 64;
/** A scalar with its offset has up to 260 bits, and is written in pieces of 64. */
const SCALAR_BYTES = 40;

/** The tables for public scalars take about 1 MB for each point. This many are kept. */
const MAX_BYTE_TABLES = 8;

/**
 * The windows of a scalar. The offset has the digit 16 in each of them. So the windows of scalar plus offset,
 * less 16 each, are the signed digits of the scalar.
 */
interface Windows {
  readonly count: number;
  readonly offset: bigint;
}

/** The offset takes a little more than half of the windows' range, so they hold two bits more. */
function windowsFor(bits: number): Windows {
  const count = Math.ceil((bits + 2) / WINDOW_BITS);
  const ones = ((1n << BigInt(count * WINDOW_BITS)) - 1n) / BigInt(2 * MAX_DIGIT - 1);
  return { count, offset: ones * BigInt(MAX_DIGIT) };
}

/** The 130 bits of each half of a scalar. */
export const HALF_WINDOWS = windowsFor(128);

export class PointKernel {
  readonly #curve: KernelCurve;
  readonly #windows: Windows;
  readonly #pointBytes: number;
  readonly #tableBytes: number;
  readonly #instance: Instance<PointFunctions>;
  /** The addresses of what the methods work with. */
  readonly #at: Readonly<
    Record<
      'identity' | 'baseTables' | 'bytes' | 'entry' | 'partial' | 'divisor' | 'scalars' | 'tables',
      number
    >
  >;

  constructor(curve: KernelCurve) {
    this.#curve = curve;
    this.#windows = windowsFor(curve.q.toString(2).length);
    this.#pointBytes = pointBytesOf(curve.shape);
    this.#tableBytes = (MAX_DIGIT + 1) * this.#pointBytes;
    const assembler = new Assembler();
    definePointFunctions(assembler, curve.p, curve.shape, curve.endomorphism?.beta);
    this.#at = {
      identity: assembler.keep(this.#pointBytes),
      baseTables: assembler.keep(this.#windows.count * this.#tableBytes),
      bytes: assembler.reserve(4 * NUMBER_BYTES),
      entry: assembler.reserve(this.#pointBytes),
      partial: assembler.reserve(this.#pointBytes),
      divisor: assembler.reserve(ELEMENT_BYTES),
      scalars: assembler.reserve(2 * MAX_MULTIPLES * SCALAR_BYTES),
      tables: assembler.reserve(MAX_MULTIPLES * this.#tableBytes),
    };
    this.#instance = assembler.instantiate();
    this.#instance.use(() => {
      this.#setPoint(this.#at.identity, curve.identity);
      this.#fillWindowTables(this.#at.baseTables, curve.G);
    });
  }

  sums(sums: readonly Sum<Projective>[]): Affine[] {
    return this.#instance.use(() =>
      this.#results(sums, this.#readAffine, (to, sum) => this.#addSum(to, sum)),
    );
  }

  /** k_i·P. The tables for P take as long as six other multiples, and make each as fast as one of G. */
  multiplesOf(P: Projective, scalars: readonly bigint[]): Affine[] {
    return this.#instance.use(() => {
      const tables = this.#windowTablesOf(P);
      return this.#results(scalars, this.#readAffine, (to, k) => {
        this.#setScalar(this.#at.scalars, k + this.#windows.offset);
        this.#addFromWindowTables(to, tables);
      });
    });
  }

  /** The x of k_i·P. Scalars and results have 32 big-endian bytes, and never become BigInts. */
  agreements(P: Projective, scalars: readonly Uint8Array[]): Uint8Array[] {
    return this.#instance.use(() => {
      const tables = this.#windowTablesOf(P);
      return this.#results(scalars, this.#readX, (to, k) => {
        this.#setScalar(this.#at.scalars, this.#windows.offset);
        this.#addToScalar(this.#at.scalars, k);
        this.#addFromWindowTables(to, tables);
      });
    });
  }

  /** Like {@link multiplesOf}, in half the time, for public scalars of 32 big-endian bytes. */
  publicMultiplesOf(P: Projective, scalars: readonly Uint8Array[]): Affine[] {
    return this.#publicMultiples(P, scalars, this.#readAffine);
  }

  /** Like {@link agreements}, for public scalars. */
  publicAgreements(P: Projective, scalars: readonly Uint8Array[]): Uint8Array[] {
    return this.#publicMultiples(P, scalars, this.#readX);
  }

  /** hash_to_curve of RFC 9380 §3, for each output of expand_message of {@link UNIFORM_BYTES}. */
  hash(inputs: readonly Uint8Array[]): Affine[] {
    const { add, map } = this.#instance.functions;
    const { bytes, entry } = this.#at;
    return this.#instance.use(() =>
      this.#results(inputs, this.#readAffine, (to, uniform) => {
        this.#instance.bytes.set(uniform, bytes);
        map(to, bytes);
        map(entry, bytes + WIDE_BYTES);
        add(to, to, entry);
      }),
    );
  }

  /** The other coordinate, with either sign, of a point of the group whose encoding has this one. */
  lift(encoded: bigint): bigint | undefined {
    const { view, functions } = this.#instance;
    const { bytes } = this.#at;
    return this.#instance.use(() => {
      writeNumber(view, bytes, encoded);
      return functions.lift(bytes) === 0 ? undefined : readNumber(view, bytes);
    });
  }

  /**
   * For each item, `compute` leaves a point at `to`, where it finds the identity. `read` gets the address of
   * that point's x ‖ y.
   */
  #results<T, R>(items: readonly T[], read: (at: number) => R, compute: (to: number, item: T) => void): R[] {
    const { startDivisor, extendDivisor, invert, writeAffine } = this.#instance.functions;
    const { bytes, divisor, identity } = this.#at;
    const places = items.slice(0, MAX_RESULTS).map(() => ({
      point: this.#instance.allocate(this.#pointBytes),
      earlier: this.#instance.allocate(ELEMENT_BYTES),
    }));
    return slicesOf(items, MAX_RESULTS).flatMap((chunk) => {
      const used = places.slice(0, chunk.length);
      startDivisor(divisor);
      for (const [i, { point, earlier }] of used.entries()) {
        this.#copyPoint(point, identity);
        compute(point, chunk[i]!);
        extendDivisor(divisor, earlier, point);
      }
      invert(divisor);
      const lastFirst = used.toReversed().map(({ point, earlier }) => {
        writeAffine(bytes, divisor, earlier, point);
        return read(bytes);
      });
      return lastFirst.reverse();
    });
  }

  readonly #readAffine = (at: number): Affine => {
    const { view } = this.#instance;
    return { x: readNumber(view, at), y: readNumber(view, at + NUMBER_BYTES) };
  };

  readonly #readX = (at: number): Uint8Array => this.#instance.bytes.slice(at, at + NUMBER_BYTES);

  #publicMultiples<R>(P: Projective, scalars: readonly Uint8Array[], read: (at: number) => R): R[] {
    const { add } = this.#instance.functions;
    const tables = this.#byteTablesOf(P);
    return this.#instance.use(() => {
      const start = this.#instance.allocate(tables.length);
      this.#instance.bytes.set(tables, start);
      return this.#results(scalars, read, (to, k) => {
        invariant(k.length === NUMBER_BYTES, 'a scalar has another length than 32 bytes');
        for (let i = 0; i < NUMBER_BYTES; i += 1)
          add(to, to, start + (256 * i + k[NUMBER_BYTES - 1 - i]!) * this.#pointBytes);
      });
    });
  }

  /** Returns the points b·256^i·P, for each byte b at each place i of a scalar, as they lie in memory. */
  readonly #byteTablesOf = lastResults(
    MAX_BYTE_TABLES,
    ({ X, Y, Z }: Projective) => [X, Y, Z].join(),
    (P) =>
      this.#instance.use(() => {
        const { add } = this.#instance.functions;
        const length = NUMBER_BYTES * 256 * this.#pointBytes;
        const start = this.#instance.allocate(length);
        const entry = (i: number, b: number): number => start + (256 * i + b) * this.#pointBytes;
        for (let i = 0; i < NUMBER_BYTES; i += 1) {
          this.#copyPoint(entry(i, 0), this.#at.identity);
          if (i === 0) this.#setPoint(entry(i, 1), P);
          else add(entry(i, 1), entry(i - 1, 255), entry(i - 1, 1));
          for (let b = 2; b < 256; b += 1) add(entry(i, b), entry(i, b - 1), entry(i, 1));
        }
        return this.#instance.bytes.slice(start, start + length);
      }),
  );

  #addSum(to: number, { ofBase, multiples = [], points = [] }: Sum<Projective>): void {
    const { add } = this.#instance.functions;
    const { baseTables, entry, scalars } = this.#at;
    if (ofBase !== undefined) {
      this.#setScalar(scalars, ofBase + this.#windows.offset);
      this.#addFromWindowTables(to, baseTables);
    }
    for (const chunk of slicesOf(multiples, MAX_MULTIPLES)) this.#addMultiples(to, chunk);
    for (const P of points) {
      this.#setPoint(entry, P);
      add(to, to, entry);
    }
  }

  /** Adds k·P, given a table of 32^w·P for each window w. The first scalar in memory is k plus its offset. */
  #addFromWindowTables(to: number, tables: number): void {
    const { add, lookUp } = this.#instance.functions;
    const { entry, scalars } = this.#at;
    for (let window = 0; window < this.#windows.count; window += 1) {
      lookUp(entry, tables + window * this.#tableBytes, scalars, window * WINDOW_BITS);
      add(to, to, entry);
    }
  }

  /** Adds all k·P, which share their doublings (Straus 1964). */
  #addMultiples(to: number, multiples: readonly (readonly [Projective, bigint])[]): void {
    const { add, shift, lookUp, applyEndomorphism } = this.#instance.functions;
    const { entry, partial, identity } = this.#at;
    const { endomorphism } = this.#curve;
    const { count, offset } = endomorphism ? HALF_WINDOWS : this.#windows;
    const terms = multiples.flatMap(([P, k], i) => {
      const table = this.#at.tables + i * this.#tableBytes;
      this.#setPoint(table + this.#pointBytes, P);
      this.#fillTable(table);
      return (endomorphism?.split(k, offset) ?? [k + offset]).map((part, half) => {
        const scalar = this.#at.scalars + (2 * i + half) * SCALAR_BYTES;
        this.#setScalar(scalar, part);
        return { table, scalar, isOfLambda: half === 1 };
      });
    });

    this.#copyPoint(partial, identity);
    for (let window = count - 1; window >= 0; window -= 1) {
      for (const { table, scalar, isOfLambda } of terms) {
        lookUp(entry, table, scalar, window * WINDOW_BITS);
        if (isOfLambda) applyEndomorphism(entry);
        add(partial, partial, entry);
      }
      if (window > 0) shift(partial);
    }
    add(to, to, partial);
  }

  /** Completes a table whose entry 1 is set. */
  #fillTable(table: number): void {
    const { add, double } = this.#instance.functions;
    const entry = (k: number): number => table + k * this.#pointBytes;
    this.#copyPoint(entry(0), this.#at.identity);
    for (let k = 2; k <= MAX_DIGIT; k += 1)
      if (k % 2 === 0) double(entry(k), entry(k / 2));
      else add(entry(k), entry(k - 1), entry(1));
  }

  #windowTablesOf(P: Projective): number {
    if (P === this.#curve.G) return this.#at.baseTables;
    const tables = this.#instance.allocate(this.#windows.count * this.#tableBytes);
    this.#fillWindowTables(tables, P);
    return tables;
  }

  #fillWindowTables(tables: number, P: Projective): void {
    const { double } = this.#instance.functions;
    for (let window = 0; window < this.#windows.count; window += 1) {
      const table = tables + window * this.#tableBytes;
      // The last entry of the table before is half of this table's entry 1.
      if (window === 0) this.#setPoint(table + this.#pointBytes, P);
      else double(table + this.#pointBytes, table - this.#pointBytes);
      this.#fillTable(table);
    }
  }

  #setPoint(to: number, P: Projective): void {
    const { bytes } = this.#at;
    for (const [k, name] of this.#curve.shape.coordinates.entries())
      writeNumber(this.#instance.view, bytes + k * NUMBER_BYTES, P[name]!);
    this.#instance.functions.readPoint(to, bytes);
  }

  #setScalar(to: number, n: bigint): void {
    for (let k = 0, rest = n; k < SCALAR_BYTES; k += 8, rest >>= 64n)
      this.#instance.view.setBigUint64(to + k, rest, true);
  }

  /** `k` is big-endian, and scalars in memory are little-endian. */
  #addToScalar(to: number, k: Uint8Array): void {
    invariant(k.length === NUMBER_BYTES, 'a scalar has another length than 32 bytes');
    const { bytes } = this.#instance;
    for (let i = 0, carry = 0; i < SCALAR_BYTES; i += 1) {
      const sum = bytes[to + i]! + (i < NUMBER_BYTES ? k[NUMBER_BYTES - 1 - i]! : 0) + carry;
      bytes[to + i] = sum;
      carry = sum >>> 8;
    }
  }

  #copyPoint(to: number, from: number): void {
    this.#instance.bytes.copyWithin(to, from, from + this.#pointBytes);
  }
}
