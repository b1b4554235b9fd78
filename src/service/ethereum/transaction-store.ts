/** The transactions that clients have ordered by JSON-RPC, in the journal. Messages and results stay on the disk. */

import { z } from 'zod';
import { boundsOf } from '../../core/clock.js';
import { Condition } from '../../core/condition.js';
import { ERROR_CODES, type ErrorCode, type MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import {
  type SentTransaction,
  TRANSACTION_STATES,
  type TransactionState,
} from '../../core/sent-transaction.js';
import type { PublicContext } from '../../daemon/context.js';
import { transactionField } from '../../storage/audit/fields.js';
import type { Table } from '../../storage/journal/journal.js';

const headSchema = z.strictObject({
  /** The access key id of the client, and the hash by which its repeated call finds the transaction. */
  owner: z.string(),
  name: z.string(),
  chain: z.int(),
  /** The account: its address in lower case, the id of its key, and the path. */
  from: z.string(),
  key: z.string(),
  path: z.string().optional(),
  /** Whether the daemon sends the signed transaction to the node. */
  sends: z.boolean(),
  /** In decimal digits. */
  nonce: z.string(),
  /** Who has chosen the nonce: the client, or the daemon, which may choose another one if it is `movable`. */
  nonceIs: z.enum(['given', 'filled', 'movable']),
  /** A hash of what the transaction does, without nonce, gas and fees. */
  payment: z.string().optional(),
  /** Finds the lasting request. */
  idempotencyKey: z.string(),
  /** The id of its latest request, and of those with other nonces before it. */
  request: z.string().optional(),
  predecessors: z.array(z.string()).optional(),
  /** Milliseconds since 1970: when it was ordered, when it has ended, and when a client was first told the end. */
  since: z.int(),
  ended: z.int().optional(),
  told: z.int().optional(),
  /** The hash was told so late that the caller may have given up, and the client has not asked about it since. */
  late: z.literal(true).optional(),
  /** Of the signed transaction. With `state`, it has entered the outbox. */
  hash: z.string().optional(),
  state: z.enum(TRANSACTION_STATES).optional(),
  /** The node's error, if it has refused the transaction. It stays when the transaction is mined after all. */
  refusal: z.string().optional(),
  /** Whether the signed bytes may have left. Version 0.3.0 did not record that. */
  offered: z.boolean().optional(),
  /** The daemon never sends them again. */
  stopped: z.literal(true).optional(),
  /** The block that has used the nonce, and for which other transaction. */
  block: z.int().optional(),
  replacedBy: z.string().optional(),
  /** Whether that transaction is the same payment with other fees. */
  spedUp: z.boolean().optional(),
  /** The outbox no longer watches the transaction. */
  final: z.boolean().optional(),
});
export type Head = z.output<typeof headSchema>;

const bodySchema = z.union([
  z.strictObject({ message: z.custom<Uint8Array>((value) => value instanceof Uint8Array) }),
  z.strictObject({ result: z.string() }),
  z.strictObject({
    request: z.string(),
    error: z.strictObject({
      code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
      message: z.string(),
      hint: z.string().optional(),
    }),
    isByRules: z.boolean(),
  }),
]);
/** The unsigned transaction while the order is open, and then its end. */
export type Body = z.output<typeof bodySchema>;

export const storedSchema = z.strictObject({
  head: headSchema,
  body: bodySchema,
  signed: z.string().optional(),
});

export class OrderedTransaction {
  behind: SentTransaction['behind'];
  nodeError: string | undefined;
  expiry: Disposable | undefined;
  /** When its first call has arrived, by `Clock.millis`. Unknown after a restart. */
  arrived = Number.NEGATIVE_INFINITY;
  /** Why the node does not have the signed transaction yet. */
  trouble: MpcError | undefined;
  /** Settles when the daemon has withdrawn the request and decided what follows, or cannot withdraw it. */
  moving: Promise<void> | undefined;
  /** Changes with `trouble`, and at the end. */
  readonly news = new Condition();

  constructor(
    readonly id: string,
    public head: Head,
  ) {}

  get request(): string {
    return this.head.request ?? '';
  }
}

/** How long an end is kept that a caller has received. A node keeps a transaction whose nonce is not due for so long. */
const KEPT_MILLIS = 3 * 3_600_000;

/** The transactions of one account share their nonces, whichever client orders them. */
export const accountOf = ({ chain, from }: Pick<Head, 'chain' | 'from'>): string => `${chain} ${from}`;

const nonceOf = (head: Head): string => `${accountOf(head)} ${head.nonce}`;

type PaymentFields = Pick<Head, 'owner' | 'chain' | 'from' | 'payment'>;
const paymentOf = (head: PaymentFields): string => `${head.owner} ${accountOf(head)} ${head.payment}`;

type Index = Map<string, Set<OrderedTransaction>>;

function setIn(index: Index, key: string, ordered: OrderedTransaction, isMember: boolean): void {
  const all = index.get(key) ?? new Set();
  if (isMember) index.set(key, all.add(ordered));
  else if (all.delete(ordered) && all.size === 0) index.delete(key);
}

export class TransactionStore {
  /** The alerts of the outboxes, by account. */
  readonly problems = new Map<string, string>();
  readonly #context: PublicContext;
  readonly #table: Table<z.output<typeof storedSchema>>;
  /** The last states of transactions, by the ids of their requests. They outlast the orders. */
  readonly #outcomes: Table<SentTransaction>;
  readonly #byName = new Map<string, OrderedTransaction>();
  readonly #byRequest = new Map<string, OrderedTransaction>();
  readonly #byAccount: Index = new Map();
  readonly #active: Index = new Map();
  readonly #byNonce: Index = new Map();
  readonly #byPayment: Index = new Map();
  readonly #lateByHash: Index = new Map();

  constructor(context: PublicContext) {
    this.#context = context;
    this.#table = context.journal.table('ethereum transactions', storedSchema);
    this.#outcomes = context.journal.table('ethereum outcomes', transactionField);
    for (const id of this.#table.keys()) {
      const head = this.#table.get(id)?.head;
      if (head !== undefined) this.#track(this.#index(new OrderedTransaction(id, head)));
    }
    // Version 0.4.0 did not watch a refused transaction, and let its entry expire.
    for (const each of this.all.filter(({ head }) => head.state === 'refused' && head.refusal === undefined))
      this.advance(each, 'refused', { refusal: this.#outcomes.getIfIntact(each.request)?.nodeError ?? '' });
  }

  get all(): OrderedTransaction[] {
    return [...this.#byAccount.values()].flatMap((all) => [...all]);
  }

  ofRequest(id: string): OrderedTransaction | undefined {
    return this.#byRequest.get(id);
  }

  /** The field `transaction` of the request `id`. */
  describe(id: string): SentTransaction | undefined {
    const ordered = this.ofRequest(id);
    if (ordered === undefined || !isWatched(ordered)) return this.#outcomes.getIfIntact(id);
    const { head, behind, nodeError } = ordered;
    return isPending(ordered)
      ? { ...summaryOf(head), stopped: head.stopped, behind, nodeError }
      : outcomeOf(head);
  }

  /** The latest transaction of that name. */
  named(name: string): OrderedTransaction | undefined {
    return this.#byName.get(name);
  }

  /** The oldest first. */
  of(account: string): OrderedTransaction[] {
    return [...(this.#byAccount.get(account) ?? [])];
  }

  /** Those whose nonce is not known to be used. A busy account has far more of the others. */
  activeOf(account: string): OrderedTransaction[] {
    return [...(this.#active.get(account) ?? [])];
  }

  /** The oldest first. */
  withNonce(account: string, nonce: bigint): OrderedTransaction[] {
    return [...(this.#byNonce.get(`${account} ${nonce}`) ?? [])];
  }

  /** The orders in which a client has had a payment sent, the oldest first. */
  ofPayment(payment: PaymentFields): OrderedTransaction[] {
    return [...(this.#byPayment.get(paymentOf(payment)) ?? [])];
  }

  /** The orders that are `late`, by their own hash or that of their replacement. */
  lateWithHash(hash: string): OrderedTransaction[] {
    return [...(this.#lateByHash.get(hash) ?? [])];
  }

  /** `undefined` when its time is over. */
  bodyOf({ id }: OrderedTransaction): Body | undefined {
    return this.#table.get(id)?.body;
  }

  add(head: Head, message: Uint8Array): OrderedTransaction {
    this.#table.put(head.idempotencyKey, { head, body: { message } });
    return this.#index(new OrderedTransaction(head.idempotencyKey, head));
  }

  /** The signed transaction in hex, while the outbox watches it. */
  signedOf({ id }: OrderedTransaction): string | undefined {
    return this.#table.get(id)?.signed;
  }

  /** Reads the journal only for what is not given. So a failed read cannot part an order from a request that has been made. */
  change(ordered: OrderedTransaction, fields: Partial<Head>, body?: Body, signed?: string): void {
    const head = { ...ordered.head, ...fields };
    const isComplete = body !== undefined && (signed !== undefined || !isWatched({ head }));
    const stored = isComplete && this.#table.has(ordered.id) ? { body, signed } : this.#table.get(ordered.id);
    if (stored === undefined) return;
    const kept = isWatched({ head }) ? (signed ?? stored.signed) : undefined;
    this.#table.put(ordered.id, { head, body: body ?? stored.body, signed: kept }, this.#keptUntil(head));
    const isNews = head.state !== ordered.head.state || head.replacedBy !== ordered.head.replacedBy;
    this.#byRequest.delete(ordered.request);
    if (head.nonce !== ordered.head.nonce) setIn(this.#byNonce, nonceOf(ordered.head), ordered, false);
    this.#placeLate(ordered, false);
    ordered.head = head;
    this.#place(ordered, true);
    this.#track(ordered);
    if (isNews && head.state !== undefined)
      this.#context.record({ event: 'transaction', request: ordered.request, transaction: summaryOf(head) });
    ordered.news.changed();
  }

  /** Moves a transaction of the outbox to `state`, and ends its order with the answer that follows from it. */
  advance(ordered: OrderedTransaction, state: TransactionState, fields: Partial<Head> = {}): void {
    if (state === ordered.head.state && Object.keys(fields).length === 0) return;
    const { request } = ordered;
    const head = { ...ordered.head, ...fields, state };
    // A caller that was told of a refusal has yet to learn that the payment is made, unless its retry tells it.
    if (
      ordered.head.state === 'refused' &&
      !paidBy(ordered.head) &&
      paidBy(head) &&
      !this.#isRetried(ordered)
    )
      [head.told, head.ended] = [undefined, undefined];
    const error = failureOf(head);
    if (!isWatched({ head }))
      this.#outcomes.put(request, outcomeOf(head), this.#now + this.#context.settings.keepResultsMillis);
    const body =
      error === undefined ? { result: head.replacedBy ?? head.hash! } : { request, error, isByRules: false };
    this.change(ordered, { ...head, ended: head.ended ?? this.#now }, body);
  }

  #isRetried(ordered: OrderedTransaction): boolean {
    const { head } = ordered;
    return (
      this.ofPayment(head).findLast((each) => each.head.nonce === head.nonce && mayPay(each)) !== ordered
    );
  }

  /** Ends the sending. A transaction whose bytes never left is withdrawn, now or when it is signed. */
  stop(ordered: OrderedTransaction): void {
    const { head } = ordered;
    const rivals = this.withNonce(accountOf(head), BigInt(head.nonce));
    // The transactions that it was to replace are not sent again either.
    const older = head.offered && !head.stopped ? rivals.slice(0, rivals.indexOf(ordered)) : [];
    for (const each of older.filter(isPending)) this.stop(each);
    if (ordered.head.state === 'queued' && !ordered.head.offered) this.advance(ordered, 'withdrawn');
    else this.change(ordered, { stopped: true });
  }

  /** Gives up on a transaction about whose used nonce the node tells nothing. */
  abandonIfOld(ordered: OrderedTransaction): void {
    if (boundsOf(this.#context.clock).settled > ordered.head.since + this.#context.settings.keepResultsMillis)
      this.advance(ordered, ordered.head.state!, { final: true, stopped: true });
  }

  /** Forgets a transaction for which nobody was asked. */
  remove(ordered: OrderedTransaction): void {
    this.#table.delete(ordered.id);
    this.#forget(ordered);
  }

  #index(ordered: OrderedTransaction): OrderedTransaction {
    this.#byName.set(ordered.head.name, ordered);
    this.#place(ordered, true);
    return ordered;
  }

  #place(ordered: OrderedTransaction, isKept: boolean): void {
    const account = accountOf(ordered.head);
    setIn(this.#byAccount, account, ordered, isKept);
    setIn(
      this.#active,
      account,
      ordered,
      isKept && (isOpen(ordered) || isPending(ordered) || isUnexplained(ordered)),
    );
    setIn(this.#byNonce, nonceOf(ordered.head), ordered, isKept);
    setIn(this.#byPayment, paymentOf(ordered.head), ordered, isKept && ordered.head.sends);
    this.#placeLate(ordered, isKept);
  }

  #placeLate(ordered: OrderedTransaction, isKept: boolean): void {
    const { late, hash, replacedBy } = ordered.head;
    for (const each of late ? [hash, replacedBy] : [])
      if (each !== undefined) setIn(this.#lateByHash, each, ordered, isKept);
  }

  #keptUntil(head: Head): number | undefined {
    if (head.ended === undefined || isWatched({ head })) return undefined;
    const isUnheard = head.told === undefined && (head.hash ?? paidBy(head)) !== undefined;
    return (
      (head.late ? head.told! : head.ended) +
      Math.max(KEPT_MILLIS, isUnheard ? this.#context.settings.keepResultsMillis : 0)
    );
  }

  /** Keeps the order in memory for as long as the journal has it. */
  #track(ordered: OrderedTransaction): void {
    this.#byRequest.set(ordered.request, ordered);
    ordered.expiry?.[Symbol.dispose]();
    if (this.#keptUntil(ordered.head) === undefined) return;
    ordered.expiry = this.#context.clock.after(KEPT_MILLIS, () =>
      this.#table.has(ordered.id) ? this.#track(ordered) : this.#forget(ordered),
    );
  }

  get #now(): number {
    return boundsOf(this.#context.clock).latest;
  }

  #forget(ordered: OrderedTransaction): void {
    const { name } = ordered.head;
    if (this.#byName.get(name) === ordered) this.#byName.delete(name);
    this.#byRequest.delete(ordered.request);
    this.#place(ordered, false);
  }
}

export const isOpen = ({ head }: OrderedTransaction): boolean => head.ended === undefined;

/** Whether the transaction is in the outbox, and its nonce is not known to be used. */
export const isPending = ({ head }: Pick<OrderedTransaction, 'head'>): boolean =>
  !head.final && (head.state === 'queued' || head.state === 'sent');

/** Whether the transaction is in the outbox. */
export const isWatched = ({ head: { state, final } }: Pick<OrderedTransaction, 'head'>): boolean =>
  !final && state !== undefined && state !== 'withdrawn';

/** Whether the node has refused the transaction, and no transaction is known to have used its nonce. A node may have kept it. */
export const isUnexplained = ({ head }: OrderedTransaction): boolean =>
  head.state === 'refused' && !head.final && head.block === undefined;

/** Whether the order keeps its nonce from other payments. */
export const holdsNonce = (ordered: OrderedTransaction): boolean =>
  isOpen(ordered) || (isWatched(ordered) && !isUnexplained(ordered));

/** Whether the order may still make its payment, or has left the daemon, or has ended with a hash. */
export const mayPay = (ordered: OrderedTransaction): boolean =>
  isOpen(ordered) || ordered.head.offered === true || ordered.head.spedUp === true;

/** The hash of the transaction in a block that is the payment of an order: its own, or the same with other fees. */
export const paidBy = ({ state, hash, spedUp, replacedBy }: Head): string | undefined =>
  state === 'mined' || state === 'reverted' ? hash : spedUp ? replacedBy : undefined;

/** The store of a daemon. It serves `cancel` and `requests` also while the settings name no API. */
export const transactionsOf = memoized((context: PublicContext) => new TransactionStore(context));

const summaryOf = ({ hash, nonce, state, replacedBy }: Head): SentTransaction => ({
  hash: hash!,
  nonce: Number(nonce),
  state: state!,
  replacedBy,
});

const outcomeOf = (head: Head): SentTransaction => ({
  ...summaryOf(head),
  nodeError: head.state === 'refused' ? head.refusal : undefined,
});

/** The error that callers get in the place of the hash. */
export function failureOf(head: Head): { code: ErrorCode; message: string; hint: string } | undefined {
  const { state, hash, nonce, stopped, refusal, replacedBy } = head;
  if (paidBy(head) !== undefined) return undefined;
  // No hint tells the caller to give the nonce: it may be another payment's by then.
  const but = `the transaction ${hash} is signed, but`;
  if (state === 'replaced' || replacedBy !== undefined)
    return {
      code: 'DISAGREEMENT',
      message: `${but} ${replacedBy ?? 'another transaction'} has used its nonce ${nonce}`,
      hint: 'look at that transaction before you pay again',
    };
  if (state === 'refused')
    return {
      code: 'UNDECIDED',
      message: `${but} the node refuses it: ${refusal}`,
      hint: `a node may keep it until the nonce ${nonce} is used, so do not pay in another way: remove the cause and repeat this call, which pays at most once`,
    };
  if (state === 'withdrawn')
    return {
      code: 'INTERRUPTED',
      message: `${but} was withdrawn before it was sent`,
      hint: 'to pay after all, repeat this call',
    };
  if (!stopped) return undefined;
  return {
    code: 'UNDECIDED',
    message: `${but} its sending was stopped, and a node may have it`,
    hint: `do not pay again: once the chain has used the nonce ${nonce}, the same call gets the outcome`,
  };
}
