/**
 * Finds payments that may be paid twice under different ids, or from different accounts. Each party searches
 * its own claims, through an index in memory.
 */

import type { Clock } from '../../core/clock.js';
import { HashIndex, quickHash } from '../../core/hash-index.js';
import { decimal } from '../../policy/content/amount.js';
import type { FormerPayees } from '../../signer/daemon/approvals/former-payees.js';
import {
  bindsOrder,
  boundOf,
  chosenOf,
  closingOf,
  nameOf,
  type Order,
} from '../../signer/daemon/extension/claim.js';
import type { Duplicate, Payment } from '../../signer/public-types/payment.js';
import { unlessFileFails } from '../../signer/storage/files/files.js';
import type { ClaimStore } from '../claims/claim-store.js';
import {
  endingsOf,
  formerPrefixesOf,
  invoicePrefixOf,
  invoicesIn,
  lastWordOf,
  normalInvoiceOf,
  stemOf,
} from '../ids/invoice-ids.js';
import { firstAttemptOf } from '../ids/payment-attempts.js';

const WINDOW_MILLIS = 30 * 86_400_000;

/** Bounds a search that meets only equal payments that have failed, or are rows of the same call. */
const MAX_READ = 3_000;

/** A payment without `since` is made now. Equal payments up to `usualUntil` were earlier salaries. */
type Row = Pick<Payment, 'from' | 'id' | 'chain' | 'asset' | 'amount' | 'to'> &
  Partial<Pick<Payment, 'since' | 'state' | 'payee'>> & { readonly usualUntil?: number | undefined };

/** What duplicates have in common. An id belongs to one account, but any can pay an invoice. */
const TEXTS = {
  id: ({ from, id }) => `id ${from} ${id}`.toLowerCase(),
  content: ({ chain, to, amount, asset }) => `content ${chain} ${to.toLowerCase()} ${amount} ${asset}`,
} satisfies Record<Duplicate['same'], (row: Row) => string>;

/** The suffixes of an id's first attempts. */
const ATTEMPTS = ['', '#2', '#3', '#4', '#5', '#6', '#7', '#8', '#9'];

/** What the attempts to pay one invoice from several accounts have in common. */
const invoiceOf = ({ id, to }: Pick<Row, 'id' | 'to'>): string => `invoice ${to} ${stemOf(id)}`.toLowerCase();

/** What the attempts to pay one invoice from Send have in common. Their ids begin with the payee. */
const sentText = (id: string): string => `sent ${stemOf(id)}`;

/** What a payment to `to` has in common with an invoice number that its id may end in. */
const endingText = (to: string, word: string): string => `ending ${to.toLowerCase()} ${word}`;

/** What the payments of one invoice have in common, however its number is written. */
const numberText = ({ id, to, payee = to, client }: Pick<Order, 'id' | 'to' | 'payee' | 'client'>): string =>
  `number ${to} ${normalInvoiceOf(id, payee, client)}`;

const rowOf = ({ from, id, chain, asset, units, decimals, to }: Order): Row => ({
  from,
  id,
  chain,
  asset,
  to,
  amount: decimal(BigInt(units), decimals),
});

const exactly = ({ from, id }: Pick<Row, 'from' | 'id'>): string => `${from.toLowerCase()} ${id}`;

export class Duplicates {
  readonly #store: ClaimStore;
  readonly #clock: Clock;
  readonly #former: FormerPayees;
  readonly #names: string[] = [];
  /** An entry has a position in `#names`, then the content's hash for an id, or the seconds for a content. */
  readonly #index = new HashIndex(2);

  constructor(store: ClaimStore, clock: Clock, former: FormerPayees) {
    this.#store = store;
    this.#clock = clock;
    this.#former = former;
  }

