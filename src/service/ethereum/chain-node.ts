/** A node of a chain, as the service uses it. Nothing that a node says is trusted: approvers read what it has filled in. */
import { MpcError } from '../../core/errors.js';

export interface ChainNode {
  readonly chain: number;
  /** The result of a call. Throws {@link NodeRefusal}, `UNREACHABLE` without an answer, and `CONFIG` for a node of another chain. */
  call(method: string, ...params: readonly unknown[]): Promise<unknown>;
}

/** The node that all accounts of a chain share. */
export interface SharedNode extends ChainNode {
  /** Waits until the rate limit lets one more account poll. Calls of the result count against that limit. */
  turnToPoll(): Promise<ChainNode>;
}

/** The error with which a node has answered a call. */
export class NodeRefusal extends MpcError {
  constructor(
    /** The node's own code. */
    readonly number: number,
    message: string,
    /** JSON, such as the bytes with which a contract has reverted. */
    readonly data: string | undefined,
  ) {
    super('USAGE', message);
  }
}

export const hexOf = (number: bigint | number): string => `0x${number.toString(16)}`;

/** The number that `node` has given as `value`. Throws `UNREACHABLE` for anything else. */
export function numberFrom(node: ChainNode, value: unknown, what: string): bigint {
  if (typeof value === 'string' && /^0x[0-9a-fA-F]{1,64}$/.test(value)) return BigInt(value);
  throw new MpcError('UNREACHABLE', `the node of chain ${node.chain} gives no number for ${what}`, {
    hint: 'check the node that `api.nodes` of the settings names',
  });
}

/** The result of a call that gives a number. */
export const askNumber = async (node: ChainNode, method: string, ...params: unknown[]): Promise<bigint> =>
  numberFrom(node, await node.call(method, ...params), method);

/** Whether the node has the transaction, mined or not. */
export async function isKnownTo(node: ChainNode, hash: string): Promise<boolean> {
  try {
    const found = await node.call('eth_getTransactionByHash', hash);
    return typeof found === 'object' && found !== null;
  } catch (error) {
    // A node that still builds its index answers so for a transaction that it has not found.
    if (error instanceof NodeRefusal) return false;
    throw error;
  }
}
