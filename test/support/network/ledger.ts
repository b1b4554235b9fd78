/**
 * An Ethereum chain and its node in memory, with balances, one token, a mempool, finality and
 * reorganisations. A test mines the blocks itself, unless `isAutomatic` is set.
 */
import { deflateRawSync } from 'node:zlib';
import { getBytes, Interface } from 'ethers';
import { Transaction } from 'micro-eth-signer';
import { MpcError } from '#src/core/errors.js';
import { hexOf, NodeRefusal, type SharedNode } from '#src/treasury/ethereum/chain-node.js';
import { UNUSED_PREFIX } from '#src/treasury/ethereum/gas.js';

export const TOKEN = `0x${'70'.repeat(20)}`;
export const [ETHER, GWEI] = [10n ** 18n, 10n ** 9n];
const TRANSFER_EVENT = '0xddf252ad1be2c89b69c2b068fc378daa952ba7f163c4a11628f55a4df523b3ef';
const ORACLE = '0x420000000000000000000000000000000000000f';
const oracle = new Interface(['function getL1Fee(bytes)', 'function getOperatorFee(uint256)']);

export interface Sent {
  readonly hash: string;
  readonly from: string;
  readonly nonce: number;
  readonly to: string;
  readonly value: bigint;
  readonly data: string;
  readonly gas: bigint;
  readonly maxFee: bigint;
  readonly tip: bigint;
}

interface Included extends Sent {
  readonly block: number;
  readonly status: number;
  readonly price: bigint;
  readonly logs: readonly object[];
}

const wordOf = (value: string | bigint): string => `0x${BigInt(value).toString(16).padStart(64, '0')}`;

/**
 * Returns the hash of a block. `forks` has the number of the last block that each reorganisation has kept.
 */
export const blockHashOf = (number: number, forks: readonly number[]): string =>
  wordOf(BigInt.asUintN(32, BigInt(number)) + (BigInt(forks.filter((kept) => kept < number).length) << 32n));

/** Returns the recipient and the amount of a transaction, in the coin or in the token. */
const transferOf = ({ to, value, data }: Pick<Sent, 'to' | 'value' | 'data'>): [string, bigint] =>
  to === TOKEN ? [`0x${data.slice(34, 74)}`, BigInt(`0x${data.slice(74)}`)] : [to, value];

export class Ledger implements SharedNode {
  readonly chain = 1;
  /** The methods that have been called. */
  readonly calls: string[] = [];
  /** All transactions that a party has offered, even if they were refused. */
  readonly offered: Sent[] = [];
  pool: Sent[] = [];
  mined: Included[] = [];
  client = 'Geth/v1.17.12';
  height = 100;
  final = 100;
  forks: readonly number[] = [];
  baseFee = 10n * GWEI;
  /** The tip of each recent block for `eth_feeHistory`, or undefined for an empty block. */
  tips: readonly (bigint | undefined)[] = [];
  /** What the oracle of an OP Stack chain asks for each byte and each gas. An old one has no `perGas`. */
  rollup: { readonly perByte: bigint; readonly perGas?: bigint } | undefined;
  /** What each account had at the start. */
  funds = { coin: 100n * ETHER, token: 1_000_000_000n };
  /** The gas of a token transfer to an address without a balance. With its margin, that is 70,000. */
  unusedGas = 66_667;
  isAutomatic = true;
  /** Whether the transaction count for `pending` includes the unmined transactions. */
  showsPool = true;
  /** The node has dropped the receipts and the state of the blocks up to this one. */
  prunedUpTo = 0;
  /** How many unmined transactions the node holds. */
  slots = Number.POSITIVE_INFINITY;
  /** What the token does on a transfer. `silent` succeeds without an event. */
  token: 'transfers' | 'reverts' | 'silent' = 'transfers';
  /** What the token's `decimals()` gives. It reverts if this is undefined. */
  decimals: bigint | undefined = 6n;
  /** Returns another node for the calls that it is to answer, as behind a load balancer. */
  divert: (method: string, params: readonly unknown[]) => Ledger | undefined = () => undefined;
  /** Returns an error for the calls that are to fail. */
  fails: (method: string, params: readonly unknown[]) => Error | undefined = () => undefined;

  static readonly DOWN = new MpcError('UNREACHABLE', 'the node of chain 1 cannot be reached (ECONNREFUSED)');

  /** The recipients and amounts of the successful transactions that have paid somebody else. */
  get paid(): [string, bigint][] {
    return this.mined.filter(({ status, from, to }) => status === 1 && to !== from).map(transferOf);
  }

