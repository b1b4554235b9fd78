/**
 * Remembers that a peer has cancelled a request, if that request is not in this party's audit log. The peer
 * might later restart from an old copy of its state folder, and send the request again. This party must then
 * tell the peer that the request was cancelled.
 */
import { z } from 'zod';
import type { PartyName } from '../../../core/errors.js';
import { longestLifetimeOf } from '../../config/settings.js';
import type { JournalTable } from '../../storage/journal/journal.js';
import type { ParticipantContext } from './peer-request.js';

/**
 * The maximum number of cancellations that are kept for each peer. A limit is needed because a peer can
 * report arbitrary ids. The oldest cancellations are dropped first.
 */
export const MAX_CANCELLATIONS = 1_024;

type CancellationsContext = Pick<ParticipantContext, 'journal' | 'audit' | 'clock' | 'settings'>;

export class UnloggedCancellations {
  readonly #context: CancellationsContext;
  readonly #table: JournalTable<true>;
  /** The keys in the table, by peer, oldest first. */
  readonly #keys = new Map<PartyName, Set<string>>();

  constructor(context: CancellationsContext) {
    this.#context = context;
    this.#table = context.journal.table('cancellations', z.literal(true));
  }

  has(from: PartyName, id: string): boolean {
    return this.#table.has(`${from} ${id}`);
  }

  /**
   * Stores a cancellation until the request would have expired here. Does nothing if the audit log knows the
   * request.
   */
  add(from: PartyName, id: string): void {
    const { audit, clock, settings } = this.#context;
    if (audit.unfinished().has(id) || audit.begun(from).has(id) || this.has(from, id)) return;
    const keys =
      this.#keys.get(from) ?? new Set(this.#table.keys().filter((key) => key.startsWith(`${from} `)));
    this.#keys.set(from, keys.add(`${from} ${id}`));
    this.#table.put(`${from} ${id}`, true, clock.now().getTime() + longestLifetimeOf(settings));
    const [oldest] = keys;
    if (keys.size <= MAX_CANCELLATIONS) return;
    keys.delete(oldest!);
    this.#table.delete(oldest!);
  }
}
