/**
 * Adds the time of its block to a final outcome that has none, as those of version 0.5. A holder that reads
 * the payment anew gets that time, so the two would otherwise list it in different months.
 */
import { isDeepStrictEqual } from 'node:util';
import { MpcError } from '../core/errors.js';
import { blockTimeOf } from '../service/ethereum/chain-queries.js';
import { archive } from './describe.js';
import { isFault, type PaymentParts } from './parts.js';

const RETRY_MILLIS = 15_000;

export class UndatedPayments {
  readonly #parts: PaymentParts;
  /** By chain, the payments that wait for its node. */
  readonly #waiting = new Map<number, Set<string>>();
  /** The payments whose block the node lacks. They are tried again after a restart. */
  readonly #unknown = new Set<string>();

  constructor(parts: PaymentParts) {
    this.#parts = parts;
  }

  /** Has a payment dated if it needs that. Returns whether its time is still to come. */
  add(name: string): boolean {
    const { claims, nodes } = this.#parts;
    const mined = claims.store.progressOf(name)?.mined;
    if (!mined?.final || mined.time !== undefined || this.#unknown.has(name)) return false;
    const { chain } = claims.store.get(name)!.order;
    if (nodes.of(chain) === undefined) return false;
    if (this.#waiting.get(chain)?.add(name)) return true;
    this.#waiting.set(chain, new Set([name]));
    void this.#dateAll(chain);
    return true;
  }

  checkNone(): void {
    const [chain] = this.#waiting.keys();
    if (chain === undefined) return;
    throw new MpcError(
      'UNREACHABLE',
      `the node of chain ${chain} has not yet given the dates of earlier payments`,
      {
        culprits: [this.#parts.service.context.self],
        hint: 'check that the node answers, and export the period again later',
      },
    );
  }

  async #dateAll(chain: number): Promise<void> {
    const { service, warn } = this.#parts;
    const { clock, signal } = service.context;
    const names = this.#waiting.get(chain)!;
    for (const name of names) {
      if (signal.aborted) return;
      try {
        await this.#date(chain, name);
      } catch (cause) {
        if (!isFault(cause)) return void clock.after(RETRY_MILLIS, () => void this.#dateAll(chain));
        warn(cause);
      }
      names.delete(name);
    }
    this.#waiting.delete(chain);
  }

  async #date(chain: number, name: string): Promise<void> {
    const { store } = this.#parts.claims;
    const [node, mined] = [this.#parts.nodes.of(chain), store.progressOf(name)?.mined];
    if (node === undefined || mined === undefined) return;
    using _turn = await node.turn('polls');
    const { time } = (await blockTimeOf(node, mined.block, mined.blockHash)) ?? {};
    if (time === undefined) return void this.#unknown.add(name);
    if (!isDeepStrictEqual(store.progressOf(name)?.mined, mined)) return;
    store.setProgress(name, { mined: { ...mined, time } });
    await archive(this.#parts, name);
  }
}
