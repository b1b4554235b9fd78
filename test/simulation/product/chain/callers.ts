/**
 * Simulates applications that pay with `eth_sendTransaction`. They retry after every error except a
 * rejection, and follow the advice in error messages and in the manual.
 */
import type { SentTransaction } from '#src/signer/public-types/sent-transaction.js';
import type { Cluster } from '../cluster.js';
import { PAYEES } from '../fixtures.js';
import { isSigned, isUnderWay, requestsOf } from '../model/payment-state.js';
import type { Observation } from '../model/trace.js';
import type { Step } from '../plan.js';
import { GWEI } from './chain.js';
import { PATIENT, type Patience, type RpcAnswer } from './endpoint.js';
import type { Fees, Payment } from './intended-payments.js';
import { hexOf, USUAL_TIP } from './node.js';

/**
 * The optional fields of a call, which the caller may leave to the daemon. `nonce` also records where the
 * caller got the nonce.
 */
interface Choices extends Pick<Observation<'ordered'>, 'nonce' | 'cancels'> {
  readonly fees?: Fees | undefined;
}

/** The EIP-1193 error code for a rejected request. */
const REJECTED = 4001;

const FEES = {
  daemon: undefined,
  usual: { maxFeePerGas: 21n * GWEI, maxPriorityFeePerGas: USUAL_TIP },
  low: { maxFeePerGas: 6n * GWEI, maxPriorityFeePerGas: USUAL_TIP },
} as const;

const doubled = ({ maxFeePerGas, maxPriorityFeePerGas }: Fees): Fees => ({
  maxFeePerGas: 2n * maxFeePerGas,
  maxPriorityFeePerGas: 2n * maxPriorityFeePerGas,
});

/**
 * Whether the caller reuses the transaction's nonce in its next call. It does so if the error message says
 * to. A caller that sets its own fees also does so after the node has refused the transaction, as the manual
 * of version 0.4 advised.
 */
const takesNonce = ({ fees }: Step<'send'>, { state }: SentTransaction, message: string): boolean =>
  /give that nonce|same nonce/.test(message) || (state === 'refused' && fees !== 'daemon');

export class Callers {
  readonly #cluster: Cluster;
  /** The last caller that took its nonces from the endpoint. */
  #tool: { isRunning: boolean; readonly payments: number[] } | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /**
   * Makes the step's payments one after another. Returns whether the daemon created a request for any of
   * them.
   */
  async send(asked: Step<'send'>): Promise<boolean> {
    const { trace, endpoint } = this.#cluster;
    const { orders } = endpoint;
    orders.account ??= (await endpoint.call<string[]>('eth_accounts', []))?.result?.[0];
    if (orders.account === undefined) return false;
    const step = this.#isToolBusy() ? { ...asked, nonce: 'daemon' as const } : asked;
    const { amount, reverts, approveAfter } = step;
    const fields = {
      to: PAYEES[step.payee]!,
      value: orders.valueNear(amount),
      amount,
      reverts,
      approveAfter,
    };
    const run = { isRunning: true, payments: [] as number[] };
    if (step.nonce !== 'daemon') this.#tool = run;
    let hash: string | undefined;
    do {
      const payment = orders.add(fields);
      run.payments.push(payment.number);
      hash = await this.#pay(step, payment, hash);
    } while (hash !== undefined && run.payments.length < step.count);
    run.isRunning = false;
    return requestsOf(trace, run.payments[0]!).length > 0;
  }

  /** Sends the payment of request `id` again, with the same nonce and doubled fees. */
  async speedUp(id: string, approveAfter: number | undefined): Promise<void> {
    const { payment, nonce } = this.#transactionOf(id);
    const fees = this.#cluster.endpoint.orders.feesFor({ ...payment, approveAfter }, doubled(payment));
    await this.#sendTransaction(payment, { nonce: this.#advised(nonce), fees });
  }

  /** Replaces the transaction of request `id` with a transfer of 0 ETH to the account itself. */
  async cancel(id: string): Promise<void> {
    const { payment, nonce } = this.#transactionOf(id);
    await this.#sendZero(nonce, doubled(payment), payment.number);
  }

  async closeGap(nonce: number): Promise<void> {
    await this.#sendZero(nonce, doubled(FEES.usual));
  }

