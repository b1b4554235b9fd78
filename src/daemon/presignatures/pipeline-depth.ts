/**
 * Decides how many batches of presignatures are made side by side. Between distant parties, one batch computes while the messages of
 * another travel. Between near parties, batches side by side would only cost more CPU.
 */
import type { ClusterConfig } from '../../config/cluster.js';
import type { PartyName } from '../../core/errors.js';

/** Most presignatures of one refill: a signature that needs the processors too waits for them. */
export const BATCH = 32;

/** Most batches that one party has made side by side. */
export const MAX_PIPELINE_DEPTH = 4;

/** The messages of one batch take so many round trips. */
const ROUND_TRIPS = 3.5;

/** Each such part of a batch's time that passes on the network allows a further batch. */
const NETWORK_PART = 1 / 8;

/** The time of a batch until one has been measured. */
const USUAL_MILLIS = 500;

export interface Distances {
  readonly cluster: Pick<ClusterConfig, 'multiplication'>;
  /** The shortest round trip to `peer` on the present connection, in milliseconds. Longer ones include work at both ends. */
  readonly roundTripTo?: ((peer: PartyName) => number | undefined) | undefined;
}

export class PipelineDepth {
  readonly #self: PartyName;
  readonly #distances: Distances;
  /** The time of the last whole batch. It grows when the processors are what holds back. */
  #millis = USUAL_MILLIS;

  constructor(self: PartyName, distances: Distances) {
    this.#self = self;
    this.#distances = distances;
  }

  /** How many batches these parties make side by side: 1 to {@link MAX_PIPELINE_DEPTH}. */
  of(parties: readonly PartyName[]): number {
    const { cluster, roundTripTo } = this.#distances;
    // Paillier computes for much longer than any network takes.
    if (cluster.multiplication === 'paillier') return 1;
    const trips = parties.map((name) => (name === this.#self ? 0 : (roundTripTo?.(name) ?? 0)));
    const part = (ROUND_TRIPS * Math.max(...trips)) / this.#millis;
    return Math.min(1 + Math.floor(part / NETWORK_PART), MAX_PIPELINE_DEPTH);
  }

  /** Whether the network holds these parties back. */
  areFar(parties: readonly PartyName[]): boolean {
    return this.of(parties) > 1;
  }

  /** Making `count` presignatures has taken so long. */
  took(count: number, millis: number): void {
    if (count >= BATCH) this.#millis = Math.max(1, millis);
  }
}
