/**
 * Counts the sequential messages of an operation, that is, how many one-way network delays a party must wait
 * for.
 */
import { setImmediate as turn } from 'node:timers/promises';
import type { PartyName } from '#src/core/errors.js';
import { CountingCluster } from './memory-key.js';

/**
 * After this many turns of the event loop without a new message, all parties are assumed to be waiting for
 * input.
 */
const QUIET_TURNS = 50;

/**
 * A network that delivers messages in waves. It holds all messages back until no party can make progress, and
 * then delivers them together. The parties' jobs must run in this thread, so that the event loop cannot look
 * idle while a party is computing.
 */
export class LockstepCluster extends CountingCluster {
  waves = 0;
  #held: (() => void)[] = [];

  override deliver(from: PartyName, to: PartyName, ...frames: readonly Uint8Array[]): void {
    this.#held.push(() => super.deliver(from, to, ...frames));
  }

  override async during<T>(all: Promise<T>): Promise<T> {
    let ended = false;
    const end = () => {
      ended = true;
    };
    all.then(end, end);
    while (!ended) {
      await this.#quiet();
      const wave = this.#held.splice(0);
      if (wave.length > 0) this.waves += 1;
      for (const deliver of wave) deliver();
    }
    return await all;
  }

  async #quiet(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_TURNS; quiet += 1) {
      const held = this.#held.length;
      await turn();
      if (this.#held.length > held) quiet = 0;
    }
  }
}
