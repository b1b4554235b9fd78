/**
 * Stores the requests that approvers have decided on, exactly as the approvers saw them. They are kept in the
 * journal, which is the daemon's encrypted key-value store. The setting `keepMessages` says for how long.
 */

import { z } from 'zod';
import type { Clock } from '../../../core/clock.js';
import { boundsOf } from '../../../core/clock.js';
import { markSchema } from '../../../policy/content/mark-schema.js';
import type { Journal, JournalTable } from '../../storage/journal/journal.js';
import { describeDecoded } from '../approvals/approval-request.js';
import type { ValidRequest } from '../validate-request.js';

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
      // The decoded form is stored too. Decoding the message again later might give a different result, for
      // example after an upgrade, or after the list of known tokens has changed.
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

/**
 * The key of a request in the journal table. `since` is the time at which the request was stored. No expiry
 * time is stored, so a change of `keepMessages` also applies to the stored requests.
 */
const tableKey = (id: string, since: number): string => `${id} ${since}`;

export class KeptRequests implements Disposable {
  readonly #clock: Clock;
  readonly #setting: () => number | undefined;
  readonly #table: JournalTable<KeptRequest>;
  readonly #storedAt = new Map<string, number>();
  #timer: Disposable | undefined;

  /**
   * `setting` returns the current value of `keepMessages` in milliseconds, or undefined to keep requests
   * forever.
   */
  constructor(journal: Pick<Journal, 'table'>, clock: Clock, setting: () => number | undefined) {
    this.#clock = clock;
    this.#setting = setting;
    this.#table = journal.table('kept requests', keptSchema);
    for (const [id = '', since] of this.#table.keys().map((key) => key.split(' ')))
      this.#storedAt.set(id, Number(since));
    this.sweep();
  }

  /**
   * Stores a request, unless it is already stored or `keepMessages` is 0. Called whenever an approver decides
   * on the request.
   */
  keep({ id, facts: { summary, note }, messages }: ValidRequest): void {
    const now = this.#clock.now().getTime();
    if (this.#storedAt.has(id) || this.#hasExpired(now)) return;
    this.#table.put(tableKey(id, now), {
      summary,
      note,
      messages: messages.map((read) => ({
        kind: read.kind,
        path: [...read.path],
        message: new Uint8Array(read.message),
        ...describeDecoded(read),
        marks: read.marks,
        title: read.title,
      })),
    });
    this.#storedAt.set(id, now);
    this.#planSweep();
  }

  /**
   * Returns a stored request, or undefined if it is unknown or has expired. Throws `FILE` if the journal is
   * damaged.
   */
  get(id: string): KeptRequest | undefined {
    return this.has(id) ? this.#table.get(tableKey(id, this.#storedAt.get(id)!)) : undefined;
  }

  has(id: string): boolean {
    const since = this.#storedAt.get(id);
    return since !== undefined && !this.#hasExpired(since);
  }

  /** Deletes the requests that have expired under the current settings. */
  sweep(): void {
    // `settled` is the earliest time that it can plausibly be. Use it, so that a clock that is ahead does not
    // delete requests early.
    const { settled } = boundsOf(this.#clock);
    for (const [id, since] of this.#storedAt) {
      if (!this.#hasExpired(since, settled)) continue;
      this.#table.delete(tableKey(id, since));
      this.#storedAt.delete(id);
    }
    this.#planSweep();
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
  }

  get #keepMillis(): number {
    return this.#setting() ?? Number.POSITIVE_INFINITY;
  }

  #hasExpired(since: number, time = this.#clock.now().getTime()): boolean {
    return this.#keepMillis === 0 || since + this.#keepMillis <= time;
  }

  #planSweep(): void {
    if (this.#storedAt.size === 0 || this.#keepMillis === Number.POSITIVE_INFINITY) return;
    this.#timer ??= this.#clock.after(SWEEP_MILLIS, () => {
      this.#timer = undefined;
      try {
        this.sweep();
      } catch {
        // The error needs no handling here, because a journal failure shuts the daemon down anyway.
      }
    });
  }
}
