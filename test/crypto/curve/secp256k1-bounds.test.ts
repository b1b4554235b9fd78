/**
 * A proof by computation that the floating-point arithmetic of secp256k1 is exact for all inputs.
 *
 * The compiled field and the compiled formulas run here on bounds in the place of words. Words meet only in
 * sums and products, so the same sums and products of their bounds bound the results, and every partial sum.
 * Three things are replaced: `lowOf` and `carryOf` return their largest results, and the factors n lose their
 * signs. Every sum of products ends in one of the two functions, which check it.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

type Field = typeof import('#src/crypto/curve/secp256k1-field.js');
type Points = typeof import('#src/crypto/curve/secp256k1-points.js');

const SIZE_1 = 2 ** 23 + 2 ** 12;

const compiled = (name: string): string =>
  readFileSync(new URL(import.meta.resolve(`#src/crypto/curve/${name}.js`)), 'utf8').replace(
    /\/\*[\s\S]*?\*\/|\/\/.*/g,
    '',
  );

const urlOf = (source: string): string => `data:text/javascript,${encodeURIComponent(source)}`;

function replaced(source: string, pattern: RegExp | string, by: string): string {
  const result = source.replace(pattern, by);
  assert.notEqual(result, source, `${pattern} does not occur`);
  return result;
}

const withoutHelpers = replaced(compiled('secp256k1-field'), /^const (carryOf|lowOf) = .*$/gm, '');

const fieldUrl = urlOf(`
  const checked = (bound) => {
    if (!(bound >= 0 && bound < 0.9 * 2 ** 53)) throw new RangeError('a sum may reach ' + bound);
    return bound;
  };
  const carryOf = (bound) => Math.ceil(checked(bound) / 2 ** 24);
  const lowOf = (bound) => Math.min(checked(bound), 2 ** 23);
  ${replaced(replaced(withoutHelpers, /^import .*$/m, ''), /\bn \* /g, 'Math.abs(n) * ')}`);
const field: Field = await import(fieldUrl);
const points: Points = await import(
  urlOf(replaced(compiled('secp256k1-points'), "'./secp256k1-field.js'", JSON.stringify(fieldUrl)))
);

const ofSize = (size: number): Float64Array => field.element().fill(size * SIZE_1);
const anyPoint = () => ({ X: ofSize(1), Y: ofSize(1), Z: ofSize(1) });

function assertSize1(...elements: Float64Array[]): void {
  for (const bound of elements.flatMap((each) => [...each]))
    assert.ok(bound > 0 && bound <= SIZE_1, `${bound}`);
}

test('words meet only in sums and products, so that bounds can take their place', () => {
  const arithmetic = withoutHelpers
    .slice(withoutHelpers.indexOf('export function times'))
    .replace('(i ^ index) - 1', '')
    .replace('2 * WORDS - 1', '');
  assert.doesNotMatch(arithmetic, /[-/%?]|\bif\b|Math/);
  // The formulas leave all words to the field.
  assert.doesNotMatch(compiled('secp256k1-points'), /\w\[|\bif\b|\?/);
});

test('products of sizes up to 10 are exact, and are reduced to size 1', () => {
  const to = field.element();
  field.multiply(to, ofSize(10), ofSize(1));
  assertSize1(to);
});

test('scaling up to size 100 gives size 1', () => {
  const to = field.element();
  field.scale(to, -100, ofSize(1));
  assertSize1(to);
});

test('the sum and the double of points of size 1 are exact, and have size 1', () => {
  const [sum, mixed, doubled] = [anyPoint(), anyPoint(), anyPoint()];
  points.addAffine(mixed, mixed, ofSize(1), ofSize(1));
  points.add(sum, sum, anyPoint());
  points.double(doubled, doubled);
  assertSize1(...Object.values(sum), ...Object.values(mixed), ...Object.values(doubled));
});

// The last test: it leaves a sum of products behind.
test('the bounds notice coordinates that are too large', () => {
  assert.throws(() => points.add(anyPoint(), { ...anyPoint(), X: ofSize(5) }, anyPoint()), /a sum may reach/);
});
