/**
 * Searches for primes, which a pairwise setup needs for Paillier encryption. The search is slow, so it
 * runs in advance on worker threads, while the party waits for its peers.
 */

import { whenAborted } from '../../core/abort-signal.js';
import { equalBytes, Secret } from '../../core/bytes.js';
import type { SecurityBits } from '../../mpc/crypto/math/params.js';
import type { PrimeSource } from '../../mpc/protocol/multiplication/paillier.js';
import { paillierPrime } from '../../mpc/protocol/multiplication/prime-jobs.js';
import type { Compute } from '../../mpc/protocol/session/run.js';
import type { ClusterConfig } from '../config/cluster.js';

export const primesPerSetup = ({ multiplication }: Pick<ClusterConfig, 'multiplication'>): number =>
  multiplication === 'ot' ? 0 : 2;

/**
 * A stock of primes that are searched for in advance. Aborting `signal` stops the searches. Disposing of
 * the stock wipes the primes that were not taken.
 */
export class PrimeStock implements Disposable {
  readonly #find: () => Promise<Secret>;
  readonly #searches: Promise<Secret>[] = [];

  constructor(compute: Compute, level: SecurityBits, signal: AbortSignal) {
    this.#find = async () => {
      const { secret } = await compute(paillierPrime, { level }, { signal });
      return Secret.own(secret.prime);
    };
  }

  /** Starts looking for `count` more primes. */
  prepare(count: number): void {
    for (let k = 0; k < count; k += 1) {
      const search = this.#find();
      // Avoid an unhandled rejection. A failed search is reported only to the caller that takes its prime.
      search.catch(() => {});
      this.#searches.push(search);
    }
  }

  /**
   * Takes two different primes from the stock, using the oldest searches first. If `signal` is aborted,
   * rejects at once and wipes any prime that was already taken.
   */
  readonly take: PrimeSource = async (signal) => {
    const first = await this.#next(signal);
    try {
      for (;;) {
        const second = await this.#next(signal);
        if (!equalBytes(first.bytes, second.bytes)) return [first, second];
        second.dispose();
      }
    } catch (error) {
      first.dispose();
      throw error;
    }
  };

  [Symbol.dispose](): void {
    for (const search of this.#searches.splice(0)) wipe(search);
  }

  #next(signal: AbortSignal): Promise<Secret> {
    if (this.#searches.length === 0) this.prepare(1);
    const search = this.#searches.shift()!;
    return new Promise((resolve, reject) => {
      const stopListening = whenAborted(signal, (reason) => {
        wipe(search);
        reject(reason);
      });
      search.then(resolve, reject).finally(stopListening);
    });
  }
}

function wipe(search: Promise<Secret>): void {
  search.then((prime) => prime.dispose()).catch(() => {});
}
