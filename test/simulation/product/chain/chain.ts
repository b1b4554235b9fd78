/**
 * A model of the chain as seen from the treasury's account: the sequencer's pool, blocks, finality and
 * reorganisations.
 */
import type { Cluster } from '../cluster.js';
import { sha256 } from '../fixtures.js';
import type { Step } from '../plan.js';

export const GWEI = 10n ** 9n;
/** The gas of a plain transfer. */
export const GAS = 21_000n;
const BLOCK_MILLIS = 12_000;
/** A block is final once this many blocks follow it. */
export const FINAL_DEPTH = 8;
/**
 * The account's first nonce. It is high because the `pay` action signs transactions with low nonces, which
 * must not count as replacements of the transactions on this chain.
 */
const FIRST_NONCE = 10_000;

export interface ChainTransaction {
  readonly hash: string;
  readonly nonce: number;
  readonly maxFeePerGas: bigint;
  readonly maxPriorityFeePerGas: bigint;
  readonly to: string;
  readonly value: bigint;
  readonly reverts: boolean;
}

export interface MinedTransaction extends ChainTransaction {
  readonly block: number;
}

/** Geth's rule for replacements: both fees are at least 10% higher. */
const outbids = (one: ChainTransaction, other: ChainTransaction): boolean =>
  (['maxFeePerGas', 'maxPriorityFeePerGas'] as const).every((fee) => 10n * one[fee] >= 11n * other[fee]);

export class Chain {
  /** The mined transactions, in nonce order. */
  readonly mined: MinedTransaction[] = [];
  /** The number of the last block that each reorganisation has kept. */
  readonly forks: number[] = [];
  /** The unmined transactions, keyed by nonce. */
  readonly pool = new Map<number, ChainTransaction>();
  /** Every transaction that has ever been in the pool. A block builder may still have any of them. */
  readonly #seen = new Set<ChainTransaction>();
  readonly #cluster: Cluster;
  readonly #party: string;
  #isBlockPlanned = false;

  constructor(cluster: Cluster, party: string) {
    this.#cluster = cluster;
    this.#party = party;
  }

  /**
   * The number of the latest block. It is computed from the time, so empty blocks need no simulation events.
   */
  get head(): number {
    return Math.floor(this.#cluster.world.time / BLOCK_MILLIS);
  }

  get baseFee(): bigint {
    return this.#cluster.isRepaired ? GWEI : 10n * GWEI;
  }

  /** Returns the account's next nonce as of the given block. */
  nonceAt(block = this.head, mined: readonly MinedTransaction[] = this.mined): number {
    return FIRST_NONCE + mined.filter((each) => each.block <= block).length;
  }

  get unfinal(): MinedTransaction[] {
    return this.mined.filter(({ block }) => block > this.head - FINAL_DEPTH);
  }

  /** Adds the transaction to the pool. Returns geth's error message if the transaction is refused. */
  submit(transaction: ChainTransaction): string | undefined {
    const { nonce, hash } = transaction;
    const rival = this.pool.get(nonce);
    if (nonce < this.nonceAt()) return `nonce too low: next nonce ${this.nonceAt()}, tx nonce ${nonce}`;
    if (rival?.hash === hash) return 'already known';
    if (rival && !outbids(transaction, rival)) return 'replacement transaction underpriced';
    this.pool.set(nonce, transaction);
    this.#seen.add(transaction);
    this.#planBlock();
    return undefined;
  }

  /** Submits a transaction that was signed outside the cluster and uses the account's next nonce. */
  useNextNonce(to: string): void {
    const nonce = this.nonceAt();
    const hash = `0x${sha256(`nonce ${nonce}`).toString('hex')}`;
    const fees = { maxFeePerGas: 400n * GWEI, maxPriorityFeePerGas: 400n * GWEI };
    this.submit({ hash, nonce, ...fees, to, value: 0n, reverts: false });
  }

  /**
   * Replaces all blocks that are not final with empty blocks. `fate` decides what happens to their
   * transactions.
   */
  reorganise(fate: Step<'reorganise'>['transactions']): void {
    this.forks.push(this.head - FINAL_DEPTH);
    for (const undone of this.mined.splice(this.mined.length - this.unfinal.length)) {
      const { hash, nonce } = undone;
      this.#cluster.note({ type: 'unmined', party: this.#party, hash, nonce });
      const rival = [...this.#seen].find((each) => each.nonce === nonce && each.hash !== hash);
      if (fate !== 'lost') this.submit(fate === 'lose to rivals' ? (rival ?? undone) : undone);
    }
  }

  #planBlock(): void {
    const { world } = this.#cluster;
    if (this.#isBlockPlanned || !this.pool.has(this.nonceAt())) return;
    this.#isBlockPlanned = true;
    world.after(BLOCK_MILLIS - (world.time % BLOCK_MILLIS), () => {
      this.#isBlockPlanned = false;
      this.#mine();
      this.#planBlock();
    });
  }

  #mine(): void {
    for (;;) {
      const next = this.pool.get(this.nonceAt());
      if (next === undefined || next.maxFeePerGas < this.baseFee) return;
      const { hash, nonce, reverts } = next;
      this.pool.delete(nonce);
      this.mined.push({ ...next, block: this.head });
      this.#cluster.note({ type: 'mined', party: this.#party, hash, nonce, reverts });
    }
  }
}
