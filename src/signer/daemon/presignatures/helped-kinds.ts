/**
 * Tracks the combinations of key and quorum for which this party has recently helped a peer to create
 * presignatures. The code calls such a combination a *kind*. The daemon keeps the pairwise setup for each
 * tracked kind loaded in memory.
 */
import type { Clock } from '../../../core/clock.js';
import type { PresignatureTarget } from '../../party/operation.js';
import { kindName } from './pool.js';

/**
 * The maximum number of kinds that are tracked. Peers choose the key and the quorum, so without a limit they
 * could make this party load every pairwise setup.
 */
export const MAX_HELPED = 256;

export class HelpedKinds {
  readonly #clock: Clock;
  /** The kinds by name, least recently used first. */
  readonly #kinds = new Map<string, { readonly kind: PresignatureTarget; readonly at: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(kind: PresignatureTarget): void {
    this.delete(kind);
    this.#kinds.set(kindName(kind), { kind, at: this.#clock.millis() });
    if (this.#kinds.size > MAX_HELPED) this.#kinds.delete(this.#kinds.keys().next().value!);
  }

  delete(kind: PresignatureTarget): void {
    this.#kinds.delete(kindName(kind));
  }

  /** Returns the kinds that were used within the last `millis` milliseconds, and forgets the others. */
  ofLast(millis: number): readonly PresignatureTarget[] {
    const now = this.#clock.millis();
    for (const [name, { at }] of this.#kinds) if (now - at > millis) this.#kinds.delete(name);
    return Array.from(this.#kinds.values(), ({ kind }) => kind);
  }
}
