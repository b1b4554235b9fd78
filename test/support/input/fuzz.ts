/**
 * Shared helpers for fuzz tests: the number of cases, generators of corrupted bytes and data, and a
 * measurement of how much memory a decoder allocates.
 *
 * `make test-slow` tries a few hundred cases in each test, always from the same seed. `make fuzz` tries
 * 10,000 from a new seed. A failure prints the seed and the path with which fast-check replays the case.
 */
import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { concatBytes } from '#src/core/bytes.js';
import type { PlainData } from '#src/core/codec.js';
import { type ErrorCode, MpcError } from '#src/core/errors.js';

/**
 * Returns the fast-check parameters of a fuzz test. By default it runs `brief` cases from a fixed seed. If
 * FUZZ_RUNS is set, it runs that many cases, but at least `brief`, from a random seed.
 */
export function cases(brief = 300): { readonly numRuns: number; readonly seed?: number } {
  const wanted = process.env.FUZZ_RUNS ?? '';
  assert.match(wanted, /^\d*$/, 'FUZZ_RUNS is a number of cases');
  return wanted === '' ? { numRuns: brief, seed: 1 } : { numRuns: Math.max(brief, Number(wanted)) };
}

/**
 * Returns the result of `read`, or undefined if it throws an error that `isRefusal` accepts. Any other error
 * is rethrown.
 */
export function unlessRefused<T>(read: () => T, isRefusal: (error: unknown) => boolean): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isRefusal(error)) return undefined;
    throw error;
  }
}

/**
 * Returns a predicate for errors that have one of these codes, and a message that is safe to display: it is
 * of bounded length, and has no line breaks or other control characters.
 */
export const refusalWith =
  (...codes: readonly ErrorCode[]) =>
  (error: unknown): boolean =>
    error instanceof MpcError &&
    codes.includes(error.code) &&
    error.message.length < 2000 &&
    !/\p{Cc}/u.test(error.message);

// Bytes

/**
 * An offset into data whose length is not known yet. Small offsets are the most frequent, because headers are
 * at the start.
 */
const anyOffset = fc.oneof(fc.nat(48), fc.nat());

/** Boundary values for lengths and counts, encoded in 1, 2, 4 or 8 bytes. */
const extreme = fc
  .tuple(
    fc.constantFrom(1, 2, 4, 8),
    fc.constantFrom(0n, 1n, 0x7fn, 0x80n, 0xffn, 1n << 15n, 1n << 16n, 1n << 22n, 1n << 31n, 1n << 53n, -1n),
    fc.integer({ min: -2, max: 2 }),
  )
  .map(([size, value, offset]) => {
    const bytes = new Uint8Array(8);
    new DataView(bytes.buffer).setBigUint64(0, BigInt.asUintN(64, value + BigInt(offset)));
    return bytes.subarray(8 - size);
  });

/**
 * Heads of CBOR items, with every major type and every form of argument, including the reserved and
 * indefinite forms.
 */
const cborHead = fc
  .tuple(fc.nat(7), fc.oneof(fc.nat(31), fc.constantFrom(24, 25, 26, 27, 31)), extreme)
  .map(([major, info, argument]) => Uint8Array.of((major << 5) | info, ...argument));

/** Random bytes, parts of which look like CBOR. */
export const cborNoise: fc.Arbitrary<Uint8Array> = fc
  .array(fc.oneof(cborHead, fc.uint8Array({ maxLength: 6 })), { maxLength: 12 })
  .map((parts) => concatBytes(...parts));

type Change = (bytes: Uint8Array) => Uint8Array;

const replaced = (bytes: Uint8Array, from: number, to: number, by: Uint8Array): Uint8Array =>
  concatBytes(bytes.subarray(0, from), by, bytes.subarray(Math.min(to, bytes.length)));

