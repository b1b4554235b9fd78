/**
 * A chain of millions of blocks that is only a list of what has happened to one account. It answers the calls
 * of an account statement as a node does.
 */
import { TRANSFER_EVENT, wordOf } from '#src/policy/content/ethereum/transfer.js';
import type { StatementNode } from '#src/treasury/account-statement/chain-reader.js';
import { COIN, type OwnTransaction } from '#src/treasury/account-statement/movements.js';
import type { Query } from '#src/treasury/account-statement/reconcile.js';
import { hexOf } from '#src/treasury/ethereum/chain-node.js';

export const TOKENS = [`0x${'a1'.repeat(20)}`, `0x${'b2'.repeat(20)}`] as const;
export const OTHER = `0x${'c3'.repeat(20)}`;
const SYSTEM = `0x${'f'.repeat(39)}e`;
const OPENING = 10n ** 20n;
const GAS = 21_000n;

export interface Happening {
  readonly block: number;
  /** The coin or a token, and by how much the account's balance changes. */
  readonly value: string;
  readonly units: bigint;
  readonly other?: string;
  /** `own` and `other` are the senders of a transaction. The last two have none. */
  readonly by: 'own' | 'other' | 'contract' | 'delegation';
  /** Whether the ledger has the transaction, and what it has cost besides its gas. */
  readonly isKnown?: boolean;
  readonly extraFee?: readonly [wei: bigint, receiptFields: object];
  /** What a log reports, if that is not `units`. The coin has a log only with this (EIP-7708). */
  readonly logged?: bigint;
}
type Entry = Happening & { readonly hash: string; readonly nonce: number };

interface LogFilter {
  readonly fromBlock: string;
  readonly toBlock: string;
  readonly address: readonly string[];
  readonly topics: readonly (string | null)[];
}

const usesNonce = ({ by }: Happening): boolean => by === 'own' || by === 'delegation';

export class ModelChain implements StatementNode {
  readonly chain = 1;
  readonly entries: readonly Entry[];
  /** The block in which the second token is deployed, and what it accrues in each block. */
  deployedAt = 0;
  interest = 0n;

  constructor(
    readonly account: string,
    /** The last final block. Each block has the time `genesis` plus its number times `millis`. */
    readonly final: number,
    happenings: readonly Happening[],
    readonly millis = 12_000,
    readonly genesis = 0,
  ) {
    let nonce = 0;
    this.entries = happenings
      .toSorted((a, b) => a.block - b.block)
      .map((each, at) => ({ ...each, hash: `0x${wordOf(at + 1)}`, nonce: usesNonce(each) ? nonce++ : 0 }));
  }

  timeOf(block: number): number {
    return 1_000 * Math.floor((this.genesis + block * this.millis) / 1_000);
  }

  balance(value: string, block: number): bigint {
    const isLate = value === TOKENS[1];
    let sum = (isLate && this.deployedAt > 0 ? 0n : OPENING) + (isLate ? this.interest * BigInt(block) : 0n);
    for (const each of this.entries) {
      if (each.block > block) break;
      if (each.value === value) sum += each.units;
      if (value === COIN && each.by === 'own') sum -= GAS + (each.extraFee?.[0] ?? 0n);
    }
    return sum;
  }

  /** Returns the query for the blocks after `from`. The ledger knows only the gas of a fee. */
  queryAfter(from: number): Query {
    const settledOf = ({
      hash,
      block,
      value,
      units,
      other = OTHER,
    }: Entry): OwnTransaction & { time: number } => {
      const moved = { value, units: -units };
      return { hash, block, time: this.timeOf(block), fee: GAS, to: other, moved, isReverted: false };
    };
    const settled = this.entries.filter(({ isKnown }) => isKnown).map(settledOf);
    const since = this.timeOf(from) + 1;
    return { account: this.account, tokens: TOKENS, since, until: Infinity, settled, hashes: [] };
  }

  async pause(): Promise<void> {}

