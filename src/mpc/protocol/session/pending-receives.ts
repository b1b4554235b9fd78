/**
 * Keeps track of what this party waits for. Each wait has a set of peers and a function that looks for a
 * peer's value.
 */
import type { MpcError, PartyName } from '../../../core/errors.js';
import { type PeerMap, peerMap } from './run.js';

interface Wait {
  readonly place: string;
  readonly pending: Set<PartyName>;
  readonly poll: () => void;
  readonly reject: (error: MpcError) => void;
}

export class PendingReceives {
  readonly #waits = new Set<Wait>();

  /**
   * Resolves when `ready` has returned a value for each of `peers`. Calls `ready` at each {@link poll}, until
   * it has returned one. `place` names the wait in error messages.
   */
  until<T>(
    place: string,
    peers: readonly PartyName[],
    ready: (peer: PartyName) => T | undefined,
  ): Promise<PeerMap<T>> {
    return new Promise((resolve, reject) => {
      const found = new Map<PartyName, T>();
      const pending = new Set(peers);
      const poll = () => {
        for (const peer of pending) {
          const value = ready(peer);
          if (value === undefined) continue;
          found.set(peer, value);
          pending.delete(peer);
        }
        if (pending.size > 0) return;
        this.#waits.delete(wait);
        resolve(peerMap(peers, (peer) => found.get(peer) as T));
      };
      const wait: Wait = { place, pending, poll, reject };
      this.#waits.add(wait);
    });
  }

  /**
   * Calls the `ready` function of every wait. An error that such a function throws is passed on to the
   * caller.
   */
  poll(): void {
    for (const wait of this.#waits) wait.poll();
  }

  reject(error: MpcError): void {
    for (const wait of this.#waits) wait.reject(error);
    this.#waits.clear();
  }

  /** The peers that this party waits for, each with the name of the wait. */
  get pending(): ReadonlyMap<PartyName, string> {
    const pending = new Map<PartyName, string>();
    for (const { place, pending: peers } of this.#waits) for (const peer of peers) pending.set(peer, place);
    return pending;
  }
}
