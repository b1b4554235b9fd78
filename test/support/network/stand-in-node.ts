/** Serves a {@link Ledger} over HTTP. It runs in the caller's process, so no benchmark counts its CPU time. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { NodeAddress } from '#src/signer/config/node-list.js';
import { NodeRefusal } from '#src/treasury/ethereum/chain-node.js';
import { ETHER, Ledger } from './ledger.js';

/** The node mines each transaction as soon as its nonce is the next one. */
export class StandInNode implements Disposable {
  readonly ledger = new Ledger();
  readonly #server = createServer(async (request, response) => {
    const { id, method, params } = JSON.parse((await request.toArray()).join(''));
    const answer = await this.ledger.call(method, ...params).then(
      (result) => ({ result }),
      (error: unknown) => {
        if (!(error instanceof NodeRefusal)) throw error;
        return { error: { code: error.number, message: error.message } };
      },
    );
    response.end(JSON.stringify({ jsonrpc: '2.0', id, ...answer }));
  });

  static async start(): Promise<StandInNode> {
    const node = new StandInNode();
    node.ledger.funds.coin = 1_000_000n * ETHER;
    await once(node.#server.listen(0, '127.0.0.1'), 'listening');
    return node;
  }

  get address(): NodeAddress {
    const { port } = this.#server.address() as AddressInfo;
    return { chain: this.ledger.chain, url: `http://127.0.0.1:${port}` };
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