  /**
   * Whether a tool that takes its nonces from the endpoint is still running, or still has an unsigned
   * request. The manual says to run only one such tool at a time per account.
   */
  #isToolBusy(): boolean {
    const { trace } = this.#cluster;
    const { isRunning = false, payments = [] } = this.#tool ?? {};
    const requests = payments.flatMap((payment) => requestsOf(trace, payment));
    return isRunning || requests.some(({ id }) => isUnderWay(trace, id) && !isSigned(trace, id));
  }

  /**
   * Makes one payment, with retries. Returns the transaction hash, or undefined if the caller never learns
   * it. `previous` is the hash of the identical payment before this one.
   */
  async #pay(
    step: Step<'send'>,
    payment: Payment,
    previous: string | undefined,
  ): Promise<string | undefined> {
    const { world, trace, endpoint } = this.#cluster;
    const newFees = (fees: Fees | undefined): Fees | undefined =>
      fees && endpoint.orders.feesFor(payment, fees);
    let choices: Choices = { fees: newFees(FEES[step.fees]) };
    let needsNonce = step.nonce !== 'daemon';
    for (let tried = 0; tried < step.tries; tried += 1) {
      if (tried > 0) await world.sleep(step.pause);
      if (needsNonce) {
        const since = trace.facts.length;
        const pending = await endpoint.call('eth_getTransactionCount', [endpoint.orders.account, 'pending']);
        // Do not rerun a payment that has been signed. The manual says to check the requests before a rerun,
        // because the daemon cannot stop such a rerun from paying twice.
        if (requestsOf(trace, payment.number).some(({ id }) => isSigned(trace, id))) return undefined;
        if (pending?.result === undefined) continue;
        const nonce = { value: Number(pending.result), from: 'pending', since } as const;
        choices = { nonce, fees: newFees(FEES[step.fees]) };
        needsNonce = step.nonce === 'each run';
      }
      if (choices.nonce?.from === 'advice')
        choices = { ...choices, nonce: this.#advised(choices.nonce.value) };
      const { result, error } = (await this.#sendTransaction(payment, choices, step)) ?? {};
      const isPrevious = previous !== undefined && error?.message.includes(previous) === true;
      // Query the hash, as tools do. Once the client has done so, the daemon treats an identical call as a
      // new payment.
      const known = isPrevious ? previous : step.asksAboutHash ? result : undefined;
      if (known !== undefined) await endpoint.call('eth_getTransactionByHash', [known]);
      if (result !== undefined || error?.code === REJECTED) return result;
      const transaction = isPrevious ? undefined : error?.data?.transaction;
      if (transaction && takesNonce(step, transaction, error!.message)) {
        choices = {
          nonce: this.#advised(transaction.nonce),
          fees: newFees(doubled(choices.fees ?? FEES.usual)),
        };
        needsNonce = false;
      }
    }
    return undefined;
  }

  /**
   * Describes a nonce that the daemon has named in an error, a record or an alert. `since` is the current
   * position in the trace, from which on the caller relies on the nonce.
   */
  #advised(value: number): Choices['nonce'] {
    return { value, from: 'advice', since: this.#cluster.trace.facts.length };
  }

  #transactionOf(id: string): { readonly payment: Payment & Fees; readonly nonce: number } {
    const { trace, endpoint } = this.#cluster;
    const { number, transaction } = trace.last('requested', { id })!.message!;
    return { payment: endpoint.orders.ofMessage(number)!, nonce: transaction!.nonce };
  }

  async #sendZero(nonce: number, fees: Fees, cancels?: number): Promise<void> {
    const { orders } = this.#cluster.endpoint;
    const payment = orders.add({
      to: orders.account!,
      value: 0n,
      amount: 0,
      reverts: false,
      approveAfter: 500,
    });
    await this.#sendTransaction(payment, {
      nonce: this.#advised(nonce),
      fees: orders.feesFor(payment, fees),
      cancels,
    });
  }

  async #sendTransaction(
    { number: payment, to, value }: Payment,
    { nonce, fees, cancels }: Choices,
    patience: Patience = PATIENT,
  ): Promise<RpcAnswer | undefined> {
    const cluster = this.#cluster;
    const { endpoint } = cluster;
    const { party } = endpoint;
    const call = cluster.trace.facts.length;
    const tip = fees && Number(fees.maxPriorityFeePerGas);
    cluster.note({ type: 'ordered', party, call, payment, nonce, tip, cancels });
    const numbers = Object.entries({ value, ...fees, ...(nonce && { nonce: nonce.value }) });
    const fields = Object.fromEntries(numbers.map(([name, number]) => [name, hexOf(number)]));
    const params = { from: endpoint.orders.account, to, ...fields };
    const answer = await endpoint.call('eth_sendTransaction', [params], patience);
    if (answer === undefined) return undefined;
    const { result: hash, error } = answer;
    const code = error?.data?.code;
    const end =
      error === undefined ? 'done' : error.code === -32005 || code === 'UNDECIDED' ? 'unknown' : 'failed';
    cluster.note({
      type: 'returned',
      party,
      call,
      end,
      hash,
      reason: error ? `${code}: ${error.message}` : '',
    });
    return answer;
  }
}
