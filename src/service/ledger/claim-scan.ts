/** Shows every claim of this party to the indexes that it keeps in memory. One reading serves them all. */
import { setImmediate, setTimeout } from 'node:timers/promises';
import type { Claim } from '../../daemon/claims/claim.js';
import type { ClaimStore } from '../../daemon/claims/claim-store.js';
import { unlessFileFails } from '../../storage/files/files.js';

/** The reading pauses after this many claims, for long enough that the daemon's start gets on. */
const [CLAIMS_PER_TURN, PAUSE_MILLIS] = [500, 20];

/** `claim` is undefined if it cannot be read. */
export type ClaimVisitor = (name: string, claim: Claim | undefined) => void;

export class ClaimScan {
  isComplete = false;
  readonly #done: Promise<void>;
  #isAwaited = false;

  /** Calls `visit` with each stored claim, the latest first, and with each claim that changes. */
  constructor(store: ClaimStore, signal: AbortSignal, visit: ClaimVisitor) {
    store.watchers.add(visit);
    this.#done = this.#read(store, signal, visit);
  }

  /** Resolves when all stored claims are read. With a caller waiting, the reading pauses no more. */
  async finish(): Promise<void> {
    this.#isAwaited = true;
    await this.#done;
  }

  async #read(store: ClaimStore, signal: AbortSignal, visit: ClaimVisitor): Promise<void> {
    for (const [at, name] of store.names().reverse().entries()) {
      if (at > 0 && at % CLAIMS_PER_TURN === 0)
        await (this.#isAwaited ? setImmediate() : setTimeout(PAUSE_MILLIS));
      if (signal.aborted) return;
      visit(
        name,
        unlessFileFails(() => store.get(name)),
      );
    }
    this.isComplete = true;
  }
}
