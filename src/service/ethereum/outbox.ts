/**
 * The outbox of one account. It offers each signed transaction to the node at once, sends it again when its nonce is due, and
 * watches it until its block is final. All that a restart needs is in the journal: see transaction-store.ts.
 */
import { fromHex } from '../../core/bytes.js';
import { Semaphore } from '../../core/condition.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { behindText } from '../../core/sent-transaction.js';
import { isSatisfied } from '../../crypto/access/policy.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import { inForce } from '../../party/sharings.js';
import { describeFrozen } from '../describe-frozen.js';
import type { PublicParts } from '../parts.js';
import { type ChainNode, isKnownTo } from './chain-node.js';
import { countOf, finalBlock, isDefinite, receiptOf, send, userOfNonce } from './chain-queries.js';
import { stillQueued } from './signing.js';
import {
  accountOf,
  type Head,
  isOpen,
  isPending,
  isWatched,
  type OrderedTransaction,
  type TransactionStore,
  transactionsOf,
} from './transaction-store.js';

/** The outbox counts time in ticks, which no change of the system clock affects. */
export const TICK_MILLIS = 5_000;
const MINUTE = 12;
/** With nothing to send, the node is asked once in so many ticks. */
const IDLE_TICKS = 3;
/** After a start, peers have so many ticks to report a freeze. */
const START_TICKS = 2;

/** The orders with one nonce, the oldest first. The chain takes only one of them. */
type Rivals = readonly OrderedTransaction[];

/** What the node has said in one round. */
interface View {
  readonly node: ChainNode;
  /** The account's next nonce on the chain, and after the transactions in the node's pool. */
  readonly latest: bigint;
  readonly pending: bigint;
  /** The newest final block. It is asked for once a minute. */
  readonly final: number | undefined;
}

interface OutboxOptions extends Pick<Head, 'chain' | 'from'> {
  readonly service: PublicParts;
  readonly node: ChainNode | undefined;
  readonly warn: (error: MpcError) => void;
  /** Called when nothing is left to watch. */
  readonly emptied: () => void;
}

const isToSend = (ordered: OrderedTransaction): boolean => isPending(ordered) && !ordered.head.stopped;

export class Outbox {
  readonly #options: OutboxOptions;
  readonly #store: TransactionStore;
  /** Nonces about which the node is being asked. A call that hangs delays no other nonce. */
  readonly #busy = new Set<bigint>();
  /** Nonces that were sent again in this tick, and those whose block was searched for in this minute. */
  readonly #resent = new Set<bigint>();
  readonly #searched = new Set<bigint>();
  /** Calls for receipts must leave connections for sending. */
  readonly #settling = new Semaphore(8);
  /** The account's next nonce on the chain, in the last round. */
  #latest = 0n;
  #ticks = 0;
  #isFinalityDue = false;
  #nextRound: Promise<void> | undefined;
  #lastRound = Promise.resolve();
  /** The lowest transaction after a gap, or else the lowest that is not mined, and since which tick. */
  #lowest: { readonly ordered: OrderedTransaction | undefined; readonly since: number } | undefined;

  constructor(options: OutboxOptions) {
    this.#options = options;
    this.#store = transactionsOf(options.service.context);
    this.#plan();
  }

