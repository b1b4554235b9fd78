/**
 * Calls to an Ethereum node that send a signed transaction, and find out which transaction has used a nonce.
 * `outbox.ts` uses them to track transactions until they are mined.
 */
import { z } from 'zod';
import { askNumber, type ChainNode, hexOf, isKnownTo, NodeRefusal } from './chain-node.js';

const ALREADY_KNOWN_ERROR = /\b(already ?known|known transaction|already imported)/i;

/**
 * Error messages that prove that the node has dropped a transaction. They come from the checks that a node
 * makes before it stores or forwards a transaction.
 *
 * After any other error, the transaction may still be mined. The errors for a full pool ("transaction
 * underpriced", "FeeTooLowToCompete") are deliberately missing from the list: some versions of Nethermind
 * return them, and still broadcast the transaction.
 */
const DEFINITE_ERRORS = [
  // Geth (core/txpool/validation.go), and Arbitrum (execution/gethexec/tx_pre_checker.go)
  /insufficient funds|intrinsic gas too|floor data gas|exceeds block gas limit|gas limit too high|oversized data/i,
  /replacement transaction underpriced|gas price below|tip cap \d+, minimum needed|less than block base fee/i,
  /exceeds the configured cap|higher than max fee|max initcode size|type not supported|invalid sender/i,
  // Nethermind (TxPoolErrorMessages.cs), and the names in AcceptTxResult.cs that its earlier versions return
  /^(gas limit reached|sender not an eoa|transaction (invalid|too large|cost overflow)|unsupported transaction type)/,
  /^(InsufficientFunds|GasLimitExceeded|FeeTooLow|ReplacementNotAllowed|SenderIsContract|NotSupportedTxType|MaxTxSizeExceeded)\b/,
  // Besu (RpcErrorType.java)
  /exceeds (account balance|gas limit|max fee per gas|the maximum allowed size)|(fee|gas limit) cap exceeded/,
  /^(Invalid transaction type|Wrong chainId|Sender account not authorized)/,
  // Hardhat 2 and 3 (MemPoolAddTransactionError and ProviderError of EDR)
  /Sender doesn't have enough funds|Transaction requires (at least|gas floor)|exceeds transaction gas cap/,
  /is too low for the next block|which is below the minimum of|incompatible EIP-155|with an invalid chainId|init code length is|not supported by the current hardfork/,
];

/**
 * An error that mentions the nonce normally proves nothing: this very transaction may just have been mined.
 * `UNDERPRICED` is the exception. It proves that the transaction was dropped, even though Hardhat's text for
 * it mentions the nonce.
 */
const UNDERPRICED = /replacement transaction underpriced/i;

/** Whether the node's error proves that it has dropped the transaction. */
export const isDefinite = ({ message }: NodeRefusal): boolean =>
  (!/nonce/i.test(message) || UNDERPRICED.test(message)) &&
  DEFINITE_ERRORS.some((words) => words.test(message));

/**
 * The outcome of sending a transaction. `isTaken` says whether the node has it. A node can return an error
 * and still have the transaction.
 */
export type SendOutcome =
  | { readonly isTaken: true; readonly error?: NodeRefusal }
  | { readonly isTaken: false; readonly error: NodeRefusal };

/** Sends a signed transaction, and finds out whether the node has it. Throws if the node does not respond. */
export async function send(node: ChainNode, signed: string, hash: string): Promise<SendOutcome> {
  try {
    await node.call('eth_sendRawTransaction', signed);
    return { isTaken: true };
  } catch (error) {
    if (!(error instanceof NodeRefusal)) throw error;
    if (ALREADY_KNOWN_ERROR.test(error.message)) return { isTaken: true };
    return { isTaken: await isKnownTo(node, hash).catch(() => false), error };
  }
}

const quantity = z
  .string()
  .regex(/^0x[0-9a-f]{1,13}$/i)
  .transform(Number);
const hex = z.string().toLowerCase();
const wei = z
  .string()
  .regex(/^0x[0-9a-f]{1,64}$/i)
  .transform(BigInt)
  .optional()
  .catch(undefined);
const logSchema = z.object({ address: hex, topics: z.array(hex), data: hex });
export type ReceiptLog = z.output<typeof logSchema>;
const receiptSchema = z.object({
  blockNumber: quantity,
  status: quantity,
  logs: z.array(logSchema).nullish(),
  gasUsed: wei,
  effectiveGasPrice: wei,
  /** What a rollup charges for the transaction's data. */
  l1Fee: wei,
});
const headerSchema = z.object({ number: quantity });
const blockSchema = z.object({ transactions: z.array(z.unknown()) });
const minedSchema = z.object({
  hash: z.string().regex(/^0x[0-9a-f]{64}$/),
  from: z.string(),
  nonce: quantity,
});

/**
 * Resolves to undefined if the node answers with an error. Nodes return errors for data that they have pruned
 * or not yet indexed.
 */
export const unlessRefused = <T>(answer: Promise<T>): Promise<T | undefined> =>
  answer.catch((error: unknown) => (error instanceof NodeRefusal ? undefined : Promise.reject(error)));

export const transactionCountOf = (node: ChainNode, from: string, block: string): Promise<bigint> =>
  askNumber(node, 'eth_getTransactionCount', from, block);

export interface Receipt extends z.output<typeof receiptSchema> {
  readonly hash: string;
}

/** Returns the receipt of the first of these transactions that has one. */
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

/**
 * Returns the hash of the transaction from the account `from` that used `nonce`, or undefined if it is not
 * found.
 *
 * It searches for the first block at which the account's transaction count exceeds `nonce`. That can fail if
 * the node has deleted (pruned) the state of old blocks.
 */
export async function findTransactionWithNonce(
  node: ChainNode,
  from: string,
  nonce: bigint,
): Promise<string | undefined> {
  // The search steps back from the latest block in doubling steps, and then bisects. At block `high`, the
  // nonce is always used. At block `low`, the nonce is unused, or the node has no state for that block.
  let [low, high] = [-1, quantity.safeParse(await node.call('eth_blockNumber')).data ?? 0];
  for (let step = 1; high - low > 1; step *= 2) {
    const block = Math.max(high - step, Math.floor((low + high) / 2));
    if (((await unlessRefused(transactionCountOf(node, from, hexOf(block)))) ?? 0n) > nonce) high = block;
    else low = block;
  }
  const { data } = blockSchema.safeParse(
    await unlessRefused(node.call('eth_getBlockByNumber', hexOf(high), true)),
  );
  return data?.transactions
    .map((each) => minedSchema.safeParse(each).data)
    .find((each) => each?.from.toLowerCase() === from && BigInt(each.nonce) === nonce)?.hash;
}

/** On a chain without the `finalized` tag, a block counts as final once this many blocks follow it. */
const FINAL_DEPTH = 10_000;

export async function finalBlock(node: ChainNode): Promise<number> {
  const { data } = headerSchema.safeParse(
    await unlessRefused(node.call('eth_getBlockByNumber', 'finalized', false)),
  );
  return data?.number ?? Number(await askNumber(node, 'eth_blockNumber')) - FINAL_DEPTH;
}