const changeOf = (at: number, length: number, other: number, inserted: Uint8Array): readonly Change[] => {
  const within = (bytes: Uint8Array, where = at) => where % (bytes.length + 1);
  return [
    // Flip a bit.
    (bytes) =>
      bytes.length === 0
        ? bytes
        : bytes.with(at % bytes.length, bytes[at % bytes.length]! ^ (1 << (other % 8))),
    // Replace a byte.
    (bytes) => (bytes.length === 0 ? bytes : bytes.with(at % bytes.length, other & 255)),
    // Insert new bytes, or overwrite existing bytes with them.
    (bytes) => replaced(bytes, within(bytes), within(bytes), inserted),
    (bytes) => replaced(bytes, within(bytes), within(bytes) + inserted.length, inserted),
    // Delete a range, duplicate it, or copy it to another offset.
    (bytes) => replaced(bytes, within(bytes), within(bytes) + length, new Uint8Array()),
    (bytes) =>
      replaced(bytes, within(bytes), within(bytes), bytes.slice(within(bytes), within(bytes) + length)),
    (bytes) =>
      replaced(
        bytes,
        within(bytes, other),
        within(bytes, other),
        bytes.slice(within(bytes), within(bytes) + length),
      ),
    // Truncate.
    (bytes) => bytes.slice(0, within(bytes)),
  ];
};

const change: fc.Arbitrary<Change> = fc
  .tuple(
    fc.nat(7),
    anyOffset,
    fc.oneof(fc.nat(8), fc.nat(2000)),
    fc.nat(),
    fc.oneof(extreme, cborHead, fc.uint8Array({ maxLength: 40 })),
  )
  .map(([kind, at, length, other, inserted]) => changeOf(at, length, other, inserted)[kind]!);

/**
 * Generates values of `honest` with one to four corruptions. A value is occasionally left intact, so that the
 * code for accepted input also runs.
 */
