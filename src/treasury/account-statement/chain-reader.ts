/**
 * Reads final blocks, and an account's state in them, from a node. A node may lag, or fail for a moment, and
 * one URL may lead to several nodes. So a read is repeated, and no missing answer counts as "nothing".
 */
import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { balanceCallOf } from '../../policy/content/ethereum/transfer.js';
import type { TransactionFields } from '../../policy/content/ethereum/unsigned.js';
import { askNumber, type ChainNode, hexOf, NodeRefusal } from '../ethereum/chain-node.js';
import { finalBlock, type Receipt, receiptOf, receiptSchema } from '../ethereum/chain-queries.js';
import { isVerdict } from '../ethereum/evm-errors.js';

export interface StatementNode extends ChainNode {
  pause(millis: number): Promise<void>;
}

/** The pauses before a read is repeated. A node that does not work gets only the first few. */
const PAUSES = [200, 400, 800, 1_600, 3_200];
const PAUSES_IN_OUTAGE = 3;

const big = z
  .string()
  .regex(/^0x[0-9a-f]{1,64}$/i)
  .transform(BigInt);
const quantity = big.transform(Number).pipe(z.int());
const hexOfLength = (digits: number) =>
  z
    .string()
    .toLowerCase()
    .regex(new RegExp(`^0x[0-9a-f]{${digits}}$`));
const address = hexOfLength(40);
const hash = hexOfLength(64);
const time = quantity.transform((seconds) => 1_000 * seconds).pipe(z.int().max(Date.UTC(9999, 0)));

const authorizationSchema = z.object({
  chainId: big,
  address,
  nonce: big,
  yParity: quantity,
  r: big,
  s: big,
});
const transactionSchema = z.object({
  hash,
  from: address,
  to: address.nullish(),
  nonce: big,
  value: big,
  gas: big,
  input: z.string(),
  type: quantity.catch(0),
  gasPrice: big.catch(0n),
  maxFeePerGas: big.catch(0n),
  maxPriorityFeePerGas: big.catch(0n),
  accessList: z.array(z.object({ address, storageKeys: z.array(hash) })).catch([]),
  authorizationList: z.array(authorizationSchema).catch([]),
});
export type BlockTransaction = z.output<typeof transactionSchema>;

/** Other accounts' transactions may be of types that only their chain knows, so little is asked of them. */
const otherSchema = z.object({
  hash,
  from: address.catch(''),
  to: address.catch(''),
  authorizationList: transactionSchema.shape.authorizationList,
});
const headerSchema = z.object({ number: quantity, timestamp: time });
const blockSchema = headerSchema.extend({ transactions: z.array(otherSchema.loose()) });
const logsSchema = z.array(
  z.object({
    address,
    topics: z.array(hash),
    data: z.string(),
    blockNumber: quantity,
    transactionHash: hash,
    blockTimestamp: time.catch(0),
  }),
);
export type Log = z.output<typeof logsSchema>[number];

export interface Block {
  readonly hashes: ReadonlySet<string>;
  /** The transactions from the account, and those that send it some of the coin. */
  readonly transactions: readonly BlockTransaction[];
  /** The authorizations of EIP-7702 by any account. */
  readonly authorizations: readonly (z.output<typeof authorizationSchema> & { readonly hash: string })[];
}

export const fieldsOf = (chain: number, each: BlockTransaction): TransactionFields => ({
  chain,
  nonce: each.nonce,
  gas: each.gas,
  fees:
    each.type < 2
      ? { gasPrice: each.gasPrice }
      : { maxFeePerGas: each.maxFeePerGas, maxPriorityFeePerGas: each.maxPriorityFeePerGas },
  to: each.to ?? undefined,
  value: each.value,
  data: each.input,
  accessList: each.type === 0 ? undefined : each.accessList,
  authorizationList: each.type === 4 ? each.authorizationList : undefined,
});

export const isNodesError = (error: unknown): error is MpcError =>
  error instanceof NodeRefusal || (error instanceof MpcError && error.code === 'UNREACHABLE');

export class ChainReader {
  calls = 0;
  /** The times of blocks, in milliseconds. */
  readonly times = new Map<number, number>();
  readonly #node: StatementNode;