  /**
   * Returns for each row a likely duplicate: an earlier one of the rows, or a payment for which `isVisible`
   * holds.
   */
  of(rows: readonly Row[], isVisible: (order: Order) => boolean = () => true): (Duplicate | undefined)[] {
    const now = this.#clock.now().getTime();
    const own = new Set(rows.map(exactly));
    const isOther = (order: Order): boolean => isVisible(order) && !own.has(exactly(order));
    const earlier = new Map<string, Pick<Order, 'from' | 'id' | 'since'>>();
    const found: (Duplicate | undefined)[] = rows.map(() => undefined);
    const timed = rows.map((row, at) => ({ row, at, since: row.since ? Date.parse(row.since) : now }));
    for (const { row, at, since } of timed.sort((a, b) => a.since - b.since))
      for (const same of row.state === 'failed' ? [] : (['id', 'content'] as const)) {
        const text = TEXTS[same](row);
        const isNear = (time: number): boolean => same === 'id' || Math.abs(time - since) <= WINDOW_MILLIS;
        const isUnusual = (order: Order): boolean =>
          isOther(order) && (same === 'id' || order.since > (row.usualUntil ?? -1));
        const before = earlier.get(text);
        const invoice = same === 'id' ? this.#ofSameInvoice(row, isOther) : undefined;
        const other =
          invoice ??
          (same === 'id' ? this.#inOtherAccount(row, isOther) : undefined) ??
          (before && isNear(before.since) ? before : this.#find(same, text, isNear, isUnusual));
        earlier.set(text, { from: row.from.toLowerCase(), id: row.id, since });
        const from = other?.from === row.from.toLowerCase() ? undefined : other?.from;
        found[at] ??= other && {
          id: other.id,
          from,
          since: new Date(other.since).toISOString(),
          same,
          ...(invoice && { isInvoice: true }),
          ...(invoice?.by !== undefined && invoice.file === undefined && { isSent: true }),
          ...(invoice && this.#isRejected(invoice) && { isRejected: true }),
        };
      }
    return found;
  }

  /** Returns the rows, each with its `duplicateOf`. */
  mark<R extends Row>(rows: readonly R[], isVisible: (order: Order) => boolean): R[] {
    return this.of(rows, isVisible).map((duplicateOf, at) => Object.assign({}, rows[at]!, { duplicateOf }));
  }

  /**
   * Yields the other payments, also failed ones, of the invoice that the row's id stands for. Of two such
   * ids, at least one is from Send.
   */
  *ofInvoice({ id, to, payee }: Pick<Row, 'id' | 'to' | 'payee'>): Generator<Order> {
    const present = payee === undefined ? [] : [invoicePrefixOf(payee)];
    const prefixes = [...new Set([...present, ...formerPrefixesOf(this.#former, to.toLowerCase())])];
    const addresses = this.#former.lineageOf(to.toLowerCase());
    const isSent = (each: string): boolean => prefixes.some((prefix) => each.startsWith(prefix));
    for (const invoice of invoicesIn(id, prefixes)) {
      for (const prefix of prefixes)
        for (const order of this.#ordersAt(sentText(prefix + invoice)))
          if (stemOf(order.id) === prefix + invoice)
            if (present.includes(prefix) || addresses.includes(order.to.toLowerCase())) yield order;
      for (const address of isSent(id) ? addresses : [])
        for (const order of this.#ordersAt(endingText(address, lastWordOf(invoice))))
          if (order.to.toLowerCase() === address && invoicesIn(order.id, prefixes).includes(invoice))
            yield order;
    }
  }

  /** Returns the id of the first attempt. An id such as `order#42` is a retry only if `order` exists. */
  firstIdOf(order: Order): string {
    const id = firstAttemptOf(order.id);
    return id !== undefined && this.#store.get(nameOf({ ...order, id })) ? id : order.id;
  }

  /**
   * Yields each of the new `orders` with each other payment of its invoice, in any account: an earlier one of
   * the `orders`, one of the `unclaimed` orders, or a stored payment that has not failed.
   */
  *rivalsOf(orders: readonly Order[], unclaimed: readonly Order[]): Generator<[Order, Order]> {
    const textOf = (order: Order): string => numberText({ ...order, id: this.firstIdOf(order) });
    const unstored = Map.groupBy(unclaimed, textOf);
    for (const order of orders) {
      const id = this.firstIdOf(order);
      const addresses = this.#former.lineageOf(order.to);
      const names = [order.payee, ...addresses.flatMap((each) => this.#former.namesOf(each))];
      const texts = addresses.flatMap((to) => names.map((payee) => numberText({ ...order, id, to, payee })));
      for (const text of new Set(texts)) {
        for (const other of unstored.get(text) ?? []) yield [order, other];
        for (const other of this.#ordersAt(text))
          if (textOf(other) === text && this.#unlessFailed(nameOf(other))) yield [order, other];
      }
      unstored.getOrInsert(textOf(order), []).push(order);
    }
  }

  *#ordersAt(text: string): Generator<Order> {
    let read = 0;
    for (const [position] of this.#index.find(text)) {
      if (++read > MAX_READ) return;
      const order = unlessFileFails(() => this.#store.get(this.#names[position!]!))?.order;
      if (order) yield order;
    }
  }

  #find(
    same: Duplicate['same'],
    text: string,
    isNear: (time: number) => boolean,
    isOther: (order: Order) => boolean,
  ): Order | undefined {
    let read = 0;
    for (const [position, seconds] of this.#index.find(text)) {
      if (!isNear(1000 * seconds!)) continue;
      if (++read > MAX_READ) break;
      const order = unlessFileFails(() => this.#unlessFailed(this.#names[position!]!));
      if (order && isOther(order) && TEXTS[same](rowOf(order)) === text) return order;
    }
    return undefined;
  }

  /** Returns the open or paid attempt of another account that has tried to pay this id to this payee. */
  #inOtherAccount(row: Row, isOther: (order: Order) => boolean): Order | undefined {
    const invoice = invoiceOf(row);
    for (const tried of this.#ordersAt(invoice)) {
      if (tried.from === row.from.toLowerCase() || !isOther(tried) || invoiceOf(tried) !== invoice) continue;
      // A retry may have corrected the payee.
      for (const suffix of ATTEMPTS) {
        const order = unlessFileFails(() =>
          this.#unlessFailed(nameOf({ ...tried, id: stemOf(tried.id) + suffix })),
        );
        if (order) return order;
      }
    }
    return undefined;
  }

  /**
   * Returns an open or paid payment of the row's invoice, or else one that was rejected in the row's account.
   * A new id would escape that rejection, while a retry needs people anyway.
   */
  #ofSameInvoice(row: Row, isOther: (order: Order) => boolean): Order | undefined {
    const others = [...this.ofInvoice(row)].filter(isOther);
    const isRetry = firstAttemptOf(row.id) !== undefined;
    return (
      others.find((order) => unlessFileFails(() => this.#unlessFailed(nameOf(order)))) ??
      others.find((order) => !isRetry && order.from === row.from.toLowerCase() && this.#isRejected(order))
    );
  }

  #isRejected(order: Order): boolean {
    const { cause } = closingOf(chosenOf(unlessFileFails(() => this.#store.get(nameOf(order))))) ?? {};
    return cause === 'rejected' || cause === 'file-rejected';
  }

  #unlessFailed(name: string): Order | undefined {
    const claim = this.#store.get(name);
    if (claim === undefined || !bindsOrder(claim) || (claim.isChosen && !boundOf(claim))) return undefined;
    return this.#store.progressOf(name)?.mined?.state === 'failed' ? undefined : claim.order;
  }

  add(name: string, order: Order): void {
    const row = rowOf(order);
    const id = TEXTS.id(row);
    const content = TEXTS.content(row);
    // A claim changes several times, and an abandoned one can get another order.
    const check = quickHash(content);
    for (const [position, other] of this.#index.find(id))
      if (other === check && this.#names[position!] === name) return;
    const position = this.#names.push(name) - 1;
    this.#index.add(id, [position, check]);
    this.#index.add(invoiceOf(row), [position, 0]);
    for (const each of new Set([order.id, firstAttemptOf(order.id) ?? order.id]))
      this.#index.add(numberText({ ...order, id: each }), [position, 0]);
    for (const word of endingsOf(order.id)) this.#index.add(endingText(order.to, word), [position, 0]);
    if (order.id.includes(':')) this.#index.add(sentText(order.id), [position, 0]);
    // The window of a request that has waited for approvers begins earlier than today's.
    if (order.since > this.#clock.now().getTime() - 2 * WINDOW_MILLIS)
      this.#index.add(content, [position, Math.floor(order.since / 1000)]);
  }
}
