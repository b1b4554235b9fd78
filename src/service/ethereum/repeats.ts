/**
 * Tells a repeated call from a new payment. `eth_sendTransaction` has no id, and an answer that was written may have reached
 * nobody: ethers leaves its connection open after a timeout. See "Retry without paying twice" in docs/integrations/json-rpc.md.
 */
import { boundsOf, type Clock } from '../../core/clock.js';
import type { MpcError } from '../../core/errors.js';
import type { ChainNode } from './chain-node.js';
import { countOf } from './chain-queries.js';
import { checkUnused } from './nonces.js';
import { RequestError } from './signing.js';
import {
  accountOf,
  type Head,
  holdsNonce,
  isOpen,
  isPending,
  isUnexplained,
  mayPay,
  type OrderedTransaction,
  paidBy,
  type TransactionStore,
} from './transaction-store.js';

/** No tool gives up this soon by default, so an answer within this time has reached its caller. */
export const PROMPT_MILLIS = 5_000;
/** After any error forge repeats a call four times within ten seconds. People are not to be asked each time. */
const ECHO_MILLIS = 15_000;
/** How long an end that may have reached no caller answers equal calls. */
const UNHEARD_MILLIS = 3_600_000;

/** What makes two calls the same payment. */
export type Payment = Pick<Head, 'owner' | 'chain' | 'from'> & { readonly payment: string };

/** A call is answered by an earlier order, or else makes a new one, which may have to take a certain nonce. */
export interface Verdict {
  readonly earlier?: OrderedTransaction | undefined;
  readonly nonce?: bigint | undefined;
}

/** Finds out at once which transaction has used the nonce of an order. */
type Settle = (ordered: OrderedTransaction, node: ChainNode) => Promise<void>;

export class Repeats {
  readonly #store: TransactionStore;
  readonly #clock: Clock;
  readonly #settle: Settle;

  constructor(store: TransactionStore, clock: Clock, settle: Settle) {
    this.#store = store;
    this.#clock = clock;
    this.#settle = settle;
  }

  /** The earlier order that answers a call with exactly the same fields. */
  named(name: string): OrderedTransaction | undefined {
    const ordered = this.#store.named(name);
    if (ordered === undefined) return undefined;
    const { ended, told, nonceIs, hash } = ordered.head;
    // A node would refuse a second signature of the same transaction, and mine the first. Nor may a retry undo a cancellation.
    if (nonceIs === 'given' && isPending(ordered)) return ordered;
    if (ended === undefined) return ordered;
    // Two equal calls without a nonce, one after the other, are two payments.
    const answers =
      told === undefined
        ? hash !== undefined || !this.#isOver(ended + UNHEARD_MILLIS)
        : nonceIs === 'given' && !this.#isOver(told + ECHO_MILLIS);
    const body = answers ? this.#store.bodyOf(ordered) : undefined;
    return body === undefined || ('error' in body && body.isByRules) ? undefined : ordered;
  }

  /**
   * Judges a call of `eth_sendTransaction` that has arrived at `arrived`, by `Clock.millis`. Gas and fees do not count here, since
   * tools estimate them anew for a retry. Throws `UNDECIDED` if a new order could pay twice, and `USAGE` for a used nonce.
   */
  judge(call: Payment, nonce: bigint | undefined, arrived: number, node: ChainNode): Promise<Verdict> {
    return nonce === undefined
      ? this.#withoutNonce(call, arrived, node)
      : this.#withNonce(call, nonce, arrived, node);
  }

  async #withoutNonce(call: Payment, arrived: number, node: ChainNode): Promise<Verdict> {
    const orders = this.#store.ofPayment(call).filter(mayPay);
    const filled = orders.filter(({ head }) => head.nonceIs !== 'given');
    const late = filled.findLast(({ head }) => head.late && !this.#isOver(head.told! + UNHEARD_MILLIS));
    if (late !== undefined) throw maybeUnheard(late);
    const first = filled.at(-1);
    if (first === undefined) return {};
    // The client may have retried a refused transaction with its nonce.
    const last =
      first.head.state === 'refused'
        ? orders.findLast(({ head }) => head.nonce === first.head.nonce)!
        : first;
    // Calls with different gas or fees that come together are no retries.
    if (isOpen(last))
      return last !== first || arrived - last.arrived > PROMPT_MILLIS ? { earlier: last } : {};
    const nonce = isUnexplained(last) ? await this.#nonceOfRetry(last, node) : undefined;
    if (nonce !== undefined) return { nonce };
    return last.head.told === undefined && (isPending(last) || paidBy(last.head)) ? { earlier: last } : {};
  }

