/**
 * Fills in the gas and the fees that a client has left out of an Ethereum transaction. The values come from
 * the chain's JSON-RPC node.
 */
import { z } from 'zod';
import { larger } from '../../content/amount.js';
import type { Fees, TransactionFields } from '../../content/ethereum/unsigned.js';
import { MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { askNumber, type ChainNode, hexOf, NodeRefusal, numberFrom } from './chain-node.js';

/**
 * A transaction as the client submitted it, possibly without nonce, gas or fees. The fields have been checked
 * for contradictions.
 */
export interface TransactionParams extends Omit<TransactionFields, 'nonce' | 'gas' | 'fees'> {
  /** The transaction type, or undefined if none of the client's fields determines it. */
  readonly type: 0 | 1 | 2 | 4 | undefined;
  readonly nonce: bigint | undefined;
  readonly gas: bigint | undefined;
  readonly gasPrice: bigint | undefined;
  readonly maxFeePerGas: bigint | undefined;
  readonly maxPriorityFeePerGas: bigint | undefined;
}

/**
 * The gas of a plain transfer. That amount never changes, so `gasOf` adds no safety margin to an estimate of
 * exactly this value.
 */
const PAYMENT_GAS = 21_000n;
/** The maximum gas of a transaction on a chain with EIP-7825. */
const TRANSACTION_GAS_CAP = 2n ** 24n;
/** The blocks of every chain have room for this much gas. */
const SMALL_GAS = 1_000_000n;

/** Returns the node that is needed to fill in `field`. Throws `USAGE` if the chain has no node. */
export function nodeFor(field: string, node: ChainNode | undefined): ChainNode {
  if (node !== undefined) return node;
  throw new MpcError('USAGE', `the transaction has no ${field}, and the daemon has no node for this chain`, {
    hint: 'give nonce, gas and fees, or add a node: ecdsa-mpc nodes add URL',
  });
}

export async function gasOf(
  params: TransactionParams,
  from: string,
  node: ChainNode | undefined,
  leastMargin = 0n,
): Promise<bigint> {
  if (params.gas !== undefined) return params.gas;
  const { to, value, data, accessList } = params;
  const authorizationList = params.authorizationList?.map(({ address, ...numbers }) => ({
    address,
    ...Object.fromEntries(Object.entries(numbers).map(([name, number]) => [name, hexOf(number)])),
  }));
  const call = { from, to, value: hexOf(value), data, accessList, authorizationList };
  const asked = nodeFor('gas', node);
  const estimate = await askNumber(asked, 'eth_estimateGas', call);
  if (estimate === PAYMENT_GAS) return estimate;
  // Add a margin of 20 %, because contract state can change while the request waits for approval.
  const roomy = estimate + larger(estimate / 5n, leastMargin);
  if (roomy <= SMALL_GAS) return roomy;
  // Ignore a cap that is below the node's estimate: such a cap evidently does not apply to this chain.
  return [TRANSACTION_GAS_CAP, (await latestBlock(asked))('gasLimit')].reduce<bigint>(
    (gas, cap) => (cap !== undefined && cap >= estimate && cap < gas ? cap : gas),
    roomy,
  );
}

export async function feesOf(params: TransactionParams, given: ChainNode | undefined): Promise<Fees> {
  const { type, gasPrice, maxFeePerGas: givenMaxFee, maxPriorityFeePerGas: tip } = params;
  if (gasPrice !== undefined) return { gasPrice };
  if (givenMaxFee !== undefined && tip !== undefined)
    return { maxFeePerGas: givenMaxFee, maxPriorityFeePerGas: tip };
  const usesGasPrice = type === 0 || type === 1;
  const node = nodeFor(
    usesGasPrice ? 'gasPrice' : givenMaxFee === undefined ? 'maxFeePerGas' : 'maxPriorityFeePerGas',
    given,
  );
  const ofBlock = usesGasPrice ? undefined : await latestBlock(node);
  const base = ofBlock?.('baseFeePerGas');
  if (base === undefined && type !== 2 && type !== 4)
    return { gasPrice: await askNumber(node, 'eth_gasPrice') };
  if (base === undefined)
    throw new MpcError(
      'USAGE',
      `chain ${node.chain} has no base fee, which a transaction of type ${type} needs`,
      {
        hint: 'send a transaction of type 0, with gasPrice',
      },
    );
  const priorityFee =
    tip ?? larger(...(await Promise.all([tipOf(node, base), tipFloorOf(node, ofBlock?.('number'))])));
  const maxFeePerGas = givenMaxFee ?? 2n * base + priorityFee;
  return { maxFeePerGas, maxPriorityFeePerGas: priorityFee < maxFeePerGas ? priorityFee : maxFeePerGas };
}

/** Returns a reader of the latest block's fields. One may be missing, such as a base fee without EIP-1559. */
async function latestBlock(node: ChainNode): Promise<(field: string) => bigint | undefined> {
  const block = (await node.call('eth_getBlockByNumber', 'latest', false)) as Record<string, unknown> | null;
  return (field) => {
    const value = block?.[field] ?? undefined;
    return value === undefined ? undefined : numberFrom(node, value, `${field} of the latest block`);
  };
}

async function tipOf(node: ChainNode, base: bigint): Promise<bigint> {
  try {
    return await askNumber(node, 'eth_maxPriorityFeePerGas');
  } catch (error) {
    // Not every node has this method, so fall back to the gas price minus the base fee.
    if (!(error instanceof NodeRefusal)) throw error;
    const price = await askNumber(node, 'eth_gasPrice');
    return price > base ? price - base : 0n;
  }
}

/** The floor needs `MIN_BLOCKS` with transactions among `HISTORY_BLOCKS`, and lasts for `FLOOR_BLOCKS`. */
const [HISTORY_BLOCKS, MIN_BLOCKS, FLOOR_BLOCKS] = [20, 5, 5n];
const historySchema = z.object({
  gasUsedRatio: z.array(z.number()),
  reward: z.array(z.tuple([z.string().regex(/^0x[0-9a-f]{1,64}$/i)])),
});
const floorAt = memoized((_: ChainNode): { block?: bigint; tip?: Promise<bigint> } => ({}));

/** Some nodes suggest a tip that is far below what the chain's blocks take. */
function tipFloorOf(node: ChainNode, block = 0n): Promise<bigint> {
  const floor = floorAt(node);
  // The block can be lower than before, after a change of nodes.
  if (floor.block === undefined || (block - floor.block) ** 2n >= FLOOR_BLOCKS ** 2n)
    [floor.block, floor.tip] = [block, recentTipOf(node)];
  return floor.tip!;
}

/**
 * Returns the median of the tips that the cheapest quarter of each recent block has paid, so that a few
 * generous senders raise nothing. An empty block reports the tip 0, although it shows nothing.
 */
async function recentTipOf(node: ChainNode): Promise<bigint> {
  // Providers refuse a method in many ways, and a payment must not depend on this one.
  const answer = await node.call('eth_feeHistory', hexOf(HISTORY_BLOCKS), 'latest', [25]).catch(() => {});
  const { reward = [], gasUsedRatio = [] } = historySchema.safeParse(answer).data ?? {};
  const tips = reward.flatMap(([tip], at) => (gasUsedRatio[at] ? [BigInt(tip)] : []));
  return tips.length < MIN_BLOCKS ? 0n : tips.sort((a, b) => Number(a - b))[(tips.length - 1) >> 1]!;
}
