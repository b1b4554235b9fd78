/** Requests that people have decided on, as they saw them. The journal keeps them sealed for `keepMessages`. */

import { z } from 'zod';
import { markSchema } from '../../content/mark-schema.js';
import type { Clock } from '../../core/clock.js';
import { boundsOf } from '../../core/clock.js';
import type { Journal, Table } from '../../storage/journal/journal.js';
import { describeReading } from '../approvals/approval-request.js';
import type { ValidRequest } from '../requests/validate-request.js';

const facts = z.record(z.string(), z.unknown());

export const keptSchema = z.strictObject({
  summary: z.string(),
  note: z.string().optional(),
  messages: z.array(
    z.strictObject({
      kind: z.string(),
      path: z.array(z.number()),
      message: z.instanceof(Uint8Array),
      summary: z.string(),
      // A later version or another list of tokens might read the message differently.
      fields: z.array(z.strictObject({ name: z.string(), value: z.string() })),
      marks: z.array(markSchema).optional(),
      title: z.string().optional(),
      facts,
      grave: z.array(z.string()).optional(),
      calls: z.array(z.strictObject({ facts, grave: z.array(z.string()) })).optional(),
      signer: z.string().optional(),
    }),
  ),
});
export type KeptRequest = z.output<typeof keptSchema>;

const SWEEP_MILLIS = 3_600_000;

/** The time is part of the table's key, so that a change of the setting also holds for what is kept already. */
const tableKey = (id: string, since: number): string => `${id} ${since}`;

export class KeptRequests implements Disposable {
  readonly #clock: Clock;
  readonly #setting: () => number | undefined;
  readonly #table: Table<KeptRequest>;
  /** Since when each request is kept, by id. */
  readonly #since = new Map<string, number>();
  #timer: Disposable | undefined;

  /** `setting` tells `keepMessages` in milliseconds. Default: for ever. */
  constructor(journal: Pick<Journal, 'table'>, clock: Clock, setting: () => number | undefined) {
    this.#clock = clock;
    this.#setting = setting;
    this.#table = journal.table('kept requests', keptSchema);
    for (const [id = '', since] of this.#table.keys().map((key) => key.split(' ')))
      this.#since.set(id, Number(since));
    this.sweep();
  }

  /** Keeps a request from the first decision of a person on. */
  keep({ id, facts: { summary, note }, messages }: ValidRequest): void {
    const now = this.#clock.now().getTime();
    if (this.#since.has(id) || this.#isOver(now)) return;
    this.#table.put(tableKey(id, now), {
      summary,
      note,
      messages: messages.map((read) => ({
        kind: read.kind,
        path: [...read.path],
        message: new Uint8Array(read.message),
        ...describeReading(read),
        marks: read.marks,
        title: read.title,
      })),
    });
    this.#since.set(id, now);
    this.#planSweep();
  }

  /** Throws `FILE` when the journal is damaged. */
  get(id: string): KeptRequest | undefined {
    const since = this.#since.get(id);
    return since === undefined || this.#isOver(since) ? undefined : this.#table.get(tableKey(id, since));
  }

  /** Deletes the requests whose time is over by the settings in force. */
  sweep(): void {
    const { settled } = boundsOf(this.#clock);
    for (const [id, since] of this.#since) {
      if (!this.#isOver(since, settled)) continue;
      this.#table.delete(tableKey(id, since));
      this.#since.delete(id);
    }
    this.#planSweep();
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
  }

  get #keepMillis(): number {
    return this.#setting() ?? Number.POSITIVE_INFINITY;
  }

  #isOver(since: number, time = this.#clock.now().getTime()): boolean {
    return this.#keepMillis === 0 || since + this.#keepMillis <= time;
  }

  #planSweep(): void {
    if (this.#since.size === 0 || this.#keepMillis === Number.POSITIVE_INFINITY) return;
    this.#timer ??= this.#clock.after(SWEEP_MILLIS, () => {
      this.#timer = undefined;
      try {
        this.sweep();
      } catch {
        // A journal that has failed ends the daemon by itself.
      }
    });
  }
}
