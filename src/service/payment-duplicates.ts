/**
 * Warns of payments that may be paid twice under different ids, and of ids that several requests have. The
 * warnings decide nothing. Each party finds duplicates among its own claims, through an index in memory.
 */
import { setTimeout } from 'node:timers/promises';
import { decimal } from '../content/amount.js';
import { HashIndex, quickHash } from '../core/hash-index.js';
import type { Duplicate, Payment } from '../core/payment.js';
import { duplicateText, quotedId } from '../core/payment-error.js';
import { boundOf, type Order } from '../daemon/claims/claim.js';
import type { ClaimStore } from '../daemon/claims/claim-store.js';
import { bindsOrder } from '../daemon/claims/votes.js';
import type { PublicContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import { asksToPay } from '../daemon/history/earlier-requests.js';
import { unlessFileFails } from '../storage/files/files.js';
import type { ListedRequest } from './open-requests.js';

const WINDOW_MILLIS = 30 * 86_400_000;

/** The first reading pauses after this many claims, for long enough that the daemon's start gets on. */
const [CLAIMS_PER_TURN, PAUSE_MILLIS] = [500, 20];

/** Bounds a search that meets only equal payments that have failed, or are rows of the same call. */
const MAX_READ = 3_000;

/** The maximum number of warnings of one kind that a request shows. */
const MAX_SHOWN = 5;

/** A payment without `since` is made now. */
type Row = Pick<Payment, 'from' | 'id' | 'chain' | 'asset' | 'amount' | 'to'> &
  Partial<Pick<Payment, 'since' | 'state'>>;

/** What duplicates have in common. An id belongs to one account, but any can pay an invoice. */
const TEXTS = {
  id: ({ from, id }) => `id ${from} ${id}`.toLowerCase(),
  content: ({ chain, to, amount, asset }) => `content ${chain} ${to.toLowerCase()} ${amount} ${asset}`,
} satisfies Record<Duplicate['same'], (row: Row) => string>;

const rowOf = ({ from, id, chain, asset, units, decimals, to }: Order): Row => ({
  from,
  id,
  chain,
  asset,
  to,
  amount: decimal(BigInt(units), decimals),
});

const exactly = ({ from, id }: Pick<Row, 'from' | 'id'>): string => `${from.toLowerCase()} ${id}`;

type Context = Pick<PublicContext, 'clock' | 'signal'>;

export class Duplicates {
  /** Whether all stored claims are in the index. */
  isComplete = false;
  readonly #store: ClaimStore;
  readonly #context: Context;
  readonly #names: string[] = [];
  /** An entry has a position in `#names`, then the content's hash for an id, or else the time in seconds. */
  readonly #index = new HashIndex(2);

  constructor(store: ClaimStore, context: Context) {
    this.#store = store;
    this.#context = context;
    store.watchers.add((name, { order }) => this.#add(name, order));
    void this.#readClaims();
  }

  /**
   * Returns for each row a likely duplicate that has not failed: an earlier one of the rows, or a payment for
   * which `isVisible` holds.
   */
  of(rows: readonly Row[], isVisible: (order: Order) => boolean = () => true): (Duplicate | undefined)[] {
    const now = this.#context.clock.now().getTime();
    const own = new Set(rows.map(exactly));
    const isOther = (order: Order): boolean => isVisible(order) && !own.has(exactly(order));
    const earlier = new Map<string, Pick<Order, 'from' | 'id' | 'since'>>();
    const found: (Duplicate | undefined)[] = rows.map(() => undefined);
    const timed = rows.map((row, at) => ({ row, at, since: row.since ? Date.parse(row.since) : now }));
    for (const { row, at, since } of timed.sort((a, b) => a.since - b.since))
      for (const same of row.state === 'failed' ? [] : (['id', 'content'] as const)) {
        const text = TEXTS[same](row);
        const isNear = (time: number): boolean => same === 'id' || Math.abs(time - since) <= WINDOW_MILLIS;
        const before = earlier.get(text);
        const other = before && isNear(before.since) ? before : this.#find(same, text, isNear, isOther);
        earlier.set(text, { from: row.from.toLowerCase(), id: row.id, since });
        const from = other?.from === row.from.toLowerCase() ? undefined : other?.from;
        found[at] ??= other && { id: other.id, from, since: new Date(other.since).toISOString(), same };
      }
    return found;
  }

  /** Returns the rows, each with its `duplicateOf`. */
  mark<R extends Row>(rows: readonly R[], isVisible: (order: Order) => boolean): R[] {
    return this.of(rows, isVisible).map((duplicateOf, at) => Object.assign({}, rows[at]!, { duplicateOf }));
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

  #unlessFailed(name: string): Order | undefined {
    const claim = this.#store.get(name);
    if (claim === undefined || !bindsOrder(claim) || (claim.isChosen && !boundOf(claim))) return undefined;
    return this.#store.progressOf(name)?.mined?.state === 'failed' ? undefined : claim.order;
  }

  #add(name: string, order: Order): void {
    const row = rowOf(order);
    const [id, content] = [TEXTS.id(row), TEXTS.content(row)];
    // A claim changes several times, and an abandoned one can get another order.
    const check = quickHash(content);
    for (const [position, other] of this.#index.find(id))
      if (other === check && this.#names[position!] === name) return;
    const position = this.#names.push(name) - 1;
    this.#index.add(id, [position, check]);
    // The window of a request that has waited for approvers begins earlier than today's.
    if (order.since > this.#context.clock.now().getTime() - 2 * WINDOW_MILLIS)
      this.#index.add(content, [position, Math.floor(order.since / 1000)]);
  }

  async #readClaims(): Promise<void> {
    for (const [at, name] of this.#store.names().reverse().entries()) {
      if (at > 0 && at % CLAIMS_PER_TURN === 0) await setTimeout(PAUSE_MILLIS);
      if (this.#context.signal.aborted) return;
      const order = unlessFileFails(() => this.#store.get(name))?.order;
      if (order !== undefined) this.#add(name, order);
    }
    this.isComplete = true;
  }
}

const ALL = new WeakMap<Daemon, Duplicates>();

/** The first call begins to read the claims, the latest first. */
export function duplicatesOf(daemon: Daemon, context: Context): Duplicates {
  if (!ALL.has(daemon)) ALL.set(daemon, new Duplicates(daemon.claims.store, context));
  return ALL.get(daemon)!;
}

const shown = (lines: readonly string[], what: string): string[] => [
  ...lines.slice(0, MAX_SHOWN),
  ...(lines.length > MAX_SHOWN ? [`there are ${lines.length - MAX_SHOWN} more ${what}`] : []),
];

/** Returns the warnings for the approvers of a request. Its content is what this party has decoded. */
export function paymentWarningsOf(
  daemon: Daemon,
  context: PublicContext,
  { request, valid, since }: ListedRequest,
): string[] | undefined {
  const { id, content, facts } = request;
  const payments = content.operation === 'sign' ? content.items.map(({ payment }) => payment) : [];
  const rows = (valid?.messages ?? []).flatMap(
    ({ signer: from, facts: { chain, asset, amount, to } }, at) => {
      const tag = payments[at];
      return asksToPay(tag) && from && typeof chain === 'number' && asset && amount && to?.[0]
        ? { from, id: tag.id, chain, asset, amount, to: to[0], since: since.toISOString() }
        : [];
    },
  );
  const { shared, isComplete } = context.earlierRequests.of(id, { ...facts, payments });
  const repeated = Array.from(shared, ([other, [id, ...more]]) => {
    const ids =
      more.length === 0 ? `id ${quotedId(id!)} is` : `ids ${quotedId(id!)} and ${more.length} more are`;
    return `the payment ${ids} also in the request ${other.slice(0, 16)}: if that is signed, this one can pay again`;
  });
  const duplicates = duplicatesOf(daemon, context);
  const likely = duplicates
    .of(rows)
    .flatMap((other, at) => (other ? duplicateText(rows[at]!.id, other) : []));
  const isUnsure = !isComplete || (rows.length > 0 && !duplicates.isComplete);
  const warnings = [
    ...shown(repeated, 'such requests'),
    ...shown(likely, 'likely duplicates'),
    ...(isUnsure
      ? [`${context.self} has not read all earlier payments yet, so it may miss a duplicate`]
      : []),
  ];
  return warnings.length > 0 ? warnings : undefined;
}
