/** Remembers the messages that people have rejected, so that an asker cannot try them on other people unnoticed. */
import { z } from 'zod';
import type { Journal, Table } from '../../storage/journal/journal.js';

/** So many messages are remembered: the newest ones. */
export const MAX_REJECTED_MESSAGES = 20_000;

/** A request is shown with at most so many earlier rejections. */
const SHOWN = 3;

export const earlierRejectionSchema = z.strictObject({
  /** The request that was rejected. */
  id: z.string(),
  person: z.string(),
  /** When this party learned of the rejection. */
  time: z.iso.datetime(),
  reason: z.string().optional(),
});
export type EarlierRejection = z.output<typeof earlierRejectionSchema>;

/** The key of a request, and its messages as the audit log names them. */
interface Messages {
  readonly key?: string | undefined;
  readonly items?: readonly string[] | undefined;
}

/** The same bytes are the same message, also as another kind or for another derived key. */
const tableKeys = ({ key, items = [] }: Messages): string[] =>
  items.map((item) => `${key} ${item.split(' ')[1]}`);

export class EarlierRejections {
  readonly #table: Table<EarlierRejection>;
  /** The keys of the table, the oldest first. */
  readonly #keys: Set<string>;

  constructor(
    journal: Pick<Journal, 'table'>,
    private readonly most = MAX_REJECTED_MESSAGES,
  ) {
    this.#table = journal.table('rejected messages', earlierRejectionSchema);
    this.#keys = new Set(this.#table.keys());
  }

  /** Takes the place of older rejections of the same messages. */
  add(rejected: Messages, rejection: EarlierRejection): void {
    for (const key of tableKeys(rejected)) {
      // A request that two people reject, or that is rejected again after a restart, keeps its first rejection.
      if (this.#table.get(key)?.id === rejection.id) continue;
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

  /** Rejections of other requests that had a message of the request `id`, the newest first; `undefined` when there is none. */
  of(id: string, messages: Messages): EarlierRejection[] | undefined {
    if (this.#keys.size === 0) return undefined;
    const found = new Map<string, EarlierRejection>();
    for (const key of tableKeys(messages)) {
      const rejection = this.#table.get(key);
      if (rejection !== undefined && rejection.id !== id) found.set(rejection.id, rejection);
    }
    const newestFirst = [...found.values()].sort((one, other) => other.time.localeCompare(one.time));
    return found.size === 0 ? undefined : newestFirst.slice(0, SHOWN);
  }
}
