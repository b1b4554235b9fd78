/**
 * Remembers the messages that approvers have rejected. If a new request contains such a message, the earlier
 * rejection is shown with it. Otherwise a requester could quietly submit the same message again, and hope for
 * other approvers.
 */
import { type EarlierRejection, earlierRejectionSchema } from '../../api/history-schemas.js';
import type { Journal, JournalTable } from '../../storage/journal/journal.js';
import { asksToPay, type LoggedPayments } from './earlier-requests.js';

/** The maximum number of rejected messages that are remembered. The oldest are dropped first. */
const MAX_REJECTED_MESSAGES = 20_000;

const SHOWN = 3;

/**
 * Returns the table's lookup key for each message. It consists only of the signing key's id and the message
 * hash. So a rejected message is recognised even if it comes back with another message type or derivation
 * path. A payment has the hash of its content instead, because its nonce and fees differ in each request.
 */
const tableKeys = ({ key, items = [], payments = [] }: LoggedPayments): string[] =>
  items.map((item, at) => {
    const tag = payments[at];
    return `${key} ${(asksToPay(tag) && tag.terms?.content) || item.split(' ')[1]}`;
  });

export class EarlierRejections {
  readonly #table: JournalTable<EarlierRejection>;
  /** The keys of the table, oldest first. */
  readonly #keys: Set<string>;

  constructor(
    journal: Pick<Journal, 'table'>,
    private readonly most = MAX_REJECTED_MESSAGES,
  ) {
    this.#table = journal.table('rejected messages', earlierRejectionSchema);
    this.#keys = new Set(this.#table.keys());
  }

  /**
   * Stores a rejection for each of the messages. If an earlier request with the same message was rejected
   * too, the new rejection replaces the old one.
   */
  add(rejected: LoggedPayments, rejection: EarlierRejection): void {
    for (const key of tableKeys(rejected)) {
      // The same request can be rejected twice: by a second approver, or again after a restart. Keep the
      // first rejection. If a read error were thrown here, the new one would be logged but not applied.
      if (this.#table.getIfIntact(key)?.id === rejection.id) continue;
      if (this.#keys.delete(key)) this.#table.delete(key);
      this.#table.put(key, rejection);
      this.#keys.add(key);
    }
    for (const oldest of this.#keys) {
      if (this.#keys.size <= this.most) break;
      this.#keys.delete(oldest);
      this.#table.delete(oldest);
    }
  }

  /**
   * Forgets the rejections of the rows that were since signed with approvals. A salary has the same content
   * every month, so one rejected payroll would otherwise mark all later ones.
   */
  forget(approved: LoggedPayments, isSigned: (row: number) => boolean): void {
    for (const [at, key] of tableKeys(approved).entries())
      if (isSigned(at) && this.#keys.delete(key)) this.#table.delete(key);
  }

  /**
   * Returns the latest rejections of any of `messages`, newest first, or undefined if there are none.
   * Rejections of the request `id` itself are left out.
   */
  of(id: string, messages: LoggedPayments): EarlierRejection[] | undefined {
    if (this.#keys.size === 0) return undefined;
    const found = new Map<string, EarlierRejection>();
    // The rejection of a request that was not open here comes without its payments.
    for (const key of new Set([messages, { ...messages, payments: [] }].flatMap(tableKeys))) {
      const rejection = this.#table.get(key);
      if (rejection !== undefined && rejection.id !== id) found.set(rejection.id, rejection);
    }
    const newestFirst = [...found.values()].sort((one, other) => other.time.localeCompare(one.time));
    return found.size === 0 ? undefined : newestFirst.slice(0, SHOWN);
  }
}
