/**
 * The routes and CSS of the Cluster page. Its charts of signature counts and signing times are computed from
 * the history.
 */
import { z } from 'zod';
import { memoized } from '../../../../core/memoized.js';
import type { PublicContext } from '../../../../signer/daemon/context.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { parse } from '../../../../signer/service/parse.js';
import type { StoredHistoryEntry } from '../../../../signer/storage/history/entry.js';
import { search } from '../../../../signer/storage/history/search.js';
import { type ConsoleSection, EVERYBODY } from './section.js';

const MINUTE = 60_000;
const SPANS = {
  '1h': { bars: 30, millis: 2 * MINUTE },
  '24h': { bars: 24, millis: 60 * MINUTE },
  '30d': { bars: 30, millis: 24 * 60 * MINUTE },
};
export type ChartSpan = keyof typeof SPANS;

/** The maximum number of requests that are read for one chart. */
const MAX_REQUESTS = 20_000;
/**
 * A chart that took 1 second to compute stays cached for 20 seconds. Otherwise browser windows that keep
 * asking for it could keep the daemon busy.
 */
const CACHE_FACTOR = 20;

const querySchema = z.strictObject({
  span: z.enum(Object.keys(SPANS) as ChartSpan[]).default('24h'),
  /**
   * The number of minutes by which the browser's time zone is behind UTC. The days of the chart begin at
   * midnight in that zone.
   */
  offset: z.coerce.number().int().min(-900).max(900).multipleOf(15).default(0),
});

export interface SigningFigures {
  readonly signed: number;
  /** The number of messages in requests that ended without a signature. */
  readonly unsigned: number;
  /**
   * The median and the maximum signing time, in milliseconds. The signing time starts at the last approval,
   * or at the request's creation if no approver was involved. It ends when the request ends.
   */
  readonly median?: number | undefined;
  readonly slowest?: number | undefined;
}

export interface Chart {
  readonly span: ChartSpan;
  /** The bars, oldest first. `from` is in milliseconds since 1970. */
  readonly bars: readonly (SigningFigures & { readonly from: number })[];
  readonly whole: SigningFigures;
  /**
   * Set if there were too many requests to read. The chart omits the requests that ended before this time.
   */
  readonly cutAt?: string | undefined;
  readonly warnings: readonly string[];
}

class SigningTally {
  #signed = 0;
  #unsigned = 0;
  readonly #times: number[] = [];

  add({ state, messages, people = [], since, time }: StoredHistoryEntry): void {
    if (state !== 'done') this.#unsigned += messages?.length ?? 1;
    else {
      this.#signed += messages?.length ?? 1;
      const begin = Math.max(...[since, ...people.map((each) => each.time)].map(Date.parse));
      this.#times.push(Math.max(0, Date.parse(time) - begin));
    }
  }

  get figures(): SigningFigures {
    const times = this.#times.toSorted((a, b) => a - b);
    const median = times[(times.length - 1) >> 1];
    return { signed: this.#signed, unsigned: this.#unsigned, median, slowest: times.at(-1) };
  }
}

/** Computes a chart. `since` must return the requests that have ended since a given time, newest first. */
export async function chartOf(
  since: (time: string) => AsyncIterable<StoredHistoryEntry> | Iterable<StoredHistoryEntry>,
  { span, offset }: z.output<typeof querySchema>,
  now: number,
  most = MAX_REQUESTS,
): Promise<Omit<Chart, 'warnings'>> {
  const { bars, millis } = SPANS[span];
  // Align the bars with the browser's time zone. The last bar is the one that contains `now`.
  const start = (Math.floor((now - offset * MINUTE) / millis) + 1 - bars) * millis + offset * MINUTE;
  const whole = new SigningTally();
  const tallies = Array.from({ length: bars }, () => new SigningTally());
  let count = 0;
  let cutAt = undefined as string | undefined;
  for await (const entry of since(new Date(start).toISOString())) {
    count += 1;
    if (count > most) {
      cutAt = entry.time;
      break;
    }
    const tally = tallies[Math.floor((Date.parse(entry.time) - start) / millis)];
    if (entry.operation === 'sign' && tally !== undefined) for (const each of [whole, tally]) each.add(entry);
  }
  const drawn = tallies.map(({ figures }, at) => ({ from: start + at * millis, ...figures }));
  return { span, bars: drawn, whole: whole.figures, cutAt };
}

const chartCacheOf = memoized((_: PublicContext, _span: ChartSpan, _offset: number) => ({
  until: Number.NEGATIVE_INFINITY,
  chart: undefined as Promise<Chart> | undefined,
}));

function signatures({ service: { context }, input }: ConsoleCall): Promise<Chart> {
  const { clock, store, signal } = context;
  const query = parse(querySchema, input);
  const kept = chartCacheOf(context, query.span, query.offset);
  const begin = clock.millis();
  if (kept.chart !== undefined && begin < kept.until) return kept.chart;
  const warnings: string[] = [];
  const options = {
    folder: store.folder,
    signal,
    warn: (warning: string): void => void warnings.push(warning),
  };
  kept.until = Number.POSITIVE_INFINITY;
  kept.chart = context
    .synced()
    .then(() => chartOf((since) => search({ since }, options), query, clock.now().getTime()))
    .then((chart) => ({ ...chart, warnings }))
    .finally(() => {
      kept.until = begin + CACHE_FACTOR * (clock.millis() - begin);
    });
  return kept.chart;
}

export const CLUSTER: ConsoleSection = {
  routes: { 'GET /signatures': [EVERYBODY, signatures] },
  style: `
.spans { display: flex; gap: 0.25rem; }
.spans a { padding: 0.25rem 0.625rem; border-radius: 0.5rem; color: var(--quiet); text-decoration: none; white-space: nowrap; }
.spans a[aria-current] { background: var(--accent-wash); color: var(--accent); font-weight: 500; }
.chart { display: block; width: calc(100% - 3.25rem); margin: 1rem 0 1.75rem 3.25rem; overflow: visible; }
.chart + .line { margin-top: 2.75rem; }
.chart + details { margin-top: 2rem; }
.line:has(+ .chart) h3 { font-size: 1em; }
.chart text { fill: var(--quiet); font-size: 0.75rem; }
.chart line { stroke: var(--line); }
.chart .signed, .swatch.signed { fill: var(--accent); background: var(--accent); }
.chart .unsigned, .swatch.unsigned { fill: var(--edge); background: var(--edge); }
.chart line.range { stroke: var(--edge); stroke-width: 2; stroke-linecap: round; }
.swatch { display: inline-block; width: 0.625rem; height: 0.625rem; margin-right: 0.375rem; border-radius: 0.125rem; }
.legend > span + span { margin-left: 1rem; }
.records { font-size: 0.8125rem; }
.records time { color: var(--quiet); }
.records > li { display: flex; flex-wrap: wrap; gap: 0 0.75rem; padding: 0.375rem 0; }
`,
};
