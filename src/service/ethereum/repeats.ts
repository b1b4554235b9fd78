/**
 * Tells a repeated call from a new payment. `eth_sendTransaction` has no id, and an answer that was written may have reached
 * nobody: ethers leaves its connection open after a timeout. See "Retry without paying twice" in docs/integrations/json-rpc.md.
 */
import { limitsOf } from '../../content/ethereum/unsigned.js';
import { fromHex } from '../../core/bytes.js';
import { boundsOf, type Clock } from '../../core/clock.js';
import type { MpcError } from '../../core/errors.js';
import type { ChainNode } from './chain-node.js';
import { countOf } from './chain-queries.js';
import { checkUnused } from './nonces.js';
import { RequestError } from './signing.js';
import {
  accountOf,
  failureOf,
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

/** Each refused transaction is watched until its nonce is used, so a program that keeps retrying gets only so many alike. */
export const MAX_REFUSALS = 8;

/** What makes two calls the same payment. */
export type Payment = Pick<Head, 'owner' | 'chain' | 'from'> & { readonly payment: string };

/** A call of `eth_sendTransaction`. */
interface Call extends Payment {
  /** By `Clock.millis`. */
  readonly arrived: number;
  /** Whether it sends 0 to the account itself. All such calls are equal, whichever nonce they are to use up. */
  readonly isCancellation: boolean;
}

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
   * Gas and fees do not count here, since tools estimate them anew for a retry. Throws `UNDECIDED` if a new order could pay
   * twice, and `USAGE` for a used nonce.
   */
  judge(call: Call, nonce: bigint | undefined, node: ChainNode): Promise<Verdict> {
    return nonce === undefined ? this.#withoutNonce(call, node) : this.#withNonce(call, nonce, node);
  }

  async #withoutNonce(call: Call, node: ChainNode): Promise<Verdict> {
    const orders = this.#store.ofPayment(call).filter(mayPay);
    const filled = orders.filter(({ head }) => head.nonceIs !== 'given');
    const attempts = this.#lastAttempts(call).filter((each) => !call.isCancellation || filled.includes(each));
    const late = [...filled, ...attempts].findLast((each) => this.#isLate(each));
    if (late !== undefined && isPendingOrPaid(late)) throw maybeUnheard(late);
    // Another transaction has used its nonce since, so the call gets that failure.
    if (late !== undefined) return { earlier: late };
    const newest = filled.slice(-1).filter((each) => !wasRefused(each));
    const last = [...attempts, ...newest].findLast(isUnresolved);
    if (last === undefined) return {};
    const nonce = isUnexplained(last) ? await this.#nonceOfRetry(last, node) : undefined;
    if (nonce !== undefined) return { nonce };
    // Calls with different gas or fees that come together are no retries.
    const isRetry =
      wasRefused(last) || last.head.nonceIs === 'given' || call.arrived - last.arrived > PROMPT_MILLIS;
    return isRetry && isUnresolved(last) ? { earlier: last } : {};
  }

  async #withNonce(call: Call, nonce: bigint, node: ChainNode): Promise<Verdict> {
    const next = await countOf(node, call.from, 'latest');
    const orders = this.#store.ofPayment(call);
    const same = orders.filter(({ head }) => BigInt(head.nonce) === nonce);
    const earlier = same.findLast(mayPay);
    if (nonce < next && earlier !== undefined) {
      await this.#explain(earlier, node);
      if (earlier.head.told === undefined || earlier.head.late) return { earlier };
    }
    checkUnused(nonce, next);
    if (call.isCancellation || same.length > 0) return {};
    // A rerun of a tool takes whichever nonce is free by then. The call may also be a further payment, so it gets no hash.
    for (const last of this.#lastAttempts(call)) {
      if (isUnexplained(last) && BigInt(last.head.nonce) < next) await this.#explain(last, node);
      if (isUnexplained(last)) throw mayBeMined(last, 'this call has another nonce');
      if (isOpen(last)) throw stillWaiting(last);
      // The error names the hash, and is repeated like that after a late answer: forge repeats any call that fails.
      if (isUnresolved(last)) this.told(last, true, Number.POSITIVE_INFINITY);
      if (this.#isLate(last) && isPendingOrPaid(last)) throw maybeUnheard(last);
    }
    // The rerun of a waiting payment takes another nonce if a lower one has become free, or another payment has its own too.
    const isShared = ({ head }: OrderedTransaction): boolean =>
      this.#store
        .withNonce(accountOf(head), BigInt(head.nonce))
        .some((each) => holdsNonce(each) && each.head.payment !== head.payment);
    const waiting = orders
      .filter((each) => isOpen(each) && each.head.nonceIs === 'given')
      .find(
        (each) =>
          isShared(each) || (BigInt(each.head.nonce) > nonce && call.arrived - each.arrived > PROMPT_MILLIS),
      );
    if (waiting !== undefined) throw stillWaiting(waiting);
    return {};
  }

  /** For each nonce with which the node has refused a payment, the order that stands for it and for its retries. */
  #lastAttempts(payment: Payment): OrderedTransaction[] {
    const orders = this.#store.ofPayment(payment).filter(mayPay);
    const nonces = new Set(orders.filter(wasRefused).map(({ head }) => head.nonce));
    // A refusal that follows an accepted transaction is that of a speed-up, and leaves no doubt about the payment.
    return [...nonces]
      .map((nonce) => orders.filter(({ head }) => head.nonce === nonce))
      .filter(([first]) => wasRefused(first!))
      .map((all) => all.findLast((each) => !wasRefused(each)) ?? all.at(-1)!);
  }

  /** Finds out which transaction has used the nonce of an order. Throws `UNDECIDED` if that may be a refused one. */
  async #explain(ordered: OrderedTransaction, node: ChainNode): Promise<void> {
    await this.#settle(ordered, node);
    if (isUnexplained(ordered)) throw mayHaveBeenMined(ordered);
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
      await this.#explain(refused, node);
      return undefined;
    }
    if (nonce < pending || this.#store.withNonce(accountOf(head), nonce).some(holdsNonce))
      throw mayBeMined(refused, 'a pending transaction has its nonce');
    return nonce;
  }

  /**
   * The refused order that is to be offered again in the place of a new one with `message`: the last of too many, unless gas or
   * a fee differs from it by a factor of two.
   */
  async refusedAlike(
    call: Payment,
    nonce: bigint,
    message: Uint8Array,
  ): Promise<OrderedTransaction | undefined> {
    const same = this.#store
      .ofPayment(call)
      .filter((each) => BigInt(each.head.nonce) === nonce && mayPay(each));
    if (same.length < MAX_REFUSALS || !same.slice(-MAX_REFUSALS).every(isUnexplained)) return undefined;
    const last = same.at(-1)!;
    const signed = this.#store.signedOf(last);
    if (signed === undefined) return undefined;
    const [old, wanted] = [await limitsOf(fromHex(signed.slice(2))!), await limitsOf(message)];
    const isAlike = (one: bigint, other: bigint): boolean =>
      one === other || (one < 2n * other && other < 2n * one);
    return old.every((each, at) => isAlike(each, wanted[at]!)) ? last : undefined;
  }

  /** The error for a call that has failed with `error`. It is not definite while another attempt may make the payment. */
  afterRefusal(call: Payment, nonce: bigint | undefined, error: MpcError): MpcError {
    if (error.code === 'UNDECIDED' || error.code === 'BUG' || (error instanceof RequestError && error.goesOn))
      return error;
    const attempts =
      nonce === undefined
        ? this.#lastAttempts(call)
        : this.#store.ofPayment(call).filter(({ head }) => BigInt(head.nonce) === nonce);
    const others = attempts.filter(
      ({ request }) => !(error instanceof RequestError && error.request === request),
    );
    const why = `this attempt has failed: ${error.message}`;
    const refused = others.findLast(isUnexplained);
    if (refused !== undefined) return mayBeMined(refused, why);
    // Tools know "nonce too low", which does not say that the payment has failed.
    const other =
      error.code === 'USAGE' ? undefined : others.findLast((each) => isPending(each) || isUnresolved(each));
    return other === undefined ? error : goesOnElsewhere(other, why);
  }

  /** Notes that the end of an order was written to a caller, so many milliseconds after its call had arrived. */
  told(ordered: OrderedTransaction, isHash: boolean, millis: number): void {
    const { told, late, nonce } = ordered.head;
    const isLate = isHash && millis > PROMPT_MILLIS;
    const now = boundsOf(this.#clock).latest;
    if (told === undefined) this.#store.change(ordered, { told: now, late: isLate || undefined });
    else if (late && !isLate) this.#store.change(ordered, { late: undefined });
    if (!isHash) return;
    // The hash also answers the refused attempts. Not so the original of a speed-up, whose own caller may still retry.
    for (const each of this.#store.withNonce(accountOf(ordered.head), BigInt(nonce)))
      if (
        wasRefused(each) &&
        each.head.told === undefined &&
        this.#store.ofPayment(ordered.head).includes(each)
      )
        this.#store.change(each, { told: now });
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

  #isLate({ head }: OrderedTransaction): boolean {
    return head.late === true && !this.#isOver(head.told! + UNHEARD_MILLIS);
  }

  #isOver(time: number): boolean {
    return boundsOf(this.#clock).earliest >= time;
  }
}

const wasRefused = ({ head }: OrderedTransaction): boolean => head.refusal !== undefined;

const isPendingOrPaid = (ordered: OrderedTransaction): boolean =>
  isPending(ordered) || paidBy(ordered.head) !== undefined;

/** Whether the order may make its payment or has made it, and no caller has received the hash. */
const isUnresolved = (ordered: OrderedTransaction): boolean =>
  isOpen(ordered) || isUnexplained(ordered) || (ordered.head.told === undefined && isPendingOrPaid(ordered));

const maybeUnheard = ({ request, head }: OrderedTransaction): RequestError =>
  new RequestError(
    request,
    failureOf(head) ?? {
      code: 'UNDECIDED',
      message: `an equal call has made the transaction ${paidBy(head) ?? head.hash}, and its caller may not have received that hash`,
      hint: 'if this is a retry, that transaction is your payment; to pay a second time, call eth_getTransactionReceipt with that hash or wait an hour, and repeat this call',
    },
  );

const stillWaiting = ({ request, head }: OrderedTransaction): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `the request ${request} for an equal payment is still open, with the nonce ${head.nonce}`,
    hint: 'wait for that request, or cancel it and repeat this call',
  });

const goesOnElsewhere = ({ request, head }: OrderedTransaction, why: string): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `the request ${request} for an equal payment ${paidBy(head) ? `has made the transaction ${paidBy(head)}` : `goes on with the nonce ${head.nonce}`}, and ${why}`,
    hint: 'do not pay in another way: the outcome of that request is that of your payment',
  });

const mayHaveBeenMined = ({ request, head }: OrderedTransaction): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `the node has refused the equal transaction ${head.hash}, and does not say which transaction has used its nonce ${head.nonce}`,
    hint: 'repeat this call later; if the error stays, look up that nonce in a block explorer, and pay in another way only if it was used for something else',
  });

const mayBeMined = ({ request, head }: OrderedTransaction, why: string): RequestError =>
  new RequestError(request, {
    code: 'UNDECIDED',
    message: `the node has refused the equal transaction ${head.hash}, which may still be mined, and ${why}`,
    hint: `do not pay in another way until the chain has used the nonce ${head.nonce}; repeating this call later pays at most once`,
  });
