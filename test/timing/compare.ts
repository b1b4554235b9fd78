/**
 * Tests whether the duration of an operation depends on its secret. The method is that of Reparaz, Balasch,
 * Verbauwhede, "Dude, is my code constant time?" (DATE 2017). It times a fixed secret and random secrets in
 * random order, and compares the times with Welch's t-test. The slowest samples are cropped at several
 * thresholds, because pauses such as garbage collection are unrelated to the secret.
 */
import { randomInt } from 'node:crypto';

/**
 * Prepares the operation, with the fixed secret or with a random one, and returns a function that runs it.
 * Only that function is timed.
 */
export type Operation = (isFixed: boolean) => () => unknown;

export interface Comparison {
  /** Mean time of the operation, microseconds. */
  readonly micros: number;
  /**
   * How much longer the operation takes with the fixed secret, in microseconds. `uncertainty` is half the
   * width of the 95 % confidence interval.
   */
  readonly difference: number;
  readonly uncertainty: number;
  /**
   * Welch's t, from the cropping where its magnitude is largest. If it is beyond ±{@link LEAK}, the time
   * depends on the secret.
   */
  readonly t: number;
}

/** The threshold for t that the paper uses. One test in 100,000 exceeds it by chance. */
export const LEAK = 4.5;

/**
 * The croppings: for each, the fraction of the fastest samples that is kept. On a busy machine, only a few
 * samples are undisturbed.
 */
const KEPT = [1, 0.99, 0.95, 0.9, 0.75, 0.5, 0.25, 0.1] as const;
/**
 * The cropping whose times are reported. Narrower croppings can detect a difference, but underestimate its
 * size.
 */
const REPORTED = KEPT.indexOf(0.9);

/**
 * A cropping is ignored if it keeps fewer samples than this for the fixed secret or for the random ones. A
 * difference that is large enough to cause this still shows in the other croppings.
 */
const MIN_SAMPLES = 10;

/**
 * Returns the CPU time of this process in milliseconds, with microsecond precision. Unlike wall-clock time,
 * it does not advance while other processes run. A peer would see the same differences, but with more noise.
 */
function processorMillis(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/**
 * The minimum duration of a sample. A faster operation is repeated until it takes this long, because the
 * clock is not precise enough for shorter times.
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

/**
 * Whether more than half of the runs have found a difference. A single run is not enough, because it may have
 * been disturbed.
 */
export const leaks = (runs: readonly Comparison[]): boolean =>
  2 * runs.filter(({ t }) => Math.abs(t) > LEAK).length > runs.length;

/**
 * Measures `operation` for `millis` milliseconds on the clock `now`. A slow operation gets more time, because
 * too few samples would look like the absence of a leak.
 */
export function measure(operation: Operation, millis: number, now = processorMillis): Comparison {
  const repeats = repeatsOf(operation, millis / 10, now);
  const times: Readonly<Record<'fixed' | 'random', number[]>> = { fixed: [], random: [] };
  const hasTooFew = (): boolean => Math.min(times.fixed.length, times.random.length) < 3 * MIN_SAMPLES;
  for (const end = now() + millis; now() < end || hasTooFew();) {
    const isFixed = randomInt(2) === 0;
    const run = operation(isFixed);
    const start = now();
    for (let count = 0; count < repeats; count += 1) run();
    times[isFixed ? 'fixed' : 'random'].push((now() - start) / repeats);
  }
  return compareTimes(times.fixed, times.random);
}

/**
 * Warms the operation up so that it gets compiled, and returns how often it must be repeated in one sample.
 */
function repeatsOf(operation: Operation, millis: number, now: () => number): number {
  let fastest = Number.POSITIVE_INFINITY;
  for (const end = now() + millis; now() < end;) {
    const run = operation(randomInt(2) === 0);
    const start = now();
    run();
    fastest = Math.min(fastest, now() - start);
  }
  return Math.ceil(SAMPLE_MILLIS / Math.max(fastest, SAMPLE_MILLIS / 1000));
}