  constructor(
    node: StatementNode,
    readonly account: string,
  ) {
    this.#node = {
      chain: node.chain,
      pause: (millis) => node.pause(millis),
      call: (method, ...params) => {
        this.calls += 1;
        return node.call(method, ...params);
      },
    };
  }

  async finalBlock(): Promise<number> {
    return Math.max(0, await this.patiently('its final block', () => finalBlock(this.#node)));
  }

  async timeOf(block: number): Promise<number> {
    return this.times.get(block) ?? (await this.#header(block, false, headerSchema)).timestamp;
  }

  async block(number: number): Promise<Block> {
    const { account } = this;
    const { transactions } = await this.#header(number, true, blockSchema);
    const own = transactions.filter(
      ({ from, to, value }) => from === account || (to === account && value !== '0x0'),
    );
    const { data } = z.array(transactionSchema).safeParse(own);
    if (data === undefined) throw this.#error(`a valid transaction in block ${number}`);
    return {
      hashes: new Set(transactions.map((each) => each.hash)),
      transactions: data,
      authorizations: transactions.flatMap(({ hash, authorizationList }) =>
        authorizationList.map((each) => ({ ...each, hash })),
      ),
    };
  }

  /** Returns the receipt of a transaction that may never have been mined, if the node gives one at once. */
  async receiptIfAny(hash: string): Promise<Receipt | undefined> {
    const find = async () => ({ receipt: await receiptOf(this.#node, [hash]) });
    return (await this.patiently(`the receipt of ${hash}`, find)).receipt;
  }

  receipt(hash: string, block: number): Promise<Receipt> {
    return this.patiently(`the receipt of ${hash}`, async () => {
      const receipt = (await receiptOf(this.#node, [hash])) ?? (await this.#receiptIn(block, hash));
      return receipt?.blockNumber === block ? receipt : undefined;
    });
  }

  /** Nodes drop old transactions from their index, and still have the receipts of their blocks. */
  async #receiptIn(block: number, hash: string): Promise<Receipt | undefined> {
    const all = await this.#node.call('eth_getBlockReceipts', hexOf(block));
    const found = Array.isArray(all) && all.find((each) => each?.transactionHash === hash);
    const { data } = receiptSchema.safeParse(found);
    return data && { hash, ...data };
  }

  nonce(block: number): Promise<bigint> {
    return this.patiently(`the nonce in block ${block}`, () =>
      askNumber(this.#node, 'eth_getTransactionCount', this.account, hexOf(block)),
    );
  }

  coin(block: number): Promise<bigint> {
    return this.patiently(`the balance in block ${block}`, () =>
      askNumber(this.#node, 'eth_getBalance', this.account, hexOf(block)),
    );
  }

  /** Returns 0 before the token was deployed, and undefined if its contract fails. */
  async token(to: string, block: number): Promise<bigint | undefined> {
    const { units } = await this.patiently(`the balance of ${to} in block ${block}`, async () => {
      try {
        const data = balanceCallOf(this.account);
        const word = String(await this.#node.call('eth_call', { to, data }, hexOf(block)));
        if (/^0x[0-9a-f]{64}/i.test(word)) return { units: BigInt(word.slice(0, 66)) };
        if (word !== '0x') return undefined;
        const code = await this.#node.call('eth_getCode', to, hexOf(block));
        return { units: code === '0x' ? 0n : undefined };
      } catch (error) {
        if (isVerdict(error)) return { units: undefined };
        throw error;
      }
    });
    return units;
  }

  /** Asks once for the logs after the block `from`, up to the block `to`. */
  async logs(from: number, to: number, filter: object): Promise<Log[]> {
    const range = { fromBlock: hexOf(from + 1), toBlock: hexOf(to) };
    const { data } = logsSchema.safeParse(await this.#node.call('eth_getLogs', { ...range, ...filter }));
    if (!data?.every(({ blockNumber }) => from < blockNumber && blockNumber <= to))
      throw this.#error(`valid logs of the blocks ${from + 1} to ${to}`);
    for (const { blockNumber, blockTimestamp } of data)
      if (blockTimestamp > 0) this.times.set(blockNumber, blockTimestamp);
    return data;
  }

  /** Returns the error of a read that this node does not serve. Throws if the node serves nothing. */
  async attempt<T>(read: () => Promise<T>): Promise<T | MpcError> {
    try {
      return await read();
    } catch (error) {
      if (!isNodesError(error)) throw error;
      await this.patiently('its latest block', () => askNumber(this.#node, 'eth_blockNumber'));
      return error;
    }
  }

  /** Repeats `read` until it has a result. Throws `UNREACHABLE` if it never has. */
  async patiently<T>(what: string, read: () => Promise<T | undefined>): Promise<T> {
    for (let tries = 0; ; tries += 1) {
      let failure: MpcError | undefined;
      try {
        const result = await read();
        if (result !== undefined) return result;
      } catch (error) {
        if (!isNodesError(error)) throw error;
        if (!(error instanceof NodeRefusal) && tries >= PAUSES_IN_OUTAGE) throw error;
        failure = error;
      }
      if (tries === PAUSES.length) throw this.#error(what, failure);
      await this.#node.pause(PAUSES[tries]!);
    }
  }

  async #header<T extends z.output<typeof headerSchema>>(
    number: number,
    isFull: boolean,
    schema: z.ZodType<T>,
  ): Promise<T> {
    const block = await this.patiently(`block ${number}`, async () => {
      const { data } = schema.safeParse(await this.#node.call('eth_getBlockByNumber', hexOf(number), isFull));
      return data?.number === number ? data : undefined;
    });
    this.times.set(number, block.timestamp);
    return block;
  }

  #error(what: string, cause?: MpcError): MpcError {
    const message = `the node of chain ${this.#node.chain} does not give ${what}`;
    return new MpcError('UNREACHABLE', cause ? `${message}: ${cause.message}` : message, {
      hint: 'try again, or add an archive node: ecdsa-mpc nodes add URL',
    });
  }
}
