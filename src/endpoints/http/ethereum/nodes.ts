/** The Ethereum nodes of the settings, by chain. */
import type { NodeAddress } from '../../../config/node-list.js';
import type { PublicContext } from '../../../daemon/context.js';
import type { ChainNodes } from '../../../service/payments/payments.js';
import { HttpNode } from './node.js';

export class Nodes implements ChainNodes {
  readonly #nodes: ReadonlyMap<number, HttpNode>;

  constructor(addresses: readonly NodeAddress[], context: Pick<PublicContext, 'clock' | 'signal'>) {
    this.#nodes = new Map(addresses.map((node) => [node.chain, new HttpNode(node, context)]));
  }

  get chains(): readonly number[] {
    return [...this.#nodes.keys()];
  }

  of(chain: number): HttpNode | undefined {
    return this.#nodes.get(chain);
  }
}
