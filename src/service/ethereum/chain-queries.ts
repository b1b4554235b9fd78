/** The outbox's calls to a node: sending a transaction, and finding out what has become of its nonce. */
import { z } from 'zod';
import { askNumber, type ChainNode, hexOf, isKnownTo, NodeRefusal } from './chain-node.js';

const KNOWN = /\b(already ?known|known transaction|already imported)/i;

/**
 * Errors of the checks that a node makes before it keeps or forwards a transaction. Any other error leaves the outcome unknown. So
 * does a full pool ("transaction underpriced", "FeeTooLowToCompete"): some versions of Nethermind still broadcast the transaction.
 */
const DEFINITE = [
  // Geth (core/txpool/validation.go), and Arbitrum (execution/gethexec/tx_pre_checker.go)
  /insufficient funds|intrinsic gas too|floor data gas|exceeds block gas limit|gas limit too high|oversized data/i,
  /replacement transaction underpriced|gas price below|tip cap \d+, minimum needed|less than block base fee/i,
  /exceeds the configured cap|higher than max fee|max initcode size|type not supported|invalid sender/i,
  // Nethermind (TxPoolErrorMessages.cs), and the names in AcceptTxResult.cs with which its earlier versions answer
  /^(gas limit reached|sender not an eoa|transaction (invalid|too large|cost overflow)|unsupported transaction type)/,
  /^(InsufficientFunds|GasLimitExceeded|FeeTooLow|ReplacementNotAllowed|SenderIsContract|NotSupportedTxType|MaxTxSizeExceeded)\b/,
  // Besu (RpcErrorType.java)
  /exceeds (account balance|gas limit|max fee per gas|the maximum allowed size)|(fee|gas limit) cap exceeded/,
  /^(Invalid transaction type|Wrong chainId|Sender account not authorized)/,
  // Hardhat 2 and 3 (MemPoolAddTransactionError and ProviderError of EDR)
  /Sender doesn't have enough funds|Transaction requires (at least|gas floor)|exceeds transaction gas cap/,
  /is too low for the next block|which is below the minimum of|incompatible EIP-155|with an invalid chainId|init code length is|not supported by the current hardfork/,
];

/** Hardhat names the nonce in this error. Any other error about the nonce may come from a node that has just mined the transaction. */
const UNDERPRICED = /replacement transaction underpriced/i;

/** Whether the node says that it has dropped the transaction. */
export const isDefinite = ({ message }: NodeRefusal): boolean =>
  (!/nonce/i.test(message) || UNDERPRICED.test(message)) && DEFINITE.some((words) => words.test(message));

/** A node can answer with an error and still show the transaction. */
export type Attempt =
  | { readonly isTaken: true; readonly error?: NodeRefusal }
  | { readonly isTaken: false; readonly error: NodeRefusal };

/** Throws without an answer. */
export async function send(node: ChainNode, signed: string, hash: string): Promise<Attempt> {
  try {
    await node.call('eth_sendRawTransaction', signed);
    return { isTaken: true };
  } catch (error) {
    if (!(error instanceof NodeRefusal)) throw error;
    if (KNOWN.test(error.message)) return { isTaken: true };
    return { isTaken: await isKnownTo(node, hash).catch(() => false), error };
  }
}

const quantity = z
  .string()
  .regex(/^0x[0-9a-f]{1,13}$/i)
  .transform(Number);
const hex = z.string().toLowerCase();
const logSchema = z.object({ address: hex, topics: z.array(hex), data: hex });
export type Log = z.output<typeof logSchema>;
const receiptSchema = z.object({
  blockNumber: quantity,
  status: quantity,
  logs: z.array(logSchema).nullish(),
});
const headerSchema = z.object({ number: quantity });
const blockSchema = z.object({ transactions: z.array(z.unknown()) });
const minedSchema = z.object({
  hash: z.string().regex(/^0x[0-9a-f]{64}$/),
  from: z.string(),
  nonce: quantity,
});

/** Nodes answer with an error for what they have pruned, or not indexed yet. */
const unlessRefused = <T>(answer: Promise<T>): Promise<T | undefined> =>
  answer.catch((error: unknown) => (error instanceof NodeRefusal ? undefined : Promise.reject(error)));

export const countOf = (node: ChainNode, from: string, block: string): Promise<bigint> =>
  askNumber(node, 'eth_getTransactionCount', from, block);

export interface Receipt extends z.output<typeof receiptSchema> {
  readonly hash: string;
}

/** The receipt of the first of these transactions that has one. */
export async function receiptOf(
  node: ChainNode,
  hashes: readonly (string | undefined)[],
): Promise<Receipt | undefined> {
  for (const hash of new Set(hashes)) {
    if (hash === undefined) continue;
    const { data } = receiptSchema.safeParse(
      await unlessRefused(node.call('eth_getTransactionReceipt', hash)),
    );
    if (data !== undefined) return { hash, ...data };
  }
  return undefined;
}

/** The hash of the transaction that has used a nonce, if the node still has the state before its block. */
export async function userOfNonce(node: ChainNode, from: string, nonce: bigint): Promise<string | undefined> {
  // The nonce is used at block `high`. At `low` it is unused, or the node has no state.
  let [low, high] = [-1, quantity.safeParse(await node.call('eth_blockNumber')).data ?? 0];
  for (let step = 1; high - low > 1; step *= 2) {
    const block = Math.max(high - step, Math.floor((low + high) / 2));
    if (((await unlessRefused(countOf(node, from, hexOf(block)))) ?? 0n) > nonce) high = block;
    else low = block;
  }
  const { data } = blockSchema.safeParse(
    await unlessRefused(node.call('eth_getBlockByNumber', hexOf(high), true)),
  );
  return data?.transactions
    .map((each) => minedSchema.safeParse(each).data)
    .find((each) => each?.from.toLowerCase() === from && BigInt(each.nonce) === nonce)?.hash;
}

/** On a chain without the tag `finalized`, a block is final below so many others. */
const FINAL_DEPTH = 10_000;

export async function finalBlock(node: ChainNode): Promise<number> {
  const { data } = headerSchema.safeParse(
    await unlessRefused(node.call('eth_getBlockByNumber', 'finalized', false)),
  );
  return data?.number ?? Number(await askNumber(node, 'eth_blockNumber')) - FINAL_DEPTH;
}