  async call(method: string, ...[first, second]: readonly unknown[]): Promise<unknown> {
    const block = second === 'latest' ? this.final : Number(second);
    switch (method) {
      case 'eth_chainId':
        return hexOf(this.chain);
      case 'eth_blockNumber':
        return hexOf(this.final);
      case 'eth_getBlockByNumber':
        return this.#block(Number.isNaN(Number(first)) ? this.final : Number(first));
      case 'eth_getBalance':
        return hexOf(this.balance(COIN, block));
      case 'eth_getTransactionCount':
        return hexOf(this.entries.filter((each) => each.block <= block && usesNonce(each)).length);
      case 'eth_getCode':
        return block < this.deployedAt ? '0x' : '0xfe';
      case 'eth_call': {
        const { to, data } = first as { to: string; data: string };
        if (to === TOKENS[1] && block < this.deployedAt) return '0x';
        return `0x${wordOf(data.length === 10 ? 6 : String(this.balance(to, block)))}`;
      }
      case 'eth_getTransactionReceipt':
        return this.#receipt(this.entries[Number(first) - 1]);
      case 'eth_getBlockReceipts':
        return this.entries.filter((each) => each.block === Number(first)).map((each) => this.#receipt(each));
      case 'eth_getLogs': {
        const { fromBlock, toBlock, address, topics } = first as LogFilter;
        const [from, to] = [Number(fromBlock), Number(toBlock)];
        return this.entries
          .filter((each) => from <= each.block && each.block <= to)
          .flatMap((each) => this.#logs(each))
          .filter((log) => address.includes(log.address))
          .filter((log) => topics.every((topic, at) => topic === null || topic === log.topics[at]));
      }
      default:
        return null;
    }
  }

  #logs({ block, hash, value, units, other = OTHER, ...entry }: Entry) {
    const logged = entry.logged ?? (value === COIN ? undefined : units);
    if (logged === undefined) return [];
    const ends = logged < 0n ? [this.account, other] : [other, this.account];
    const topics = [TRANSFER_EVENT, ...ends.map((each) => `0x${wordOf(each)}`)];
    const data = `0x${wordOf(String(logged < 0n ? -logged : logged))}`;
    const address = value === COIN ? SYSTEM : value;
    return [{ address, topics, data, blockNumber: hexOf(block), transactionHash: hash }];
  }

  #receipt(entry: Entry | undefined): object | null {
    if (entry === undefined) return null;
    const gas = { gasUsed: hexOf(GAS), effectiveGasPrice: '0x1', ...entry.extraFee?.[1] };
    const place = { transactionHash: entry.hash, blockNumber: hexOf(entry.block) };
    return { ...place, ...gas, status: '0x1', logs: this.#logs(entry) };
  }

  #block(number: number): object {
    const transactionOf = ({ by, hash, nonce, value, units, other = OTHER }: Entry): object => {
      const [from, to] =
        by === 'own' ? [this.account, other] : [other, by === 'other' ? this.account : OTHER];
      const authorization = {
        chainId: '0x1',
        address: OTHER,
        nonce: hexOf(nonce),
        yParity: '0x0',
        r: '0x1',
        s: '0x1',
      };
      return {
        ...{ hash, from, nonce: hexOf(nonce), gas: hexOf(GAS), gasPrice: '0x1', input: '0x' },
        to: value === COIN ? to : value,
        value: hexOf(value !== COIN ? 0n : units < 0n ? -units : units),
        authorizationList: by === 'delegation' ? [authorization] : undefined,
      };
    };
    const transactions = this.entries.filter(({ block }) => block === number).map(transactionOf);
    return { number: hexOf(number), timestamp: hexOf(this.timeOf(number) / 1_000), transactions };
  }
}

/** The blocks of a month, and the milliseconds of a block. */
export const MONTHS = { Ethereum: [216_000, 12_000], Arbitrum: [10_000_000, 250] } as const;

/**
 * Returns a chain of 100 months. Its last has 200 payments, 50 receipts of tokens, 10 of the coin, and three
 * transactions that the ledger lacks. `start` is the block before that month.
 */
export function ordinaryMonth(
  name: keyof typeof MONTHS,
  random: (bound: number) => number,
  more: (block: () => number) => Happening[] = () => [],
): { readonly chain: ModelChain; readonly start: number } {
  const [blocks, millis] = MONTHS[name];
  const start = 99 * blocks;
  const block = (): number => start + 1 + random(blocks);
  const some = (count: number, by: Happening['by'], rest: Partial<Happening> = {}): Happening[] =>
    Array.from({ length: count }, (_, at) => {
      const units = BigInt(1 + random(1e9)) * (by === 'own' ? -1n : 1n);
      return { block: block(), value: TOKENS[at % 2]!, units, by, ...rest };
    });
  const all = [
    ...some(200, 'own', { isKnown: true }),
    ...some(50, 'other'),
    ...some(10, 'other', { value: COIN }),
    ...some(3, 'own'),
    ...more(block),
  ];
  return { chain: new ModelChain(`0x${'d4'.repeat(20)}`, start + blocks, all, millis), start };
}
