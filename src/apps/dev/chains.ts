/** Finds the chains of the nodes that a throw-away cluster is given by URL, and gets test coins. */

import { systemClock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { coinOf } from '../../policy/content/ethereum/assets.js';
import type { NodeAddress } from '../../signer/config/node-list.js';
import type { ClusterPlan, PlanWithChains } from './messages.js';

/** The coin with which an unknown chain is listed. */
export const LISTED_COIN = 'ETH';

const TEST_COINS = `0x${(10n ** 20n).toString(16)}`;

/**
 * Asks each node that is given by URL for its chain, and lists that chain if it is unknown. Everything else
 * is left for the parties to validate. Throws `USAGE` or `UNREACHABLE` for a URL that does not work.
 */
export async function withChains(
  plan: ClusterPlan,
  signal: AbortSignal = new AbortController().signal,
): Promise<PlanWithChains> {
  const { nodes: given, chains: listed } = plan;
  if (!Array.isArray(given) || !Array.isArray(listed ?? [])) return plan as PlanWithChains;
  const { findChain } = await import('../../treasury/nodes/nodes.js');
  const [nodes, chains]: [NodeAddress[], object[]] = [[], [...(listed ?? [])]];
  for (const each of new Set<string | NodeAddress>(given)) {
    const node = typeof each === 'string' ? await findChain(each, { clock: systemClock, signal }) : each;
    nodes.push(node);
    if (node === each || coinOf(node.chain) !== undefined) continue;
    const { chain } = node;
    if (!chains.some((entry) => (entry as Partial<NodeAddress> | null)?.chain === chain))
      chains.push({ chain, name: 'Development chain', coin: LISTED_COIN });
  }
  return { ...plan, nodes, chains: chains.length > 0 ? chains : listed };
}

/**
 * Asks the node to create 100 coins in a new account, and returns whether it has. Only a development node,
 * such as anvil or Hardhat, can do that, so such coins are never real money.
 */
export async function fund(address: NodeAddress, account: string, signal: AbortSignal): Promise<boolean> {
  const { HttpNode } = await import('../../treasury/nodes/node.js');
  const node = new HttpNode(address, { clock: systemClock, signal });
  try {
    await node.call('hardhat_setBalance', account, TEST_COINS);
    return (await node.call('eth_getBalance', account, 'latest')) === TEST_COINS;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof MpcError) return false;
    throw error;
  }
}
