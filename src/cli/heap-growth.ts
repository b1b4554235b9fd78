/** Controls how much a daemon's heap may grow between two full garbage collections. */
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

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

/** Sets the heap growth for the whole process, and adjusts it after each full collection. */
export function steerHeapGrowth(): void {
  let percent = 0;
  const set = (next: number): void => {
    if (next !== percent) setFlagsFromString(`--heap-growing-percent=${next}`);
    percent = next;
  };
  set(MAX_GROWTH_PERCENT);
  new PerformanceObserver((entries) => {
    const kinds = entries
      .getEntries()
      .map((entry) => (entry.toJSON().detail as NodeGCPerformanceDetail).kind);
    if (kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR))
      set(growthOf(getHeapStatistics().used_heap_size));
  }).observe({ entryTypes: ['gc'] });
}
