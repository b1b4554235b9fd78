/**
 * Does the time of an operation depend on its secret? Measured as in Reparaz, Balasch, Verbauwhede, "Dude, is
 * my code constant time?" (DATE 2017): a fixed secret against random ones, in random order, and Welch's
 * t-test of the times. Slow samples are cropped at several places, because garbage collection and the like
 * have nothing to do with the secret.
 */
import { randomInt } from 'node:crypto';

/**
 * Prepares the operation, with the fixed secret or with a random one. Only the call of the result is timed.
 */
export type Operation = (isFixed: boolean) => () => unknown;

export interface Comparison {
  /** Mean time of the operation, microseconds. */
  readonly micros: number;
  /**
   * By how much the fixed secret takes longer, and half the width of the 95 % confidence interval.
   * Microseconds.
   */
  readonly difference: number;
  readonly uncertainty: number;
  /** Welch's t, the largest of all croppings. Beyond ±{@link LEAK}, the time depends on the secret. */
  readonly t: number;
}

/** The threshold of the paper. One test in 100,000 exceeds it by chance. */
export const LEAK = 4.5;

/** Which part of all samples is kept: the fastest. On a busy machine, few of them are undisturbed. */
const KEPT = [1, 0.99, 0.95, 0.9, 0.75, 0.5, 0.25, 0.1] as const;
/** The cropping whose times are reported. The narrower ones find a difference, but make it smaller. */
const REPORTED = KEPT.indexOf(0.9);

/**
 * With fewer samples of one kind there is nothing to compare. Then the difference shows in the other
 * croppings.
 */
const MIN_SAMPLES = 10;

/**
 * Processor time of this process in milliseconds, precise to a thousandth. Unlike the time of day it stands
 * still while other processes run. A peer sees the same differences under more noise.
 */
function processorMillis(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/**
 * Shortest sample. A faster operation is repeated until it takes so long, so that the clock is precise
 * enough.
 */
const SAMPLE_MILLIS = 0.2;

interface Moments {
  readonly mean: number;
  /** Variance of the mean. */
  readonly variance: number;
}

function momentsOf(values: readonly number[]): Moments {
  const count = values.length;
  if (count < MIN_SAMPLES) return { mean: Number.NaN, variance: Number.NaN };
  const mean = values.reduce((sum, value) => sum + value, 0) / count;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  return { mean, variance: squares / (count - 1) / count };
}

/** Compares two lists of times in milliseconds. */
export function compareTimes(fixed: readonly number[], random: readonly number[]): Comparison {
  const sorted = [...fixed, ...random].sort((a, b) => a - b);
  const croppings = KEPT.map((kept): Comparison => {
    const slowest = sorted[Math.ceil(kept * sorted.length) - 1]!;
    const [a, b] = [fixed, random].map((times) => momentsOf(times.filter((time) => time <= slowest)));
    const difference = 1000 * (a!.mean - b!.mean);
    const deviation = 1000 * Math.sqrt(a!.variance + b!.variance);
    const t = difference / deviation;
    return { micros: 500 * (a!.mean + b!.mean), difference, uncertainty: 1.96 * deviation, t };
  });
  const t = croppings.reduce((most, each) => (Math.abs(each.t) > Math.abs(most) ? each.t : most), 0);
  return { ...croppings[REPORTED]!, t };
}

/** Whether most of the runs have found a difference. A single one may have been disturbed. */
export const leaks = (runs: readonly Comparison[]): boolean =>
  2 * runs.filter(({ t }) => Math.abs(t) > LEAK).length > runs.length;

/** Measures `operation` for so many milliseconds of the clock `now`. */
export function measure(operation: Operation, millis: number, now = processorMillis): Comparison {
  const repeats = repeatsOf(operation, millis / 10, now);
  const times: Readonly<Record<'fixed' | 'random', number[]>> = { fixed: [], random: [] };
  for (const end = now() + millis; now() < end; ) {
    const isFixed = randomInt(2) === 0;
    const run = operation(isFixed);
    const start = now();
    for (let count = 0; count < repeats; count += 1) run();
    times[isFixed ? 'fixed' : 'random'].push((now() - start) / repeats);
  }
  return compareTimes(times.fixed, times.random);
}

/** Warms the operation up, so that it is compiled, and returns how often it runs in a sample. */
function repeatsOf(operation: Operation, millis: number, now: () => number): number {
  let fastest = Number.POSITIVE_INFINITY;
  for (const end = now() + millis; now() < end; ) {
    const run = operation(randomInt(2) === 0);
    const start = now();
    run();
    fastest = Math.min(fastest, now() - start);
  }
  return Math.ceil(SAMPLE_MILLIS / Math.max(fastest, SAMPLE_MILLIS / 1000));
}