  reportBehind(): void {}

  async turn(): Promise<Disposable> {
    return { [Symbol.dispose]: () => {} };
  }

  async call(method: string, ...params: readonly unknown[]): Promise<unknown> {
    this.calls.push(method);
    await new Promise(setImmediate);
    const error = this.fails(method, params);
    if (error !== undefined) throw error;
    return (this.divert(method, params) ?? this).answer(method, params);
  }

  /** Returns a node that stays at the present block, even if a reorganisation orphans that. */
  stuckCopy(): Ledger {
    return Object.assign(new Ledger(), this, { mined: [...this.mined], pool: [] });
  }

  /** Mines one block with the transactions whose fees suffice, and whose nonces are next. */
  mine(): void {
    this.height += 1;
    for (const sent of this.pool.toSorted((a, b) => a.nonce - b.nonce)) {
      if (sent.nonce !== this.#count(sent.from) || sent.maxFee < this.baseFee) continue;
      const [to, units] = transferOf(sent);
      const isToken = sent.to === TOKEN;
      const status = isToken && (this.token === 'reverts' || units > this.#balance(sent.from, true)) ? 0 : 1;
      const log = {
        address: TOKEN,
        topics: [TRANSFER_EVENT, wordOf(sent.from), wordOf(to)],
        data: wordOf(units),
      };
      const logs = isToken && status === 1 && this.token === 'transfers' ? [log] : [];
      const price = sent.maxFee < this.baseFee + sent.tip ? sent.maxFee : this.baseFee + sent.tip;
      this.mined.push({ ...sent, block: this.height, status, price, logs });
    }
    this.pool = this.pool.filter(({ from, nonce }) => nonce >= this.#count(from));
  }

  finalise(): void {
    this.final = this.height;
  }

  /** Undoes the blocks that are not final. Their transactions return to the mempool. */
  reorganise(): void {
    this.forks = [...this.forks, this.final];
    this.pool.push(...this.mined.filter(({ block }) => block > this.final));
    this.mined = this.mined.filter(({ block }) => block <= this.final);
  }

  /** Uses the account's next nonce for a transaction that no daemon knows. */
  mineForeign(from: string, to: string, value: bigint): void {
    const [nonce, hash] = [this.#count(from.toLowerCase()), wordOf(BigInt(this.height))];
    const sent = { hash, from: from.toLowerCase(), nonce, to: to.toLowerCase(), value, data: '0x' };
    this.pool = [
      ...this.pool.filter((each) => each.nonce !== nonce),
      { ...sent, gas: 21_000n, maxFee: ETHER, tip: 0n },
    ];
    this.mine();
  }

  /** Answers a JSON-RPC call at once. Throws a `NodeRefusal` for an error. */
  answer(method: string, params: readonly unknown[]): unknown {
    const [first, second] = params as [string & { to: string; data: string }, string];
    const describe = (sent: Sent | undefined): object | null =>
      sent === undefined
        ? null
        : {
            hash: sent.hash,
            from: sent.from,
            to: sent.to,
            input: sent.data,
            nonce: hexOf(sent.nonce),
            value: hexOf(sent.value),
          };
    const indexed = (): Included[] => this.mined.filter(({ block }) => block > this.prunedUpTo);
    switch (method) {
      case 'web3_clientVersion':
        return this.client;
      case 'eth_chainId':
        return hexOf(this.chain);
      case 'eth_blockNumber':
        return hexOf(this.height);
      case 'eth_getBalance':
        return hexOf(this.#balance(first, false));
      case 'eth_call':
        if (first.to === ORACLE && this.rollup !== undefined) return wordOf(this.#oracleFee(first.data));
        if (first.to === TOKEN && first.data === '0x313ce567') {
          if (this.decimals === undefined) throw new NodeRefusal(3, 'execution reverted', undefined);
          return wordOf(this.decimals);
        }
        return first.to === TOKEN ? wordOf(this.#balance(`0x${first.data.slice(-40)}`, true)) : '0x';
      case 'eth_estimateGas':
        if (first.to !== TOKEN) return hexOf(21_000);
        return hexOf(first.data.includes(UNUSED_PREFIX.slice(2)) ? this.unusedGas : 50_000);
      case 'eth_maxPriorityFeePerGas':
        return hexOf(GWEI);
      case 'eth_feeHistory':
        return {
          gasUsedRatio: this.tips.map((tip) => (tip === undefined ? 0 : 0.5)),
          reward: this.tips.map((tip) => [hexOf(tip ?? 0n)]),
        };
      case 'eth_getTransactionCount': {
        if (Number(second) <= this.prunedUpTo) throw new NodeRefusal(-32000, 'missing trie node', undefined);
        let count = this.#count(first, second.startsWith('0x') ? Number(second) : this.height);
        const pool = second === 'pending' && this.showsPool ? this.pool : [];
        while (pool.some(({ from, nonce }) => from === first && nonce === count)) count += 1;
        return hexOf(count);
      }
      case 'eth_getBlockByNumber': {
        const number = first === 'latest' ? this.height : first === 'finalized' ? this.final : Number(first);
        if (number > this.height) return null;
        const transactions = this.mined.filter(({ block }) => block === number).map(describe);
        return {
          number: hexOf(number),
          hash: blockHashOf(number, this.forks),
          parentHash: blockHashOf(number - 1, this.forks),
          timestamp: hexOf(1_700_000_000 + 12 * number),
          baseFeePerGas: hexOf(this.baseFee),
          gasLimit: hexOf(30_000_000),
          transactions,
        };
      }
      case 'eth_getTransactionByHash':
        return describe([...indexed(), ...this.pool].find(({ hash }) => hash === first));
      case 'eth_getTransactionReceipt': {
        const found = indexed().find(({ hash }) => hash === first);
        if (found === undefined) return null;
        const { block, status, gas, price, logs } = found;
        return {
          blockNumber: hexOf(block),
          blockHash: blockHashOf(block, this.forks),
          from: found.from,
          status: hexOf(status),
          gasUsed: hexOf(gas),
          effectiveGasPrice: hexOf(price),
          logs,
        };
      }
      case 'eth_sendRawTransaction':
        return this.#take(first);
      default:
        throw new NodeRefusal(-32601, `the method ${method} does not exist`, undefined);
    }
  }

  #oracleFee(call: string): bigint {
    const { perByte, perGas } = this.rollup!;
    const { name, args } = oracle.parseTransaction({ data: call })!;
    if (name === 'getL1Fee') return perByte * BigInt(deflateRawSync(getBytes(args[0])).length + 68);
    if (perGas === undefined) throw new NodeRefusal(3, 'execution reverted', undefined);
    return perGas * args[0];
  }

  #count(from: string, block = this.height): number {
    return this.mined.filter((each) => each.from === from && each.block <= block).length;
  }

  #balance(owner: string, isToken: boolean): bigint {
    const spent = this.mined
      .filter(({ from }) => from === owner)
      .map((each) => {
        const units =
          each.status === 1 && (each.to === TOKEN) === isToken && each.to !== owner
            ? transferOf(each)[1]
            : 0n;
        return isToken ? units : units + each.gas * each.price;
      });
    return spent.reduce((left, each) => left - each, isToken ? this.funds.token : this.funds.coin);
  }

  #take(hex: string): string {
    const { hash, sender, raw: fields } = Transaction.fromHex(hex);
    const raw = fields as Extract<typeof fields, { maxFeePerGas: bigint }>;
    const sent: Sent = {
      ...{ hash, from: sender.toLowerCase(), nonce: Number(raw.nonce), to: raw.to.toLowerCase() },
      ...{
        value: raw.value,
        data: raw.data,
        gas: raw.gasLimit,
        maxFee: raw.maxFeePerGas,
        tip: raw.maxPriorityFeePerGas,
      },
    };
    this.offered.push(sent);
    const rival = this.pool.find(({ from, nonce }) => from === sent.from && nonce === sent.nonce);
    const isTooLow = (fee: 'maxFee' | 'tip'): boolean =>
      rival !== undefined && 10n * sent[fee] < 11n * rival[fee];
    const refusal =
      (sent.nonce < this.#count(sent.from) && 'nonce too low') ||
      (rival?.hash === hash && 'already known') ||
      (rival === undefined && this.pool.length >= this.slots && 'txpool is full') ||
      ((isTooLow('maxFee') || isTooLow('tip')) && 'replacement transaction underpriced') ||
      (sent.value + sent.gas * sent.maxFee > this.#balance(sent.from, false) &&
        'insufficient funds for gas * price + value');
    if (refusal) throw new NodeRefusal(-32000, refusal, undefined);
    this.pool = [...this.pool.filter((each) => each !== rival), sent];
    if (this.isAutomatic) this.mine();
    return hash;
  }
}
