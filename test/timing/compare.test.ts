// Tests the timing measurement itself. It uses a simulated clock, because a real one would make the outcome
// depend on the machine.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareTimes, LEAK, measure, type Operation } from './compare.js';
import { controls, operations } from './operations.js';

/**
 * Measures a simulated operation that takes 1 ms plus up to 0.2 ms of noise. With the fixed secret, it takes
 * `leak` ms longer. One call in 20 stalls for up to 50 ms.
 */
function measured(leak: number, millis = 20_000) {
  let [time, seed] = [0, 1];
  const random = (): number => {
    seed = (seed * 48271) % 2147483647;
    return seed / 2147483647;
  };
  const operation: Operation = (isFixed) => () => {
    time += 1 + 0.2 * random() + (isFixed ? leak : 0) + (random() < 0.05 ? 50 * random() : 0);
  };
  return measure(operation, millis, () => time);
}

test('detects a 2 % timing difference despite stalls, and reports none if there is none', () => {
  const { t, difference, uncertainty } = measured(0.02);
  assert.ok(t > 2 * LEAK, `t = ${t}`);
  assert.ok(difference > 5 && difference < 40 && uncertainty < 5, `${difference} ± ${uncertainty}`);
  // The choice between the fixed and a random secret is random, so this assertion can fail by chance, about
  // once in millions of runs.
  assert.ok(Math.abs(measured(0).t) < 2 * LEAK);
});

test('measures for longer if the time is too short for enough samples', () => {
  const { t, difference } = measured(1, 5);
  assert.ok(t > LEAK && Number.isFinite(difference), `t = ${t}, difference = ${difference}`);
});

test("computes Welch's t statistic", () => {
  // The means are 1.55 and 2.55, and both variances are 0.0917. Without cropping, t = −1 / √(2 · 0.0917 / 10)
  // = −7.385.
  const times = Array.from({ length: 10 }, (_, k) => 1.1 + k / 10);
  const { t } = compareTimes(
    times,
    times.map((time) => time + 1),
  );
  assert.ok(Math.abs(t + 7.385) < 0.001, `t = ${t}`);
});

test('every timed operation runs, with both the fixed and a random secret', () => {
  for (const operation of Object.values({ ...controls(), ...operations() }))
    for (const isFixed of [true, false]) operation(isFixed)();
});
