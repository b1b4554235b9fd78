/**
 * Tests the helpers of the fuzz tests, to show that those tests are able to fail. The helpers must really
 * mutate their input, and must detect memory that is allocated or retained.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { encode, type PlainData } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { allocatedBy, keptBy, plainData, refusalWith, spoiled, spoiledData } from '../support/input/fuzz.js';

const MIB = 1024 * 1024;

test('most mutated values differ from the original, and some do not', async () => {
  const honest = encode({ a: [1, 2, new Uint8Array(40)], b: 'text' });
  const sample = (await fc.sample(spoiled(fc.constant(honest)), { numRuns: 1000 })).map((bytes) =>
    Buffer.compare(bytes, honest),
  );
  const same = sample.filter((difference) => difference === 0).length;
  assert.ok(same > 10 && same < 500, `${same} of 1000`);
});

test('mutations also change the structure of data', async () => {
  const honest: PlainData = { a: [1, 2], b: { c: new Uint8Array(4) } };
  const sample = await fc.sample(spoiledData(fc.constant(honest), plainData), { numRuns: 1000 });
  const shapes = new Set(sample.map((data) => JSON.stringify(data)));
  assert.ok(shapes.size > 100, `${shapes.size} of 1000`);
});

test('detects an allocation even if the memory is not retained', () => {
  const allocators: readonly ((length: number) => Uint8Array | ArrayBuffer)[] = [
    (length) => new Uint8Array(length),
    (length) => new ArrayBuffer(length),
    (length) => Buffer.alloc(length),
    (length) => Buffer.allocUnsafe(length),
    (length) => Buffer.allocUnsafeSlow(length),
  ];
  for (const make of allocators) {
    assert.ok(allocatedBy(() => make(256 * MIB)) >= 256 * MIB, String(make));
    assert.ok(allocatedBy(() => make(1)) < MIB, String(make));
  }
});

test('detects retained memory, and ignores memory that is released', () => {
  const kept: Uint8Array[] = [];
  const flood = (keep: boolean) => () => {
    for (let k = 0; k < 64; k += 1) {
      const bytes = new Uint8Array(MIB);
      if (keep) kept.push(bytes);
    }
  };
  assert.ok(keptBy(flood(true)) >= 64 * MIB);
  assert.ok(keptBy(flood(false)) < MIB);
  assert.equal(kept.length, 64);
});

test('a refusal must have the right code and a printable message', () => {
  const isRefusal = refusalWith('FILE', 'CONFIG');
  assert.ok(isRefusal(new MpcError('CONFIG', 'faulty')));
  for (const error of [
    new Error('faulty'),
    new MpcError('BUG', 'faulty'),
    new MpcError('FILE', 'two\nlines'),
    new MpcError('FILE', 'x'.repeat(5000)),
  ])
    assert.ok(!isRefusal(error), error.message);
});
