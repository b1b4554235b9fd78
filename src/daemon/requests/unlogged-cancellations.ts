/**
 * Cancellations that peers have told of requests which this party's audit log does not have. An initiator that starts from an old
 * image of its folder would ask for such a request, and must learn of the cancellation then.
 */
import { z } from 'zod';
import type { PartyName } from '../../core/errors.js';
import type { Table } from '../../storage/journal/journal.js';
import type { ParticipantContext } from './peer-request.js';

/** A peer can name any id. So many of each peer are kept, the latest ones. */
export const MAX_CANCELLATIONS = 1_024;

type Context = Pick<ParticipantContext, 'journal' | 'audit' | 'clock' | 'settings'>;

export class UnloggedCancellations {
  readonly #context: Context;
  readonly #table: Table<true>;
  /** The keys in the table by peer, the oldest first. */
  readonly #keys = new Map<PartyName, Set<string>>();

  constructor(context: Context) {
    this.#context = context;
    this.#table = context.journal.table('cancellations', z.literal(true));
  }

  has(from: PartyName, id: string): boolean {
    return this.#table.has(`${from} ${id}`);
  }

  /** Keeps the cancellation until the request would have expired here, unless the log can tell of it. */
  add(from: PartyName, id: string): void {
    const { audit, clock, settings } = this.#context;
    if (audit.unfinished().has(id) || audit.begun(from).has(id) || this.has(from, id)) return;
    const keys =
      this.#keys.get(from) ?? new Set(this.#table.keys().filter((key) => key.startsWith(`${from} `)));
    this.#keys.set(from, keys.add(`${from} ${id}`));
    this.#table.put(`${from} ${id}`, true, clock.now().getTime() + settings.requestTimeoutMillis);
    const [oldest] = keys;
    if (keys.size <= MAX_CANCELLATIONS) return;
    keys.delete(oldest!);
    this.#table.delete(oldest!);
  }
}