export const spoiled = (honest: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(
      honest,
      fc.oneof({ weight: 15, arbitrary: fc.array(change, { minLength: 1, maxLength: 4 }) }, fc.constant([])),
    )
    .map(([bytes, changes]) => changes.reduce((spoilt, each) => each(spoilt), bytes));

/** Like {@link spoiled}, for text. Each character counts as one byte. */
export const spoiledText = (honest: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  spoiled(honest.map((text) => Buffer.from(text, 'latin1'))).map((bytes) =>
    Buffer.from(bytes).toString('latin1'),
  );

/**
 * Generates input to use instead of `honest` bytes: corrupted copies, noise that looks like CBOR, and random
 * bytes.
 */
export const anythingFor = (honest: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc.oneof({ weight: 6, arbitrary: spoiled(honest) }, cborNoise, fc.uint8Array({ maxLength: 300 }));

// Data

/** Property names, including those that have a special meaning in JavaScript. */
const key = fc.oneof(
  fc.string({ maxLength: 8 }),
  fc.constantFrom('__proto__', 'constructor', 'toString', 'length', '0', ''),
);

/** Generates plain data for the codec, including data that is nested more deeply than the codec allows. */
export const plainData: fc.Arbitrary<PlainData> = fc.letrec<{ plain: PlainData }>((tie) => ({
  plain: fc.oneof(
    { maxDepth: 10, depthSize: 'medium' },
    fc.constant(null),
    fc.boolean(),
    fc.maxSafeInteger(),
    fc.string({ maxLength: 20, unit: 'binary' }),
    fc.uint8Array({ maxLength: 40 }),
    fc.array(tie('plain'), { maxLength: 4 }),
    fc.dictionary(key, tie('plain'), { maxKeys: 4, noNullPrototype: true }),
  ),
})).plain;

/** Returns the path of every node in a tree of arrays and objects, starting with the root. */
function pathsOf(tree: unknown, path: readonly PropertyKey[] = []): (readonly PropertyKey[])[] {
  if (typeof tree !== 'object' || tree === null || tree instanceof Uint8Array) return [path];
  const entries: [PropertyKey, unknown][] = Array.isArray(tree) ? [...tree.entries()] : Object.entries(tree);
  return [path, ...entries.flatMap(([name, item]) => pathsOf(item, [...path, name]))];
}

/** Returns a copy of `tree` in which `edit` has been applied to the value at `path`. */
function edited<T>(tree: T, path: readonly PropertyKey[], edit: (old: unknown) => unknown): T {
  const [first, ...rest] = path;
  if (first === undefined) return edit(tree) as T;
  if (Array.isArray(tree)) return tree.with(first as number, edited(tree[first as number], rest, edit)) as T;
  const record = tree as Record<PropertyKey, unknown>;
  return { ...record, [first]: edited(record[first], rest, edit) } as T;
}

/**
 * Generates edits of a value: replace it, nest it, add or remove items or fields, corrupt its bytes, or
 * change a number.
 */
const edit = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<(old: unknown) => unknown> =>
  fc.oneof(
    value.map((other) => () => other),
    fc.constant((old: unknown) => [old]),
    // Values that have a `length`, but are neither arrays nor strings.
    fc.constant((old: unknown) => (Array.isArray(old) ? new Uint8Array(old.length) : old)),
    fc.constant(() => ({ length: { toString: 1 } })),
    fc.constant((old: unknown) => (Array.isArray(old) ? [...old, ...old] : old)),
    fc
      .nat()
      .map((at) => (old: unknown) => (Array.isArray(old) ? old.toSpliced(at % (old.length + 1), 1) : old)),
    fc.tuple(key, value).map(
      ([name, item]) =>
        (old: unknown) =>
          isRecord(old) ? { ...old, [name]: item } : old,
    ),
    fc.nat().map((at) => (old: unknown) => {
      if (!isRecord(old)) return old;
      const entries = Object.entries(old);
      return Object.fromEntries(entries.toSpliced(at % (entries.length + 1), 1));
    }),
    spoiled(fc.constant(new Uint8Array(40))).map(
      (bytes) => (old: unknown) => (old instanceof Uint8Array ? bytes : old),
    ),
    change.map((spoil) => (old: unknown) => {
      if (old instanceof Uint8Array) return spoil(old);
      return typeof old === 'string' ? Buffer.from(spoil(Buffer.from(old))).toString() : old;
    }),
    fc
      .constantFrom(-1, 1, 2 ** 31, 2 ** 53, 0.5, Number.NaN)
      .map((more) => (old: unknown) => (typeof old === 'number' ? old + more : old)),
  );

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

/** Generates trees from `honest` with one to three random edits. Replacement values come from `value`. */
export const spoiledData = <T>(honest: fc.Arbitrary<T>, value: fc.Arbitrary<T>): fc.Arbitrary<T> =>
  fc
    .tuple(honest, fc.array(fc.tuple(fc.nat(), edit(value)), { minLength: 1, maxLength: 3 }))
    .map(([tree, edits]) =>
      edits.reduce((spoilt, [at, each]) => {
        const paths = pathsOf(spoilt);
        return edited(spoilt, paths[at % paths.length]!, each);
      }, tree),
    );

// Memory

/**
 * Returns the total size of the arrays and buffers that `work` allocates, whether or not it keeps them. It
 * counts each allocation as it happens, because the process's memory statistics would miss memory that has
 * already been collected.
 */
export function allocatedBy(work: () => void): number {
  let allocated = 0;
  const count = <T extends ArrayBufferLike | ArrayBufferView>(made: T): T => {
    allocated += made.byteLength;
    return made;
  };
  const counting = <T extends object>(type: T): T =>
    new Proxy(type, {
      construct: (target, [first, ...rest], newTarget) => {
        const made = Reflect.construct(target as never, [first, ...rest], newTarget);
        // A view of an existing buffer allocates no memory.
        return first instanceof ArrayBuffer ? made : count(made);
      },
    });
  const globals = { Uint8Array, ArrayBuffer };
  const { alloc, allocUnsafe, allocUnsafeSlow } = Buffer;
  Object.assign(globalThis, { Uint8Array: counting(Uint8Array), ArrayBuffer: counting(ArrayBuffer) });
  Object.assign(Buffer, {
    alloc: (size: number) => count(alloc(size)),
    allocUnsafe: (size: number) => count(allocUnsafe(size)),
    allocUnsafeSlow: (size: number) => count(allocUnsafeSlow(size)),
  });
  try {
    work();
  } finally {
    Object.assign(globalThis, globals);
    Object.assign(Buffer, { alloc, allocUnsafe, allocUnsafeSlow });
  }
  return allocated;
}

setFlagsFromString('--expose-gc');
const gc = runInNewContext('gc') as () => void;

/**
 * Collects garbage twice. Array buffers are freed on another thread, and the second collection waits for that
 * thread.
 */
function collectGarbage(): void {
  gc();
  gc();
}

/**
 * Returns the size of the array buffers that `work` has allocated and that are still reachable after it
 * returns.
 */
export function keptBy(work: () => void): number {
  collectGarbage();
  const before = process.memoryUsage().arrayBuffers;
  work();
  collectGarbage();
  return process.memoryUsage().arrayBuffers - before;
}
