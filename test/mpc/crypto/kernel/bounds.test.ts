// No function of the kernel can overflow, for any input: an interval analysis of the generated binaries.
//
// Each function has a contract here. It takes elements of the stated sizes, and must leave such elements. So
// any sequence of calls is safe. A new function fails this test until it has a contract.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KEPT_BYTES } from '#src/core/webassembly/instance.js';
import { type Decoded, decode, type Instruction } from '../../../support/kernel/decoder.js';
import { ELEMENT_BYTES, limitsOf, PRODUCTS, placeOf } from '../../../support/kernel/elements.js';
import {
  contains,
  exactly,
  type Interval,
  IntervalMachine,
  MASK,
  within,
} from '../../../support/kernel/intervals.js';
import { FIELD_MODULES, type FieldModule } from '../../../support/kernel/modules.js';

/** A number, or the address of words. Words without an interval can have any value. */
type Parameter = number | Words;

interface Words {
  /** The intervals that the function can rely on. */
  readonly before?: Layout;
  /** The intervals that it must leave. Without them, it must not write here. */
  readonly after?: Layout;
}

/** For each function, the lists of parameters that together cover all its calls. */
type Contracts = Readonly<Record<string, readonly (readonly Parameter[])[]>>;

/** The intervals of words, by their offsets. */
type Layout = ReadonlyMap<number, Interval>;

const input = (layout: Layout): Words => ({ before: layout });
const output = (layout: Layout): Words => ({ after: layout });
const updated = (layout: Layout): Words => ({ before: layout, after: layout });
const ANY_BYTES: Layout = new Map();
const range = (length: number): number[] => Array.from({ length }, (_, k) => k);

const elementOf = (modulus: bigint, size: number): Layout =>
  new Map(limitsOf(modulus, size).map((limit, k) => [4 * k, within(limit)]));

const repeated = (layout: Layout, count: number, step: number): Layout =>
  new Map(range(count).flatMap((k) => [...layout].map(([at, word]) => [k * step + at, word] as const)));

function productContracts(modulus: bigint): Contracts {
  const parametersFor = (sizes: readonly number[]): Parameter[] => [
    output(elementOf(modulus, 1)),
    ...sizes.map((size) => input(elementOf(modulus, size))),
  ];
  return Object.fromEntries(Object.entries(PRODUCTS).map(([name, all]) => [name, all.map(parametersFor)]));
}

function pointContracts({ name, modulus }: FieldModule): Contracts {
  const element = elementOf(modulus, 1);
  const coordinates = name.includes('Ed25519') ? 4 : 3;
  const point = repeated(element, coordinates, ELEMENT_BYTES);
  const table = repeated(point, 17, 16 * Math.ceil((coordinates * ELEMENT_BYTES) / 16));
  const scalarWith = (window: number): Words => input(new Map([[0, exactly(window)]]));
  return {
    readPoint: [[output(point), input(ANY_BYTES)]],
    add: [[output(point), input(point), input(point)]],
    double: [[output(point), input(point)]],
    shift: [[updated(point)]],
    applyEndomorphism: [[updated(point)]],
    // Intervals cannot tell that just one of the masks is set, so each window is a case of its own.
    lookUp: range(32).map((window) => [output(point), input(table), scalarWith(window), 0]),
    lift: [[updated(ANY_BYTES)]],
    map: [[output(point), input(ANY_BYTES)]],
    startDivisor: [[output(element)]],
    extendDivisor: [[updated(element), output(element), input(point)]],
    invert: [[updated(element)]],
    writeAffine: [[output(ANY_BYTES), updated(element), input(element), input(point)]],
  };
}

function vectorContracts({ modulus }: FieldModule): Contracts {
  const scalar = elementOf(modulus, 2);
  const to = output(scalar);
  const from = input(scalar);
  // All rounds of a loop have the same code, and find nothing but their items. So one round stands for all.
  const once = (...lists: readonly Words[]): Parameter[][] => [[1, ...lists.flatMap((list) => [list, 0])]];
  return {
    readNumbers: once(to, input(ANY_BYTES)),
    readWide: once(to, input(ANY_BYTES)),
    write: once(output(ANY_BYTES), from),
    add: once(to, from, from),
    subtract: once(to, from, from),
    masked: once(to, input(new Map([[0, MASK]])), from),
    timesR: once(to, from),
    combination: once(to, from, from, from, from),
    dot: once(updated(scalar), from, from),
  };
}

const contractsOf = (module: FieldModule): Contracts => ({
  ...productContracts(module.modulus),
  ...(module.kind === 'points' ? pointContracts : vectorContracts)(module),
});

function assertContract(decoded: Decoded, name: string, parameters: readonly Parameter[]): void {
  const machine = new IntervalMachine(decoded);
  const places = parameters.flatMap((each, k) =>
    typeof each === 'number' ? [] : [{ ...each, at: placeOf(k) }],
  );
  for (const { at, before = ANY_BYTES } of places)
    for (const [offset, word] of before) machine.set(at + offset, word);
  machine.call(
    name,
    parameters.map((each, k) => (typeof each === 'number' ? each : placeOf(k))),
  );

  for (const { at, after = ANY_BYTES } of places)
    for (const [offset, word] of after)
      assert.ok(contains(word, machine.get(at + offset)), `${name} leaves a word that is too large`);
  for (const [address, stored] of machine.written) {
    assert.ok(address >= KEPT_BYTES, `${name} writes to memory that is never wiped`);
    const place = places.findLast(({ at }) => at <= address);
    if (place === undefined) continue;
    assert.ok(place.after, `${name} writes to an input`);
    // An output may take the place of an input, so it must have its size at all times.
    assert.ok(
      contains(place.after.get(address - place.at) ?? stored, stored),
      `${name} stores too large a word`,
    );
  }
}

/** The same module with other code in one function. */
const changed = (decoded: Decoded, name: string, change: (each: Instruction) => Instruction): Decoded => ({
  ...decoded,
  functions: decoded.functions.map((each) =>
    each.name === name ? { ...each, code: each.code.map(change) } : each,
  ),
});

for (const module of FIELD_MODULES) {
  const contracts = contractsOf(module);

  test(`${module.name}: no function overflows, cuts a word, or leaves too large an element`, () => {
    const decoded = decode(module.observe().binary);
    assert.ok(decoded.functions.length > Object.keys(PRODUCTS).length);
    for (const { name } of decoded.functions) {
      assert.ok(contracts[name]?.length, `${name} has no contract`);
      for (const parameters of contracts[name]!) assertContract(decoded, name, parameters);
    }
  });

  test(`${module.name}: the analysis finds factors that are too large, and changed code`, () => {
    const decoded = decode(module.observe().binary);
    const large = input(elementOf(module.modulus, 4));
    assert.throws(
      () => assertContract(decoded, 'multiply', [output(ANY_BYTES), large, large]),
      /a value of 64 bits could overflow/,
    );

    const replaced = (from: bigint, to: bigint): (() => void) => {
      const other = changed(decoded, 'multiply', (each) =>
        each.operation === 'i64.const' && each.immediate === from ? { ...each, immediate: to } : each,
      );
      return () => assertContract(other, 'multiply', contracts.multiply![0]!);
    };
    // Without this constant, the words of a product are from 0 up, and so twice as large.
    assert.throws(replaced(1n << 28n, 0n), /leaves a word that is too large/);
    // A longer mask
    assert.throws(replaced((1n << 29n) - 1n, (1n << 33n) - 1n), /a stored word could be cut/);
  });
}
