// The generated SHAKE256 gives what OpenSSL gives.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { generateShake } from '#src/core/shake.js';
import { either } from '../support/torture.js';

const RATE = 136;
/** Longer inputs enter the module's memory in pieces of this length. */
const PIECE = 64 * RATE;

const shake = generateShake();
const byOpenSsl = (input: Uint8Array, outputLength: number): Buffer =>
  createHash('shake256', { outputLength }).update(input).digest();
const DATA = byOpenSsl(new Uint8Array(), 2_000_000);

const between = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, k) => first + k);

function assertAsOpenSsl(inputLength: number, outputLength: number, parts = 1): void {
  const outputs = new Uint8Array(parts * outputLength);
  shake(DATA.subarray(0, parts * inputLength), outputs, parts);
  const expected = between(1, parts).map((part) =>
    byOpenSsl(DATA.subarray((part - 1) * inputLength, part * inputLength), outputLength),
  );
  assert.equal(toHex(outputs), toHex(Buffer.concat(expected)), `${parts} × ${inputLength} → ${outputLength}`);
}

test('inputs of every length around the rate and the size of a piece hash as in OpenSSL', () => {
  const aroundPieces = [PIECE, 2 * PIECE].flatMap((end) => between(end - RATE - 2, end + RATE + 2));
  for (const length of either([...between(0, 3 * RATE + 2), ...aroundPieces], between(0, 4 * PIECE)))
    assertAsOpenSsl(length, 32);
});

test('an input may be larger than the memory of the module', () => {
  assertAsOpenSsl(DATA.length, 32);
});

test('outputs of every length around the rate are those of OpenSSL', () => {
  for (const length of [...between(1, 3 * RATE + 2), 4096]) assertAsOpenSsl(50, length);
});

test('each part is hashed by itself, without the state or the padding of the one before', () => {
  for (const inputLength of [0, 1, RATE - 1, RATE, RATE + 1, PIECE, PIECE + 1, PIECE + RATE])
    for (const outputLength of [1, RATE, RATE + 1]) assertAsOpenSsl(inputLength, outputLength, 3);
});
