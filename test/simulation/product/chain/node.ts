/**
 * The simulated Ethereum node that the endpoint is configured with, including its failures. It answers as
 * geth does. It cannot check signatures, because the curve is simulated, so it attributes every transaction
 * to the treasury.
 */
import { Transaction } from 'micro-eth-signer';
import { blockHashOf } from '../../../support/network/ledger.js';
import type { Cluster } from '../cluster.js';
import { SECOND, type Step } from '../plan.js';
import { type Chain, type ChainTransaction, FINAL_DEPTH, GAS, GWEI, type MinedTransaction } from './chain.js';
import type { Reply, Server } from './http.js';
import type { IntendedPayments, RawFields } from './intended-payments.js';

export const USUAL_TIP = GWEI;

export const hexOf = (number: number | bigint): string => `0x${number.toString(16)}`;

type Fault = 'lag-node' | 'forget' | 'refuse' | 'throttle' | 'break-node';

/** The chain as one machine knows it. */
type View = Pick<Chain, 'head' | 'mined' | 'forks'>;

class RpcError extends Error {
  constructor(
    message: string,
    readonly code = -32000,
  ) {
    super(message);
  }
}

export class Node {
  readonly #cluster: Cluster;
  readonly #chain: Chain;
  readonly #orders: IntendedPayments;
  /** The active failures, each with the chain as it was when the failure began. */
  readonly #faults = new Map<Step<Fault>, View>();
  /** The transactions that the node still shows although the sequencer has lost them, keyed by nonce. */
  readonly #copies = new Map<number, ChainTransaction>();
  /**
   * The transactions that the node has refused but kept. It forwards them to the chain when it stops
   * refusing.
   */
  readonly #kept: ChainTransaction[] = [];

  constructor(cluster: Cluster, chain: Chain, orders: IntendedPayments) {
    this.#cluster = cluster;
    this.#chain = chain;
    this.#orders = orders;
  }

