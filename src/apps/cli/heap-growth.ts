/**
 * Controls how much a daemon's heap may grow between two garbage collections. A fixed flag cannot do this:
 * the growth that suits a small heap takes one of 300 MB to the systemd unit's limit of 1 GB.
 */
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';

/**
 * The largest allowed growth, in percent: a small heap may grow to three times its size.
 *
 * By default, V8 chooses a growth factor between 1.1 and 4, based on how fast objects are allocated. V8 does
 * not count the daemon's large message buffers in that rate. So it chooses too small a factor, and runs three
 * full collections a second under load.
 *
 * The V8 flag `--heap-growing-percent` overrides that choice. These effects of the flag were measured on
 * Node.js 20, signing with oblivious transfer:
 *
 * - With 64 concurrent requests, a signature needs 8 to 10 % less CPU time.
 * - With one request at a time, there is no clear gain.
 * - A daemon under load uses 30 to 50 MB more memory.
 */
const MAX_GROWTH_PERCENT = 200;

/**
 * A heap above this size may grow by only a tenth. Thousands of waiting requests can make the heap this
 * large.
 */
const LARGE_BYTES = 192 * 1024 * 1024;
const MIN_GROWTH_PERCENT = 10;

/**
 * Returns the allowed growth, in percent, for a heap with `bytes` in use. The heap may grow up to
 * `LARGE_BYTES`, but the result stays between `MIN_GROWTH_PERCENT` and `MAX_GROWTH_PERCENT`.
 */
const growthOf = (bytes: number): number =>
  Math.min(
    MAX_GROWTH_PERCENT,
    Math.max(MIN_GROWTH_PERCENT, Math.round((100 * (LARGE_BYTES - bytes)) / bytes)),
  );

/**
 * The young generation, which has the new objects, stops doubling once it has this size. It then has 32 MB.
 * V8 would go on to 128 MB, which saves a daemon no measurable CPU time.
 *
 * V8 reads its flag for the largest size only at the start of the process, but the growth factor each time.
 */
const YOUNG_BYTES = 24 * 1024 * 1024;

const youngBytes = (): number =>
  getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')?.space_size ?? 0;

/** Returns a function that sets a flag of V8, unless the flag has that value already. */
function setterOf(flag: string): (value: number) => void {
  let current: number | undefined;
  return (value) => {
    if (value !== current) setFlagsFromString(`--${flag}=${value}`);
    current = value;
  };
}

/** Sets the heap growth for the whole process, and adjusts it after each collection. */
export function steerHeapGrowth(): void {
  const setPercent = setterOf('heap-growing-percent');
  const setYoungFactor = setterOf('semi-space-growth-factor');
  setPercent(MAX_GROWTH_PERCENT);
  // The observer cannot run while modules are being loaded, so nothing would stop the doubling until then.
  setYoungFactor(1);
  new PerformanceObserver((entries) => {
    setYoungFactor(youngBytes() < YOUNG_BYTES ? 2 : 1);
    const kinds = entries
      .getEntries()
      .map((entry) => (entry.toJSON().detail as { readonly kind: number }).kind);
    if (kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR))
      setPercent(growthOf(getHeapStatistics().used_heap_size));
  }).observe({ entryTypes: ['gc'] });
}
