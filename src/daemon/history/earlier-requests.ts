/**
 * Remembers in which requests this party has seen each payment id. A dishonest requester could have one id
 * approved and paid twice, and need not store a claim for it. So the source is this party's own audit log,
 * and the history that is derived from it.
 */
import { setImmediate } from 'node:timers/promises';
import { HashIndex } from '../../core/hash-index.js';
import { BlockFile } from '../../storage/files/blocks.js';
import { lineIn, type StoredHistoryEntry } from '../../storage/history/entry.js';
import { unwrittenLines } from '../../storage/history/from-logs.js';
import { monthFile, monthsIn, newestLine } from '../../storage/history/months.js';
import { nameOfPayment } from '../../storage/history/payments.js';

/** The history is read as far back as an id is kept, which is 400 days. */
const MONTHS = 15;

/** A small history is read at once. After this many blocks, other work gets a turn after each. */
const BLOCKS_AT_ONCE = 32;

interface Tag {
  readonly id: string;
  readonly replaces?: unknown;
  readonly request?: unknown;
}

/** A request as the audit log lists it. Each of the `items` ends with its path, if it has one. */
interface LoggedPayments {
  readonly key?: string | undefined;
  readonly items?: readonly string[] | undefined;
  readonly payments?: readonly (Tag | undefined)[] | undefined;
}

/** A replacement, and the signing of a row of a payment request, ask for no further payment. */
export const asksToPay = (tag: Tag | undefined): tag is Tag =>
  tag !== undefined && tag.replaces === undefined && tag.request === undefined;

const rowsOf = ({ key, items, payments = [] }: LoggedPayments): (readonly [id: string, text: string])[] =>
  payments.flatMap((tag, at) =>
    asksToPay(tag) ? [[tag.id, nameOfPayment(key, items?.[at]?.split(' ')[3], tag.id)]] : [],
  );

/** 96 bits of a request's id are too many for a requester to give two requests the same. */
const numbersOf = (id: string): number[] => [0, 8, 16].map((at) => Number.parseInt(id.slice(at, at + 8), 16));

export class EarlierRequests {
  readonly #index = new HashIndex(3);
  #history: 'unread' | 'reading' | 'read' | 'unreadable' = 'unread';

  constructor(
    private readonly folder: string,
    unfinished: ReadonlyMap<string, { readonly request: LoggedPayments }>,
    private readonly signal: AbortSignal,
  ) {
    for (const [id, { request }] of unfinished) this.add(id, request);
  }

  add(id: string, request: LoggedPayments): void {
    for (const [, text] of rowsOf(request)) this.#index.add(text, numbersOf(id));
  }

  /**
   * Returns the payment ids of the request `id` that other requests have too, by the first digits of such a
   * request. The first call begins to read the history. Until that is done, `isComplete` is false.
   */
  of(
    id: string,
    request: LoggedPayments,
  ): { readonly shared: Map<string, Set<string>>; readonly isComplete: boolean } {
    const [rows, shared] = [rowsOf(request), new Map<string, Set<string>>()];
    if (rows.length > 0 && this.#history === 'unread') void this.#readHistory();
    for (const [payment, text] of rows)
      for (const numbers of this.#index.find(text)) {
        const other = numbers.map((each) => each.toString(16).padStart(8, '0')).join('');
        if (!id.startsWith(other)) shared.set(other, (shared.get(other) ?? new Set<string>()).add(payment));
      }
    return { shared, isComplete: rows.length === 0 || this.#history === 'read' };
  }

  async #readHistory(): Promise<void> {
    this.#history = 'reading';
    try {
      let blocks = 0;
      for (const lines of this.#blocks()) {
        for (const { id, key, messages = [] } of lines)
          for (const { path, payment } of messages)
            if (asksToPay(payment)) this.#index.add(nameOfPayment(key, path, payment.id), numbersOf(id));
        if (++blocks > BLOCKS_AT_ONCE) await setImmediate(undefined, { signal: this.signal });
      }
      this.#history = 'read';
    } catch {
      this.#history = 'unreadable';
    }
  }

  /** Lines move from the log to the files, so reading the log first misses none. */
  *#blocks(): Generator<Pick<StoredHistoryEntry, 'id' | 'key' | 'messages'>[]> {
    for (const lines of unwrittenLines(this.folder, newestLine(this.folder)))
      yield lines.filter((line) => 'id' in line);
    for (const month of monthsIn(this.folder).slice(0, MONTHS)) {
      using file = new BlockFile(monthFile(this.folder, month));
      for (const block of file.backwards())
        yield block
          .toString()
          .split('\n')
          .flatMap((text) => (text.includes('"payment":') && lineIn(text)) || [])
          .filter((line) => 'id' in line);
    }
  }
}
