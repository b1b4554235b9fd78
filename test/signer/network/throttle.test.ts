import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { Throttle } from '#src/signer/network/throttle.js';

beforeEach(() => mock.timers.enable({ apis: ['setTimeout'] }));
afterEach(() => mock.timers.reset());

/**
 * Creates a throttle that lets two items of each category through per second, and a list of what it has
 * written.
 */
function throttled() {
  const written: (readonly [item: string, count: number])[] = [];
  const throttle = new Throttle<string>((item, count) => written.push([item, count]), {
    atOnce: 2,
    millis: 1000,
  });
  return { throttle, written };
}

test('writes the first items immediately, and later the latest one with the count of those held back', () => {
  const { throttle, written } = throttled();
  for (const item of ['a', 'b', 'c', 'd', 'e']) throttle.push('kind', item);
  assert.deepEqual(written.splice(0), [
    ['a', 1],
    ['b', 1],
  ]);
  mock.timers.tick(1000);
  assert.deepEqual(written.splice(0), [['e', 3]]);
  // The summary that was just written counts towards the limit of the next second.
  for (const item of ['f', 'g']) throttle.push('kind', item);
  assert.deepEqual(written.splice(0), [['f', 1]]);
  mock.timers.tick(1000);
  assert.deepEqual(written, [['g', 1]]);
});

test('categories are limited separately, and no summary is written if nothing was held back', () => {
  const { throttle, written } = throttled();
  for (const item of ['a', 'b', 'c']) throttle.push('one', item);
  throttle.push('other', 'd');
  assert.deepEqual(written.at(-1), ['d', 1]);
  for (let second = 0; second < 5; second += 1) mock.timers.tick(1000);
  assert.equal(written.length, 4);
  throttle.push('one', 'e');
  throttle.push('one', 'f');
  assert.deepEqual(written.slice(-2), [
    ['e', 1],
    ['f', 1],
  ]);
});
