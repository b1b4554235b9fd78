/**
 * Handles the transactions that clients submit with `eth_sendTransaction` and `eth_signTransaction`.
 *
 * Tools often time out while a request waits for approval, and then call again. So repeated calls share one
 * transaction, whose nonce, gas and fees are filled in only once. A transaction continues without its
 * callers. It also survives a restart, because it is written to the journal before its durable signing
 * request is created.
 *
 * This folder contains the logic behind the Ethereum JSON-RPC endpoint:
 *
 * - `accounts.ts` maps addresses to keys.
 * - `repeats.ts` distinguishes retries from new payments.
 * - `nonces.ts` and `fill.ts` fill in the nonce, gas and fees.
 * - `signing.ts` waits for the signature.
 * - `outbox.ts` sends signed transactions and watches them, using `stuck.ts` and `inner-failure.ts`.
 * - `transaction-store.ts` keeps the state in the journal.
 * - `chain-node.ts` and `chain-queries.ts` call the node.
 */

import { createHash, randomUUID } from 'node:crypto';
import { transactionHash, unsignedTransaction, withNonce } from '../../content/ethereum/unsigned.js';
import { boundsOf, pause } from '../../core/clock.js';
import { Semaphore } from '../../core/condition.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { behindText } from '../../core/sent-transaction.js';
import { afterStorageFailure } from '../../daemon/requests/request-errors.js';
import { MAX_PREDECESSORS } from '../../storage/audit/fields.js';
import { INTERNAL } from '../clients/client-errors.js';
import { ClientSession, type ClientsContext } from '../clients/session.js';
import { notKept } from '../durable.js';
import { successorKey, turnToEnd } from '../successors.js';
import type { Account } from './accounts.js';
import type { ChainNode, SharedNode } from './chain-node.js';
import { countOf } from './chain-queries.js';
import { feesOf, gasOf, nodeFor, type TransactionOrder } from './fill.js';
import { checkReplacement, freeNonce, giveHeadStart } from './nonces.js';
import { type NonceUse, Outbox, TICK_MILLIS } from './outbox.js';
import { type Payment, Repeats, type Verdict } from './repeats.js';
import { RequestError, signedBy, signingOrder, stillOpen, stillQueued } from './signing.js';
import {
  accountOf,
  failureOf,
  type Head,
  isOpen,
  isPending,
  isWatched,
  type OrderedTransaction,
  type TransactionStore,
  transactionsOf,
} from './transaction-store.js';

export interface TransactionsOptions {
  readonly context: ClientsContext;
  readonly nodeOf: (chain: number) => SharedNode | undefined;
  /** The maximum number of open transactions that one client may have for one account. */
  readonly most: number;
  /**
   * Called if a signed transaction does not reach its node, and for internal errors. These need to be logged,
   * because no caller may be waiting at that time.
   */
  readonly warn: (error: MpcError) => void;
}

/** A caller that waits for the result of a transaction. All calls of a JSON-RPC batch share one caller. */
export interface Caller {
  readonly session: ClientSession;
  /** Aborting this signal ends the wait, but the transaction continues. */
  readonly signal: AbortSignal;
  /** When the call arrived, according to `Clock.millis`. */
  readonly arrived: number;
  /** Registers `act` to be called when the response is sent, provided that the caller is still connected. */
  readonly whenTold: (act: () => void) => void;
}

type Asked = Payment & Pick<Head, 'name' | 'key' | 'path' | 'sends'>;

function hashOf(fields: readonly unknown[]): string {
  const text = JSON.stringify(fields, (_, value) => (typeof value === 'bigint' ? String(value) : value));
  return createHash('sha256').update(text.toLowerCase()).digest('hex');
}

export class Transactions {
  readonly #options: TransactionsOptions;
  readonly #service: ClientsContext['service'];
  readonly #store: TransactionStore;
  readonly #repeats: Repeats;
  /** The transactions whose signing request is still being created, by the hash of their call. */
  readonly #beginning = new Map<string, Promise<OrderedTransaction>>();
  /** One lock per account, so that only one transaction at a time chooses a nonce. */
  readonly #turns = new Map<string, Semaphore>();
  readonly #outboxes = new Map<string, Outbox>();
  /** For each JSON-RPC batch, the call hashes of its payments that have no nonce. */
  readonly #batches = new WeakMap<Caller, Set<string>>();

