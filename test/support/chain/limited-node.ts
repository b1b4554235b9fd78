/** Gives a node the limits and the errors of real providers, and counts its calls. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { StatementNode } from '#src/treasury/account-statement/chain-reader.js';
import { type ChainNode, NodeRefusal } from '#src/treasury/ethereum/chain-node.js';

export interface Limits {
  /** The most blocks and results of one call for logs. */
  readonly range?: number;
  readonly results?: number;
  /** The first block whose state the node has. */
  readonly stateFrom?: number;
  /** Answers in the node's place, unless it returns undefined. */
  readonly instead?: (method: string, params: readonly unknown[]) => unknown;
}

export const refusal = (message: string, code = -32000): NodeRefusal =>
  new NodeRefusal(code, message, undefined);

const STATE = ['eth_getBalance', 'eth_getTransactionCount', 'eth_call', 'eth_getCode'];

export class LimitedNode implements StatementNode {
  readonly chain = 1;
  calls = 0;

  constructor(
    readonly inner: Pick<ChainNode, 'call'>,
    public limits: Limits = {},
  ) {}

  async pause(): Promise<void> {}

  async call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    const { range = Infinity, results = Infinity, stateFrom = 0, instead } = this.limits;
    this.calls += 1;
    const other = await instead?.(method, params);
    if (other !== undefined) return other;
    if (STATE.includes(method) && Number(params[1]) < stateFrom) throw refusal('missing trie node');
    if (method !== 'eth_getLogs') return await this.inner.call(method, ...params);
    const { fromBlock, toBlock } = params[0] as { fromBlock: string; toBlock: string };
    if (Number(toBlock) - Number(fromBlock) >= range) throw refusal('limit exceeded', -32005);
    const logs = (await this.inner.call(method, ...params)) as unknown[];
    if (logs.length > results) throw refusal(`query returned more than ${results} results`, -32005);
    return logs;
  }

  /** Serves the node on the loopback interface, and returns its URL. */
  async serve(): Promise<string> {
    const server = createServer(async (request, response) => {
      const { id, method, params } = JSON.parse((await request.toArray()).join(''));
      const answer = await this.call(method, ...params).then(
        (result) => ({ result }),
        ({ number = -32000, message }) => ({ error: { code: number, message } }),
      );
      response.end(JSON.stringify({ jsonrpc: '2.0', id, ...answer }));
    });
    server.on('connection', (socket) => socket.unref());
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }
}
