/**
 * Decides how many batches of presignatures are created in parallel. This number is the *pipeline depth*. If
 * the network delay between the parties is high, one batch can compute while the messages of another are in
 * transit. If the delay is low, parallel batches would only use more CPU.
 */

import type { PartyName } from '../../../core/errors.js';
import type { ClusterConfig } from '../../config/cluster.js';

/**
 * The maximum number of presignatures in one batch. A signing request that arrives during a batch has to wait
 * for the CPU, so a batch must not take too long.
 */
export const MAX_BATCH_SIZE = 32;

/** The maximum number of batches that one party creates in parallel. */
export const MAX_PIPELINE_DEPTH = 4;

/** The number of network round trips that one batch needs. */
const ROUND_TRIPS = 3.5;

/**
 * The depth is 1, plus 1 for each eighth of its time that a batch waits for the network. So a batch that
 * waits for a quarter of its time gives a depth of 3.
 */
const NETWORK_FRACTION_PER_BATCH = 1 / 8;

/** The assumed duration of a batch, until one has been measured. */
const ASSUMED_BATCH_MILLIS = 500;

export interface PeerLatencies {
  readonly cluster: Pick<ClusterConfig, 'multiplication'>;
  /**
   * Returns the shortest round-trip time to `peer` that was measured on the current connection, in
   * milliseconds. The shortest is used because longer times include processing at both ends.
   */
  readonly roundTripTo?: ((peer: PartyName) => number | undefined) | undefined;
}

export class PipelineDepth {
  readonly #self: PartyName;
  readonly #latencies: PeerLatencies;
  /**
   * The duration of the last batch of {@link MAX_BATCH_SIZE} presignatures. If the CPU is the bottleneck,
   * batches take longer. The network then accounts for a smaller part of the duration, so the depth falls.
   */
  #lastBatchMillis = ASSUMED_BATCH_MILLIS;

  constructor(self: PartyName, latencies: PeerLatencies) {
    this.#self = self;
    this.#latencies = latencies;
  }

  /** Returns how many batches these parties create in parallel, from 1 to {@link MAX_PIPELINE_DEPTH}. */
  of(parties: readonly PartyName[]): number {
    const { cluster, roundTripTo } = this.#latencies;
    // With Paillier, computation takes much longer than any network delay, so parallel batches gain nothing.
    if (cluster.multiplication === 'paillier') return 1;
    const trips = parties.map((name) => (name === this.#self ? 0 : (roundTripTo?.(name) ?? 0)));
    const networkFraction = (ROUND_TRIPS * Math.max(...trips)) / this.#lastBatchMillis;
    return Math.min(1 + Math.floor(networkFraction / NETWORK_FRACTION_PER_BATCH), MAX_PIPELINE_DEPTH);
  }

  /** Whether the network latency between these parties is high enough for parallel batches. */
  areFar(parties: readonly PartyName[]): boolean {
    return this.of(parties) > 1;
  }

  /** Records how long it took to create `count` presignatures. Only full batches count. */
  took(count: number, millis: number): void {
    if (count >= MAX_BATCH_SIZE) this.#lastBatchMillis = Math.max(1, millis);
  }
}