  /** Resumes the transactions that are stored in the journal. */
  constructor(options: TransactionsOptions) {
    this.#options = options;
    this.#service = options.context.service;
    this.#store = transactionsOf(this.#service.context);
    this.#repeats = new Repeats(this.#store, this.#service.context.clock, ({ head }, node) =>
      this.#outboxOf(head).settle(BigInt(head.nonce), node),
    );
    for (const ordered of this.#store.all) this.#resume(ordered);
  }

  #resume(ordered: OrderedTransaction): void {
    const { owner, idempotencyKey, sends, hash, state, offered } = ordered.head;
    if (state === undefined && (isOpen(ordered) || (sends && hash !== undefined))) {
      const durable = this.#service.daemon.durable.repeated(owner, { idempotencyKey });
      // Restore the request id, and upgrade entries from version 0.3.0. That version sent a transaction as
      // soon as it was signed, so a completed request counts as offered. It stored only the hash once a node
      // had the transaction.
      if (durable !== undefined)
        this.#store.change(ordered, {
          request: durable.id,
          offered: offered ?? durable.state === 'done',
          state: hash === undefined ? undefined : 'sent',
        });
    }
    if (!isOpen(ordered)) this.#watch(ordered);
    else if (ordered.request === '') this.#store.remove(ordered);
    else this.#follow(ordered);
  }

  /**
   * Submits a transaction and waits for its result. If `sends` is true, returns the hash once the node has
   * the transaction. Otherwise returns the signed transaction. Once a signing request exists, errors are
   * thrown as {@link RequestError}.
   */
  async order(caller: Caller, account: Account, order: TransactionOrder, sends: boolean): Promise<string> {
    const { accessKeyId: owner } = caller.session.client;
    const [from, { key, path }, { chain }] = [account.address.toLowerCase(), account, order];
    const name = hashOf([owner, from, sends, order]);
    const payment = hashOf([order.to, order.value, order.data, order.authorizationList]);
    const asked: Asked = { owner, name, chain, from, key, path, sends, payment };
    if (sends && order.nonce === undefined) this.#checkBatch(caller, name);
    try {
      let same = this.#beginning.get(name) ?? this.#repeats.named(name);
      if (same === undefined) {
        same = this.#begin(asked, order, caller.arrived).finally(() => this.#beginning.delete(name));
        this.#beginning.set(name, same);
      }
      return await this.#endOf(await same, caller);
    } catch (cause) {
      const error =
        cause instanceof RequestError
          ? cause
          : afterStorageFailure(cause, this.#store.named(name)?.head.request);
      throw sends && error instanceof MpcError
        ? this.#repeats.afterRefusal(asked, order.nonce, error)
        : error;
    }
  }

  /** Records that the client of `session` has queried the transaction `hash`. */
  askedAbout(session: ClientSession, hash: string): void {
    this.#repeats.asked(session.client.accessKeyId, hash);
  }

  /**
   * Returns the nonce that a tool should use next for the account `from`, given the node's count `pending`.
   * Skips the nonces that the daemon has assigned or is sending. A nonce that a caller chose counts as free
   * until its transaction is signed, so that a rerun of the tool takes the same nonce again.
   */
  nextNonce(node: ChainNode, from: string, pending: bigint, keys: readonly string[]): Promise<bigint> {
    const account = accountOf({ chain: node.chain, from: from.toLowerCase() });
    const counts = ({ head }: OrderedTransaction): boolean =>
      keys.includes(head.key) && (head.nonceIs !== 'given' || head.state !== undefined);
    const withNonce = (nonce: bigint): OrderedTransaction[] =>
      this.#store.withNonce(account, nonce).filter(counts);
    return freeNonce(node, pending, withNonce, this.#service.context.clock);
  }

  /**
   * Rejects a payment without a nonce if its batch already contains an identical one. The two are not retries
   * of each other, but a later retry could not be matched to either of them.
   */
  #checkBatch(caller: Caller, name: string): void {
    const names = this.#batches.get(caller) ?? new Set<string>();
    if (names.has(name))
      throw new MpcError(
        'USAGE',
        'the batch has an equal payment before this one, and only that one is made',
        {
          hint: 'send equal payments one after the other, or give each a nonce',
        },
      );
    this.#batches.set(caller, names.add(name));
  }

  async #endOf(ordered: OrderedTransaction, { signal, arrived, whenTold }: Caller): Promise<string> {
    const { trouble } = ordered;
    const isUndecided = (): boolean => isPending(ordered) && ordered.head.stopped === true;
    await ordered.news
      .until(() => !isOpen(ordered) || isUndecided() || ordered.trouble !== trouble, signal)
      .catch(() => {});
    const { request, head, behind } = ordered;
    // Sending was stopped, but a node may have the transaction. Equal calls get this error until the nonce is
    // used, so that an application that retries does not pay twice.
    if (isUndecided()) throw new RequestError(request, failureOf(head)!);
    if (head.ended === undefined) {
      if (head.state === undefined) throw stillOpen(request);
      if (behind !== undefined) throw stillQueued(request, head, `it ${behindText(behind)}`);
      throw ordered.trouble ?? stillQueued(request, head, 'no node has it yet');
    }
    const body = this.#store.bodyOf(ordered);
    const { clock, synced } = this.#service.context;
    const isHash = head.sends && body !== undefined && 'result' in body;
    await synced();
    whenTold(() => {
      // Mark the result as delivered only if it has not changed. A refused transaction can be mined while the
      // response waits for the other calls of its batch.
      if (ordered.head.ended === head.ended) this.#repeats.told(ordered, isHash, clock.millis() - arrived);
    });
    if (body === undefined || 'message' in body) throw notKept();
    if ('error' in body) throw new RequestError(body.request, body.error);
    if (this.#repeats.isStale(head))
      throw new RequestError(request, {
        code: 'DISAGREEMENT',
        message: `an equal call has made the transaction ${head.replacedBy ?? head.hash} more than an hour ago, and no caller has received its result`,
        hint: 'look at that transaction: the next equal call is a new payment',
      });
    return body.result;
  }

  async #begin(asked: Asked, order: TransactionOrder, arrived: number): Promise<OrderedTransaction> {
    const { clock, signal } = this.#service.context;
    const { owner, chain, from, sends } = asked;
    const { nodeOf, most } = this.#options;
    const [node, account] = [nodeOf(chain), accountOf(asked)];
    using _turn = await this.#turnOf(account);
    const isCancellation = order.to?.toLowerCase() === from && order.value === 0n && order.data === '0x';
    const { earlier, nonce: fixed = order.nonce }: Verdict = sends
      ? await this.#repeats.judge({ ...asked, arrived, isCancellation }, order.nonce, nodeFor('nonce', node))
      : {};
    if (earlier !== undefined) return earlier;
    const all = this.#store.activeOf(account);
    if (all.filter((each) => isOpen(each) && each.head.owner === owner).length >= most)
      throw new MpcError('UNREACHABLE', `the client has ${most} open transactions of this account`, {
        hint: 'ask again when some have ended, or cancel some',
      });
    if (sends && order.nonce !== undefined)
      checkReplacement(asked, isCancellation, this.#store.withNonce(account, order.nonce));
    if (fixed === undefined) await giveHeadStart(all, clock, signal);
    const [nonce, gas, fees] = await Promise.all([
      fixed ?? this.#freeNonce(nodeFor('nonce', node), asked),
      gasOf(order, from, node),
      feesOf(order, node),
    ]);
    const message = await unsignedTransaction({ ...order, nonce, gas, fees });
    const refused = sends ? await this.#repeats.refusedAlike(asked, nonce, message) : undefined;
    if (
      refused !== undefined &&
      (await this.#outboxOf(refused.head).offerAgain(refused, nodeFor('nonce', node)))
    )
      return refused;
    // The daemon must not move two kinds of transactions to another nonce. In a type 4 transaction, a
    // delegation signed by the sender is valid with only one transaction nonce. And the retry of a refused
    // transaction must keep the nonce of that transaction.
    const nonceIs =
      order.nonce !== undefined ? 'given' : order.type === 4 || fixed !== undefined ? 'filled' : 'movable';
    const ordered = this.#store.add(
      {
        ...asked,
        nonce: String(nonce),
        nonceIs,
        idempotencyKey: `json-rpc-${randomUUID()}`,
        since: clock.now().getTime(),
        offered: false,
      },
      message,
    );
    ordered.arrived = arrived;
    try {
      await this.#ask(ordered, message);
    } catch (error) {
      // Keep the entry after `UNDECIDED`. That error means that storage has failed, and the request may still
      // be found at the next start.
      if (asMpcError(error).code !== 'UNDECIDED') this.#store.remove(ordered);
      throw error;
    }
    this.#follow(ordered);
    return ordered;
  }

  async #freeNonce(node: ChainNode, account: Pick<Head, 'chain' | 'from'>): Promise<bigint> {
    const withNonce = (nonce: bigint): OrderedTransaction[] =>
      this.#store.withNonce(accountOf(account), nonce);
    return await freeNonce(
      node,
      await countOf(node, account.from, 'pending'),
      withNonce,
      this.#service.context.clock,
    );
  }

  async #ask(ordered: OrderedTransaction, message: Uint8Array, timeout?: number): Promise<void> {
    const { owner, idempotencyKey, key, path, predecessors } = ordered.head;
    const order = {
      ...signingOrder({ key, path }, 'ethereum', message),
      idempotencyKey,
      detach: true,
      timeout,
    };
    const { id } = await this.#sessionOf(owner).signInPlaceOf(predecessors, order);
    this.#store.change(ordered, { request: id }, { message });
  }

  /** Drives a transaction to its result in the background, unless the daemon stops first. */
  #follow(ordered: OrderedTransaction): void {
    const { signal } = this.#service.context;
    // Create the account's outbox before signing, because the outbox detects when the chain uses the nonce of
    // a waiting request.
    if (this.#options.nodeOf(ordered.head.chain) !== undefined) this.#outboxOf(ordered.head);
    this.#carryOut(ordered).catch(
      (cause: unknown) => signal.aborted || this.#options.warn(asMpcError(cause)),
    );
  }

  async #carryOut(ordered: OrderedTransaction, tries = 3): Promise<void> {
    const { clock, signal } = this.#service.context;
    try {
      if (ordered.head.state === undefined) await this.#sign(ordered);
    } catch (cause) {
      signal.throwIfAborted();
      if (!isOpen(ordered)) return;
      // The error may be only a failed read of the journal. That must not drop a payment that is signed or
      // may still be signed, so try again in those cases.
      const { durable } = this.#service.daemon;
      const isWaiting = durable.isOpen(ordered.request);
      const isSigned = durable.entry(ordered.request)?.state === 'done';
      if (!isWaiting && (!isSigned || tries === 1)) return await this.#fail(ordered, asMpcError(cause));
      await pause(clock, TICK_MILLIS, signal);
      return await this.#carryOut(ordered, isWaiting ? tries : tries - 1);
    }
    this.#watch(ordered);
    while (isOpen(ordered)) await ordered.news.next();
    if (ordered.head.state === 'refused' || ordered.head.state === 'withdrawn')
      await this.#closeGap(ordered.head);
  }

  async #sign(ordered: OrderedTransaction): Promise<void> {
    const signed = await this.#signed(ordered);
    const hash = await transactionHash(signed);
    if (ordered.head.sends) this.#store.change(ordered, { hash, state: 'queued' }, { result: hash }, signed);
    else this.#store.change(ordered, { ended: this.#now, hash }, { result: signed });
  }

  /** Hands a signed transaction to the outbox of its account. */
  #watch(ordered: OrderedTransaction): void {
    if (isPending(ordered) && ordered.head.stopped) this.#store.stop(ordered);
    if (isWatched(ordered)) this.#outboxOf(ordered.head).wake();
  }

  #outboxOf({ chain, from }: Head): Outbox {
    const account = accountOf({ chain, from });
    const { nodeOf, warn } = this.#options;
    const overtaken = (ordered: OrderedTransaction, use: NonceUse): Promise<void> =>
      this.#overtaken(ordered, use);
    const emptied = (): void => void this.#outboxes.delete(account);
    const outbox =
      this.#outboxes.get(account) ??
      new Outbox({ service: this.#service, chain, from, node: nodeOf(chain), warn, overtaken, emptied });
    this.#outboxes.set(account, outbox);
    return outbox;
  }

  async #signed(ordered: OrderedTransaction): Promise<string> {
    for (;;) {
      const { request } = ordered;
      const client = this.#service.clients.withId(ordered.head.owner)?.name ?? 'removed';
      const signing = { request, client, kind: 'ethereum', message: this.#messageOf(ordered) } as const;
      try {
        return await signedBy(this.#service, signing, this.#service.context.signal);
      } catch (error) {
        await ordered.moving;
        if (ordered.request === request) throw error;
      }
    }
  }

  async #fail(ordered: OrderedTransaction, cause: MpcError): Promise<void> {
    const { request } = ordered;
    const durable = this.#service.daemon.durable.find(request);
    if (cause.code === 'BUG' || durable?.state === 'done') this.#options.warn(cause);
    const error = {
      code: cause.code,
      message: cause.code === 'BUG' ? INTERNAL : cause.message,
      hint: cause.hint,
    };
    const isByRules = durable?.end?.isByRules === true;
    this.#store.change(ordered, { ended: this.#now }, { request, error, isByRules });
    await this.#closeGap(ordered.head);
  }

  /**
   * Withdraws a waiting request at all parties, because the chain has used its nonce. If the request is
   * already being signed, it cannot be withdrawn, and the outbox handles the signed transaction.
   */
  async #overtaken(ordered: OrderedTransaction, { nonce, hash, isSame }: NonceUse): Promise<void> {
    const { request } = ordered;
    const { durable } = this.#service.daemon;
    using _ending = await turnToEnd(this.#service, ordered.head.owner, request);
    // The transaction may have been moved to another nonce during the wait above.
    if (ordered.request !== request || BigInt(ordered.head.nonce) !== nonce || !durable.isOpen(request))
      return;
    const reason = `${hash === undefined ? 'another transaction' : `the transaction ${hash}`} has used its nonce ${nonce}`;
    const error = {
      code: isSame ? 'UNDECIDED' : 'DISAGREEMENT',
      message: `the request ${request} was not signed: ${reason}`,
      hint: 'look at that transaction before you pay again',
    } as const;
    const end = (): void =>
      hash !== undefined && isSame && ordered.head.sends
        ? this.#store.change(ordered, { ended: this.#now, replacedBy: hash, spedUp: true }, { result: hash })
        : this.#store.change(ordered, { ended: this.#now }, { request, error, isByRules: false });
    ordered.moving = durable.cancel(request, reason).then(end, () => {});
    await ordered.moving;
  }

  /**
   * Fills a nonce that has become free by moving the waiting transaction with the highest nonce into it. A
   * chain accepts nonces only in sequence, so a gap would block all later transactions.
   */
  async #closeGap(ended: Head): Promise<void> {
    const { daemon } = this.#service;
    const [node, account] = [this.#options.nodeOf(ended.chain), accountOf(ended)];
    using _turn = await this.#turnOf(account);
    const all = this.#store.activeOf(account);
    const isWaiting = ({ request }: OrderedTransaction): boolean =>
      daemon.durable.isOpen(request) && daemon.durable.stateOf(daemon.durable.entry(request)!) === 'waiting';
    const [last] = all
      .filter((each) => each.head.nonceIs === 'movable' && isWaiting(each))
      .filter(({ head: { predecessors = [] } }) => predecessors.length < MAX_PREDECESSORS)
      .sort((one, other) => Number(BigInt(other.head.nonce) - BigInt(one.head.nonce)));
    if (node === undefined || last === undefined) return;
    const nonce = await this.#freeNonce(node, ended);
    using _ending = await turnToEnd(this.#service, last.head.owner, last.request);
    if (nonce >= BigInt(last.head.nonce) || !isWaiting(last)) return;
    last.moving = this.#move(last, nonce);
    // Ignore an error here. `#signed` also awaits this promise, and the moved transaction then fails with
    // that error.
    await last.moving.catch(() => {});
  }

  /**
   * Moves a waiting transaction to another nonce. Approvals cover the nonce, so the request is withdrawn and
   * a new one is created. If the request cannot be withdrawn, it may have been signed, and the transaction is
   * not moved.
   */
  async #move(ordered: OrderedTransaction, nonce: bigint): Promise<void> {
    const { request, head } = ordered;
    const reason = `it asks again with the nonce ${nonce}, which has become free`;
    try {
      await this.#service.daemon.durable.cancel(request, reason);
    } catch {
      return;
    }
    const message = await withNonce(this.#messageOf(ordered), nonce);
    const predecessors = [...(head.predecessors ?? []), request];
    this.#store.change(
      ordered,
      { nonce: String(nonce), idempotencyKey: successorKey(request), predecessors },
      { message },
    );
    const { clock, settings } = this.#service.context;
    const left = head.since + settings.requestTimeoutMillis - boundsOf(clock).earliest;
    await this.#ask(ordered, message, Math.min(Math.max(1, Math.round(left)), settings.requestTimeoutMillis));
  }

  async #turnOf(account: string): Promise<Disposable> {
    const turn = this.#turns.get(account) ?? new Semaphore(1);
    this.#turns.set(account, turn);
    const place = await turn.enter(this.#service.context.signal);
    return {
      [Symbol.dispose]: () => {
        place[Symbol.dispose]();
        if (turn.isUnused) this.#turns.delete(account);
      },
    };
  }

  #messageOf(ordered: OrderedTransaction): Uint8Array {
    const body = this.#store.bodyOf(ordered);
    if (body === undefined || !('message' in body)) throw notKept();
    return body.message;
  }

  #sessionOf(owner: string): ClientSession {
    const client = this.#service.clients.withId(owner);
    if (client === undefined) throw new MpcError('FORBIDDEN', 'the client of the request was removed');
    return new ClientSession(this.#options.context, client);
  }

  get #now(): number {
    return boundsOf(this.#service.context.clock).latest;
  }
}
