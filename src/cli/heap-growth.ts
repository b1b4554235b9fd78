/** How far the heap of a daemon may grow between two full garbage collections. */
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/**
 * A small heap may grow to three times its size. V8 would choose a factor of 1.1 to 4, by how fast
 * objects are made. It overlooks the megabytes of messages, and then collects three times a second under load.
 * Measured with and without the flag in turns (Node.js 20, `ot`): it saves 8 to 10 % of the CPU of a signature with 64 requests at a
 * time; with one at a time, no gain is clear. A daemon under load holds 30 to 50 MB more.
 */
const MOST_PERCENT = 200;

/** Thousands of waiting requests make the heap large. Beyond so many bytes it grows by a tenth only. */
const LARGE_BYTES = 192 * 1024 * 1024;
const LEAST_PERCENT = 10;

/** The growth, in percent, of a heap in which so many bytes are in use. */
const growthOf = (bytes: number): number =>
  Math.min(MOST_PERCENT, Math.max(LEAST_PERCENT, Math.round((100 * (LARGE_BYTES - bytes)) / bytes)));

/** Sets the growth for the whole process, and again after each full collection. */
export function steerHeapGrowth(): void {
  let percent = 0;
  const set = (next: number): void => {
    if (next !== percent) setFlagsFromString(`--heap-growing-percent=${next}`);
    percent = next;
  };
  set(MOST_PERCENT);
  new PerformanceObserver((entries) => {
    const kinds = entries
      .getEntries()
      .map((entry) => (entry.toJSON().detail as NodeGCPerformanceDetail).kind);
    if (kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR))
      set(growthOf(getHeapStatistics().used_heap_size));
  }).observe({ entryTypes: ['gc'] });
}
