// The measurement itself, by a clock of the test: a real one would make the outcome depend on the machine.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareTimes, LEAK, measure, type Operation } from './compare.js';
import { operations } from './operations.js';

/**
 * Measures an operation that takes 1 ms, up to 0.2 ms of noise, and `leak` more for the fixed secret; and 1
 * in 20 stalls.
 */
function measured(leak: number) {
  let [time, seed] = [0, 1];
  const random = (): number => {
    seed = (seed * 48271) % 2147483647;
    return seed / 2147483647;
  };
  const operation: Operation = (isFixed) => () => {
    time += 1 + 0.2 * random() + (isFixed ? leak : 0) + (random() < 0.05 ? 50 * random() : 0);
  };
  return measure(operation, 20_000, () => time);
}

test('a difference of a fiftieth is found among interruptions, and none where there is none', () => {
  const { t, difference, uncertainty } = measured(0.02);
  assert.ok(t > 2 * LEAK, `t = ${t}`);
  assert.ok(difference > 5 && difference < 40 && uncertainty < 5, `${difference} ± ${uncertainty}`);
  // Which samples are fixed is random, so this is a matter of chance: one in millions.
  assert.ok(Math.abs(measured(0).t) < 2 * LEAK);
});

test('t is that of Welch', () => {
  // Means 1.55 and 2.55 s, variances 0.0917 each: t = −1 / √(2 · 0.0917 / 10) = −7.385 without cropping
  const times = Array.from({ length: 10 }, (_, k) => 1.1 + k / 10);
  const { t } = compareTimes(
    times,
    times.map((time) => time + 1),
  );
  assert.ok(Math.abs(t + 7.385) < 0.001, `t = ${t}`);
});

test('every operation that is timed works, with either secret', () => {
  for (const operation of Object.values(operations()))
    for (const isFixed of [true, false]) operation(isFixed)();
});
