/** The chain of the treasury's account: the sequencer's pool, blocks, finality and reorganisations. */
import type { Cluster } from '../cluster.js';
import { sha256 } from '../fixtures.js';
import type { Step } from '../plan.js';

export const GWEI = 10n ** 9n;
const BLOCK_MILLIS = 12_000;
/** A block is final below so many others. */
export const FINAL_DEPTH = 8;
/** The action `pay` signs with lower nonces, so none of its messages counts as a replacement. */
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
  /** In the order of their nonces. */
  readonly mined: MinedTransaction[] = [];
  /** By nonce. */
  readonly pool = new Map<number, ChainTransaction>();
  /** All that was ever in the pool. Some builder may still have it. */
  readonly #seen = new Set<ChainTransaction>();
  readonly #cluster: Cluster;
  readonly #party: string;
  #isBlockPlanned = false;

  constructor(cluster: Cluster, party: string) {
    this.#cluster = cluster;
    this.#party = party;
  }

  /** Empty blocks cost no events: the time gives the number. */
  get head(): number {
    return Math.floor(this.#cluster.world.time / BLOCK_MILLIS);
  }

  get baseFee(): bigint {
    return this.#cluster.isRepaired ? GWEI : 10n * GWEI;
  }

  /** The account's next nonce after a block. */
  nonceAt(block = this.head): number {
    return FIRST_NONCE + this.mined.filter((each) => each.block <= block).length;
  }

  get unfinal(): MinedTransaction[] {
    return this.mined.filter(({ block }) => block > this.head - FINAL_DEPTH);
  }

  /** Takes the transaction into the pool, or returns geth's error. */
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

  /** Has a transaction that was signed elsewhere take the next nonce. */
  useNextNonce(to: string): void {
    const nonce = this.nonceAt();
    const hash = `0x${sha256(`nonce ${nonce}`).toString('hex')}`;
    const fees = { maxFeePerGas: 400n * GWEI, maxPriorityFeePerGas: 400n * GWEI };
    this.submit({ hash, nonce, ...fees, to, value: 0n, reverts: false });
  }

  /** Replaces all blocks that are not final by empty ones. */
  reorganise(fate: Step<'reorganise'>['transactions']): void {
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
