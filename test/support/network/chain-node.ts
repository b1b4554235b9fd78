/**
 * A mock Ethereum node that a test controls. A transaction counts as mined once all lower nonces of its
 * account are used. Until then it is pending.
 */

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Transaction } from 'ethers';
import { memoized } from '#src/core/memoized.js';

export const API_KEY = 'k3y-of-the-provider';

/**
 * Returns a transaction's sender. It is cached, because ethers recovers the sender from the signature on
 * every access.
 */
const senderOf = memoized(({ from }: Transaction) => from!.toLowerCase());

export class TestNode {
  /** The method and the parameters of each call, as JSON. */
  readonly calls: { readonly method: string; readonly text: string }[] = [];
  readonly taken: Transaction[] = [];
  /** Undefined on a chain without EIP-1559. */
  baseFee: number | undefined = 100;
  /** A handler that answers calls instead of the node. If it returns `false`, the node answers as usual. */
  instead: ((method: string, response: ServerResponse) => unknown) | undefined;
  readonly #server = createServer(async (request, response) => {
    const text = (await request.toArray()).join('');
    const { id, method, params } = JSON.parse(text);
    this.calls.push({ method, text });
    if (this.instead !== undefined && this.instead(method, response) !== false) return;
    response.end(JSON.stringify({ jsonrpc: '2.0', id, ...this.#answer(method, params) }));
  });

  private constructor(readonly chain: number) {}

  static async start(chain: number): Promise<TestNode> {
    const node = new TestNode(chain);
    await once(node.#server.listen(0, '127.0.0.1'), 'listening');
    return node;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/v3/${API_KEY}`;
  }

  /** Returns the transactions of an account, in the order in which the node accepted them. */
  of(address: string): Transaction[] {
    return this.taken.filter((each) => senderOf(each) === address.toLowerCase());
  }

  #nextNonce(address: string): number {
    const used = new Set(this.of(address).map(({ nonce }) => nonce));
    let nonce = 0;
    while (used.has(nonce)) nonce += 1;
    return nonce;
  }

  #answer(method: string, [first]: [string & { data?: string }]): object {
    const hex = (number: number) => ({ result: `0x${number.toString(16)}` });
    switch (method) {
      case 'eth_chainId':
        return hex(this.chain);
      case 'eth_getTransactionCount':
        return hex(this.#nextNonce(first));
      case 'eth_estimateGas':
        return hex(first.data === '0x' ? 21_000 : 50_000);
      case 'eth_gasPrice':
        return hex(107);
      case 'eth_maxPriorityFeePerGas':
        return hex(5);
      case 'eth_getBlockByNumber':
        return { result: { baseFeePerGas: this.baseFee && hex(this.baseFee).result } };
      case 'eth_getTransactionByHash':
        return { result: this.taken.some(({ hash }) => hash === first) ? { hash: first } : null };
      case 'eth_getTransactionReceipt': {
        const found = this.taken.find(({ hash }) => hash === first);
        const isMined = found !== undefined && found.nonce < this.#nextNonce(senderOf(found));
        return { result: isMined ? { blockNumber: '0x1', status: '0x1' } : null };
      }
      case 'eth_sendRawTransaction': {
        const transaction = Transaction.from(first);
        if (this.of(transaction.from!).some(({ nonce }) => nonce === transaction.nonce))
          return { error: { code: -32000, message: 'nonce too low' } };
        this.taken.push(transaction);
        return { result: `0x${'00'.repeat(32)}` };
      }
      default:
        return { result: method };
    }
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