  /** Starts a round, after the one that runs. */
  wake(): void {
    this.#nextRound ??= this.#lastRound.then(() => {
      this.#nextRound = undefined;
      this.#lastRound = this.#round().catch((cause: unknown) => this.#failed(this.#active, cause));
    });
  }

  get #all(): OrderedTransaction[] {
    return this.#store.of(accountOf(this.#options));
  }

  get #active(): OrderedTransaction[] {
    return this.#store.activeOf(accountOf(this.#options));
  }

  #plan(): void {
    const { clock, signal } = this.#options.service.context;
    clock.after(TICK_MILLIS, () => {
      if (signal.aborted) return;
      const watched = this.#all.filter(isWatched);
      this.#ticks += 1;
      this.#alert(watched.filter((each) => isToSend(each) && BigInt(each.head.nonce) >= this.#latest));
      if (watched.length === 0) return this.#options.emptied();
      this.#resent.clear();
      if (this.#ticks % MINUTE === 0) {
        this.#searched.clear();
        this.#isFinalityDue = true;
      }
      if (watched.some(isToSend) || this.#ticks % IDLE_TICKS === 0) this.wake();
      this.#plan();
    });
  }

  async #round(): Promise<void> {
    const { node, from, service } = this.#options;
    for (const each of this.#active.filter(isToSend))
      if (service.clients.withId(each.head.owner) === undefined) this.#store.stop(each);
    if (node === undefined) throw new MpcError('UNREACHABLE', 'the settings name no node for its chain');
    const isFinalityDue = this.#isFinalityDue;
    this.#isFinalityDue = false;
    const [latest, pooled, final] = await Promise.all([
      countOf(node, from, 'latest'),
      this.#active.some(isPending) ? countOf(node, from, 'pending') : 0n,
      isFinalityDue ? finalBlock(node) : undefined,
    ]);
    const view: View = { node, latest, pending: pooled > latest ? pooled : latest, final };
    // Mined transactions need a look only for their finality, and when the chain has gone back.
    const due = isFinalityDue || latest < this.#latest ? this.#all : this.#active;
    this.#latest = latest;
    const rivalsAt = (nonce: bigint): Rivals => this.#store.withNonce(accountOf(this.#options), nonce);
    for (const nonce of new Set([latest, ...due.map(({ head }) => BigInt(head.nonce))])) {
      const rivals = rivalsAt(nonce);
      if (!rivals.some(isWatched)) continue;
      const before = [view.pending, latest].find((each) => each < nonce);
      const holder = rivalsAt(before ?? -1n).findLast(
        (each) => !each.head.stopped && (isOpen(each) || isWatched(each)),
      );
      for (const each of rivals)
        each.behind = before === undefined ? undefined : { nonce: Number(before), request: holder?.request };
      if (this.#busy.has(nonce)) continue;
      this.#busy.add(nonce);
      void (nonce < latest ? this.#settle(nonce, rivals, view) : this.#deliver(nonce, rivals, view))
        .catch((cause: unknown) => this.#failed(rivals, cause))
        .finally(() => this.#busy.delete(nonce));
    }
  }

  /** The chain has used the nonce. Finds out for which transaction. */
  async #settle(nonce: bigint, rivals: Rivals, { node, final = -1 }: View): Promise<void> {
    if (!rivals.some((each) => isWatched(each) && (each.head.block ?? final) <= final)) return;
    using _turn = await this.#settling.enter(this.#options.service.context.signal);
    let receipt = await receiptOf(node, hashesOf(rivals));
    if (receipt === undefined && !this.#searched.has(nonce)) {
      this.#searched.add(nonce);
      receipt = await receiptOf(node, [await userOfNonce(node, this.#options.from, nonce)]);
    }
    const winner = rivals.find(({ head }) => head.hash === receipt?.hash && head.nonceIs === 'given')?.head;
    for (const each of rivals) {
      const { state, hash, offered, payment } = each.head;
      const spedUp = payment !== undefined && payment === winner?.payment;
      const place = {
        block: receipt?.blockNumber,
        final: receipt !== undefined && receipt.blockNumber <= final,
      };
      if (state !== undefined && receipt !== undefined && receipt.hash === hash)
        this.#store.advance(each, receipt.status === 0 ? 'reverted' : 'mined', {
          ...place,
          replacedBy: undefined,
        });
      else if (!isWatched(each)) continue;
      else if (receipt !== undefined)
        this.#store.advance(each, 'replaced', { ...place, replacedBy: receipt.hash, stopped: true, spedUp });
      // Bytes that never left cannot have used the nonce.
      else if (!offered) this.#store.advance(each, 'replaced', { final: true });
      else if (state === 'queued' && (await isKnownTo(node, hash!))) this.#store.advance(each, 'sent');
      else {
        this.#delayed(each, 'the node does not say which transaction has that nonce');
        this.#store.abandonIfOld(each);
      }
    }
  }

  /** The chain has not used the nonce. Sees to it that the node has the newest transaction with it. */
  async #deliver(nonce: bigint, rivals: Rivals, { node, latest, pending }: View): Promise<void> {
    const undone = rivals.filter((each) => isWatched(each) && !isPending(each));
    // The chain was reorganised, or the count is that of a machine that lags.
    if (undone.length > 0 && (await receiptOf(node, hashesOf(rivals))) !== undefined) return;
    for (const each of undone)
      this.#store.advance(each, each.head.offered ? 'sent' : 'withdrawn', {
        block: undefined,
        replacedBy: undefined,
      });
    const newest = rivals.findLast(isToSend);
    if (newest === undefined) return;
    const { offered, state, hash } = newest.head;
    if (offered) {
      const isDue = state === 'queued' ? nonce <= pending : nonce === pending || nonce === latest;
      if (!isDue || this.#resent.has(nonce)) return;
      this.#resent.add(nonce);
      if (await isKnownTo(node, hash!)) return this.#store.advance(newest, 'sent');
    }
    await this.#offer(newest, node, nonce <= pending);
  }

  async #offer(ordered: OrderedTransaction, node: ChainNode, isDue: boolean): Promise<void> {
    const signed = this.#store.signedOf(ordered);
    // Version 0.3.0 kept no bytes, and gave the nonce of a forgotten transaction to the next payment.
    if (signed === undefined) return this.#store.advance(ordered, 'sent', { final: true });
    if (!this.#maySend(ordered)) return;
    const isFirst = !ordered.head.offered;
    if (isFirst) {
      this.#store.change(ordered, { offered: true });
      await this.#options.service.context.synced();
      if (!this.#maySend(ordered)) return;
    }
    const refusal = await send(node, signed, ordered.head.hash!);
    ordered.nodeError = refusal?.message;
    if (refusal === undefined) this.#store.advance(ordered, 'sent');
    else if (isFirst && isDefinite(refusal)) this.#store.advance(ordered, 'refused');
    // ethers and viem would take the node's own words in a message for a definite failure.
    else if (isDue) return this.#delayed(ordered, `the node answers with the error ${refusal.number}`);
    this.wake();
  }

  /** The sending pauses while a freeze would keep this party from signing. */
  #maySend(ordered: OrderedTransaction): boolean {
    const { clients, context } = this.#options.service;
    if (!isToSend(ordered) || clients.withId(ordered.head.owner) === undefined) return false;
    const key = context.store.key(fromHex(ordered.head.key)!);
    // Without the key, this party hears of no freeze.
    if (key === undefined) {
      this.#store.stop(ordered);
      return false;
    }
    const frozen = describeFrozen(context.store, key);
    if (frozen !== undefined && (frozen.at.includes(context.self) || !frozen.othersCanSign)) {
      this.#delayed(ordered, 'the sending is paused while its key is frozen');
      return false;
    }
    const heard = new Set([context.self, ...freezesOf(context.store).reconciled]);
    return this.#ticks >= START_TICKS || isSatisfied(inForce(key).sharing.policy, heard);
  }

  /** Raises an alert for a gap that has stayed for a minute, and for a transaction that is not mined within 15. */
  #alert(unmined: readonly OrderedTransaction[]): void {
    const { chain, from, warn } = this.#options;
    const [account, { problems }] = [accountOf(this.#options), this.#store];
    const sorted = unmined.toSorted((one, other) => Number(one.head.nonce) - Number(other.head.nonce));
    const afterGap = sorted.filter(({ behind }) => behind !== undefined && behind.request === undefined);
    const ordered = afterGap[0] ?? sorted[0];
    if (this.#lowest === undefined || this.#lowest.ordered !== ordered)
      this.#lowest = { ordered, since: this.#ticks };
    const behind = ordered?.behind;

    if (ordered === undefined || this.#ticks - this.#lowest.since < (afterGap.length > 0 ? 1 : 15) * MINUTE) {
      problems.delete(account);
      return;
    }
    const what = behind
      ? behindText(behind)
      : `is not mined: send it again with the nonce ${ordered.head.nonce} and higher fees`;
    const problem = `${from} on chain ${chain}: the transaction of the request ${ordered.request} ${what}`;
    if (problems.get(account) !== problem) warn(new MpcError('TIMEOUT', problem));
    problems.set(account, problem);
    for (const each of afterGap) this.#delayed(each, `it ${what}`);
  }

  #failed(orders: readonly OrderedTransaction[], cause: unknown): void {
    if (this.#options.service.context.signal.aborted) return;
    const error = asMpcError(cause);
    const isOwn = error.code === 'BUG' || error.code === 'FILE';
    if (isOwn) this.#options.warn(error);
    for (const each of orders)
      this.#delayed(each, isOwn ? 'the daemon has failed to send it' : error.message);
  }

  /** Tells the callers of a queued transaction to come back. */
  #delayed(ordered: OrderedTransaction, why: string): void {
    if (ordered.head.state !== 'queued' || ordered.head.stopped) return;
    const trouble = stillQueued(ordered.request, ordered.head, why);
    if (ordered.trouble === undefined) this.#options.warn(trouble);
    ordered.trouble = trouble;
    ordered.news.changed();
  }
}

const hashesOf = (rivals: Rivals): (string | undefined)[] =>
  rivals.flatMap(({ head }) => [head.replacedBy, head.hash]);
