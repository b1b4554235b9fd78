import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memoized } from '#src/core/memoized.js';

test('computes a result once for each object and key', () => {
  const made: string[] = [];
  const make = memoized(({ name }: { readonly name: string }, text: string, count: number) => {
    made.push(`${name} ${text} ${count}`);
    return { name };
  });
  const [one, other] = [{ name: 'one' }, { name: 'other' }];
  assert.equal(make(one, 'a', 1), make(one, 'a', 1));
  assert.notEqual(make(one, 'a', 1), make(one, 'a', 2));
  assert.notEqual(make(one, 'a', 1), make(other, 'a', 1));
  assert.deepEqual(made, ['one a 1', 'one a 2', 'other a 1']);
});

test('the place of an object in a mapped array is no part of its key', () => {
  const make = memoized((_: object) => ({}));
  const item = {};
  assert.equal(new Set([make(item), ...[item, item].map(make), ...[item].map(make)]).size, 1);
});
