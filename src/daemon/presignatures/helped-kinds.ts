/** The kinds of presignatures that this party has lately helped its peers to make. A set-up stays loaded for each of them. */
import type { Clock } from '../../core/clock.js';
import type { PresignatureKind } from '../../party/operations/operation.js';
import { kindName } from './pool.js';

/** Peers choose key and quorum, so they could have every set-up loaded. */
export const MAX_HELPED = 256;

export class HelpedKinds {
  readonly #clock: Clock;
  /** By name, in the order in which this party last helped. */
  readonly #kinds = new Map<string, { readonly kind: PresignatureKind; readonly at: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(kind: PresignatureKind): void {
    this.delete(kind);
    this.#kinds.set(kindName(kind), { kind, at: this.#clock.millis() });
    if (this.#kinds.size > MAX_HELPED) this.#kinds.delete(this.#kinds.keys().next().value!);
  }

  delete(kind: PresignatureKind): void {
    this.#kinds.delete(kindName(kind));
  }

  /** Those of the last so many milliseconds. Forgets the others. */
  ofLast(millis: number): readonly PresignatureKind[] {
    const now = this.#clock.millis();
    for (const [name, { at }] of this.#kinds) if (now - at > millis) this.#kinds.delete(name);
    return Array.from(this.#kinds.values(), ({ kind }) => kind);
  }
}