  async #withNonce(call: Payment, nonce: bigint, arrived: number, node: ChainNode): Promise<Verdict> {
    const next = await countOf(node, call.from, 'latest');
    const earlier = this.#store
      .ofPayment(call)
      .findLast((each) => BigInt(each.head.nonce) === nonce && mayPay(each));
    if (nonce < next && earlier !== undefined) {
      await this.#settle(earlier, node);
      if (isUnexplained(earlier))
        throw mayBeMined(earlier, 'the node does not say which transaction has its nonce');
      if (earlier.head.told === undefined || earlier.head.late) return { earlier };
    }
    checkUnused(nonce, next);
    // When a nonce below a waiting payment becomes free, a rerun of its tool takes that one.
    const higher = this.#store
      .ofPayment(call)
      .find((each) => isOpen(each) && each.head.nonceIs === 'given' && BigInt(each.head.nonce) > nonce);
    if (earlier === undefined && higher !== undefined && arrived - higher.arrived > PROMPT_MILLIS)
      throw stillWaiting(higher);
    return {};
  }

  /**
   * A node may keep a transaction that it refuses, so the retry takes the same nonce: the chain mines only one of the two.
   * Returns `undefined` if the chain has decided on that nonce.
   */
  async #nonceOfRetry(refused: OrderedTransaction, node: ChainNode): Promise<bigint | undefined> {
    const { head } = refused;
    const nonce = BigInt(head.nonce);
    // In this order, a transaction that is mined meanwhile is not missed.
    const pending = await countOf(node, head.from, 'pending');
    if (nonce < (await countOf(node, head.from, 'latest'))) {
      await this.#settle(refused, node);
      if (isUnexplained(refused))
        throw mayBeMined(refused, 'the node does not say which transaction has its nonce');
      return undefined;
    }
    if (nonce < pending || this.#store.withNonce(accountOf(head), nonce).some(holdsNonce))
      throw mayBeMined(refused, 'a pending transaction has its nonce');
    return nonce;
  }

  /** The error for a call that has failed with `error`. It is not definite while a node may have kept an earlier attempt. */
  afterRefusal(call: Payment, nonce: bigint | undefined, error: MpcError): MpcError {
    if (error.code === 'UNDECIDED' || error.code === 'BUG' || (error instanceof RequestError && error.goesOn))
      return error;
    const refused = this.#store
      .ofPayment(call)
      .filter(({ head }) => (nonce === undefined ? head.nonceIs !== 'given' : BigInt(head.nonce) === nonce))
      .findLast(isUnexplained);
    return refused === undefined ? error : mayBeMined(refused, `this attempt has failed: ${error.message}`);
  }

  /** Notes that the end of an order was written to a caller, so many milliseconds after its call had arrived. */
  told(ordered: OrderedTransaction, isHash: boolean, millis: number): void {
    const { told, late } = ordered.head;
    const isLate = isHash && millis > PROMPT_MILLIS;
    if (told === undefined)
      this.#store.change(ordered, { told: boundsOf(this.#clock).latest, late: isLate || undefined });
    else if (late && isHash && !isLate) this.#store.change(ordered, { late: undefined });
  }

  /** Notes that a client asks about a transaction, which shows that it has received the hash. */
  asked(owner: string, hash: string): void {
    for (const each of this.#store.lateWithHash(hash.toLowerCase()))
      if (each.head.owner === owner) this.#store.change(each, { late: undefined });
  }

  /** Whether an order has ended so long ago, without any caller, that an equal call may be meant as a new payment. */
  isStale({ told, ended }: Head): boolean {
    return told === undefined && ended !== undefined && this.#isOver(ended + UNHEARD_MILLIS);
  }

  #isOver(time: number): boolean {
    return boundsOf(this.#clock).earliest >= time;
  }
}

const maybeUnheard = ({ request, head }: OrderedTransaction): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `an equal call has made the transaction ${paidBy(head) ?? head.hash}, and its caller may have given up before the answer`,
    hint: 'if this is a retry, that transaction is your payment; to pay a second time, call eth_getTransactionReceipt with that hash or wait an hour, and repeat this call',
  });

const stillWaiting = ({ request, head }: OrderedTransaction): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `the request ${request} for an equal payment is still open, with the nonce ${head.nonce}`,
    hint: 'wait for that request, or cancel it and repeat this call',
  });

const mayBeMined = ({ request, head }: OrderedTransaction, why: string): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `the node has refused the equal transaction ${head.hash}, which may still be mined, and ${why}`,
    hint: `do not pay in another way until the chain has used the nonce ${head.nonce}; repeating this call later pays at most once`,
  });