  /** Keeps the failure active until `end` resolves. */
  async suffer(fault: Step<Fault>, end: Promise<void>): Promise<void> {
    const { head, mined, forks } = this.#chain;
    this.#faults.set(fault, { head, mined: [...mined], forks: [...forks] });
    this.#forget();
    await end;
    this.#faults.delete(fault);
    if (this.#fault('refuse') === undefined)
      for (const each of this.#kept.splice(0)) this.#chain.submit(each);
  }

  /**
   * Creates the server for one run of a daemon. The server records a violation if the daemon calls it before
   * a `Retry-After` period from the same run has ended.
   */
  serverFor(party: string): Server {
    const { world } = this.#cluster;
    const travel = (arrive: () => void): void => void world.after(5 + world.dice.below(60), arrive);
    let pauseUntil = 0;
    return (body, reply) => {
      const { method, params } = JSON.parse(body);
      if (world.time < pauseUntil) this.#cluster.note({ type: 'hurried', party, method });
      travel(() => {
        const given = this.#replyTo(method, params);
        world.log('node', () => `${method} ${JSON.stringify(params).slice(0, 90)}: ${JSON.stringify(given)}`);
        if (given === undefined) return;
        travel(() => {
          const seconds = 'headers' in given ? Number(given.headers['retry-after'] ?? 0) : 0;
          pauseUntil = Math.max(pauseUntil, world.time + seconds * SECOND);
          reply(given);
        });
      });
    };
  }

  #fault<A extends Fault>(action: A): Step<A> | undefined {
    return [...this.#faults.keys()].findLast((each) => each.action === action) as Step<A> | undefined;
  }

  #replyTo(method: string, params: readonly unknown[]): Reply | undefined {
    const [how, throttle] = [this.#fault('break-node')?.how, this.#fault('throttle')];
    if (how === 'hangs') return undefined;
    if (how === 'down') return { code: 'ECONNREFUSED' };
    if (how === 'status 503') return { status: 503, body: '' };
    if (throttle !== undefined) {
      const headers = throttle.retryAfter === undefined ? {} : { 'retry-after': String(throttle.retryAfter) };
      return { status: 429, headers, body: '' };
    }
    const answer = this.#answerTo(method, params);
    if (how === 'loses answers to sends' && method === 'eth_sendRawTransaction')
      return { code: 'ECONNRESET' };
    return { status: 200, body: JSON.stringify({ jsonrpc: '2.0', id: 1, ...answer }) };
  }

  #answerTo(method: string, params: readonly unknown[]): object {
    try {
      return { result: this.#resultOf(method, params) ?? null };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return { error: { code: error.code, message: error.message } };
    }
  }

  #resultOf(method: string, [first, second]: readonly unknown[]): unknown {
    const view = this.#view();
    const { head, forks } = view;
    const mined = view.mined.filter(({ block }) => block <= head);
    // A pruned node has neither the receipts nor the state of final blocks.
    const pruned = this.#fault('break-node')?.how === 'is pruned' ? head - FINAL_DEPTH : -1;
    const indexed = mined.filter(({ block }) => block > pruned);
    switch (method) {
      case 'eth_chainId':
        return '0x1';
      case 'eth_blockNumber':
        return hexOf(head);
      case 'eth_estimateGas':
        return hexOf(GAS);
      case 'eth_maxPriorityFeePerGas':
        return hexOf(USUAL_TIP);
      case 'eth_feeHistory': {
        const blocks = Array.from({ length: Number(first) });
        return { gasUsedRatio: blocks.map(() => 0.5), reward: blocks.map(() => [hexOf(USUAL_TIP)]) };
      }
      case 'eth_sendRawTransaction':
        return this.#send(String(first));
      case 'eth_getTransactionCount':
        if (Number(second) <= pruned) throw new RpcError('missing trie node');
        return hexOf(this.#count(String(second), view));
      case 'eth_getTransactionByHash': {
        const found = [...indexed, ...this.#unmined(view)].find(({ hash }) => hash === first);
        return found && this.#describe(found);
      }
      case 'eth_getTransactionReceipt': {
        const found = indexed.find(({ hash }) => hash === first);
        return (
          found && {
            transactionHash: first,
            blockNumber: hexOf(found.block),
            blockHash: blockHashOf(found.block, forks),
            status: hexOf(+!found.reverts),
            logs: [],
          }
        );
      }
      case 'eth_getBlockByNumber': {
        const number = numberOf(String(first), head);
        const inside = mined.filter(({ block }) => block === number);
        const transactions = inside.map((each) => (second ? this.#describe(each) : each.hash));
        const fields = { baseFeePerGas: hexOf(this.#chain.baseFee), gasLimit: hexOf(60_000_000) };
        const hashes = { hash: blockHashOf(number, forks), parentHash: blockHashOf(number - 1, forks) };
        return number > head ? undefined : { number: hexOf(number), ...hashes, ...fields, transactions };
      }
      default:
        throw new RpcError(`the method ${method} does not exist/is not available`, -32601);
    }
  }

  /**
   * Returns the chain as the answering machine knows it. A lagging machine is stuck on one block, and stays
   * there even if a reorganisation orphans that block.
   */
  #view(): View {
    const lag = this.#fault('lag-node');
    if (lag === undefined || (lag.isBalanced && this.#cluster.world.dice.oneIn(2))) return this.#chain;
    const stuck = this.#faults.get(lag)!;
    return { ...stuck, head: stuck.head - lag.blocks };
  }

  #unmined({ head, mined }: View): ChainTransaction[] {
    const next = this.#chain.nonceAt(head, mined);
    return [...new Map([...this.#copies, ...this.#chain.pool]).values()].filter(({ nonce }) => nonce >= next);
  }

  #count(tag: string, view: View): number {
    const block = numberOf(tag, view.head);
    if (block > view.head) throw new RpcError('header not found');
    const unmined = tag === 'pending' ? this.#unmined(view).map(({ nonce }) => nonce) : [];
    let count = this.#chain.nonceAt(block, view.mined);
    while (unmined.includes(count)) count += 1;
    return count;
  }

  #send(signed: string): string {
    const parsed = Transaction.fromHex(signed);
    const { nonce, maxFeePerGas, maxPriorityFeePerGas, to, value } = parsed.raw as RawFields;
    const transaction = {
      hash: parsed.hash,
      nonce: Number(nonce),
      maxFeePerGas,
      maxPriorityFeePerGas,
      to,
      value,
      reverts: this.#orders.reverts(value),
    };
    const refusing = this.#fault('refuse');
    if (refusing?.keeps) this.#kept.push(transaction);
    const error = refusing ? 'insufficient funds for gas * price + value' : this.#chain.submit(transaction);
    if (error !== undefined) throw new RpcError(error);
    this.#forget();
    return transaction.hash;
  }

  #forget(): void {
    const { pool } = this.#chain;
    const fault = this.#fault('forget');
    if (fault?.isReplica) for (const [nonce, each] of pool) this.#copies.set(nonce, each);
    if (fault !== undefined) pool.clear();
  }

  #describe(transaction: ChainTransaction | MinedTransaction): object {
    const { hash, to, nonce, value, maxFeePerGas, maxPriorityFeePerGas } = transaction;
    const numbers = Object.entries({ nonce, value, maxFeePerGas, maxPriorityFeePerGas });
    return {
      hash,
      from: this.#orders.account,
      to,
      input: '0x',
      blockNumber: 'block' in transaction ? hexOf(transaction.block) : null,
      ...Object.fromEntries(numbers.map(([name, number]) => [name, hexOf(number)])),
    };
  }
}

const numberOf = (tag: string, head: number): number =>
  ({ latest: head, pending: head, finalized: head - FINAL_DEPTH })[tag] ?? Number(tag);
