/**
 * The hash tree over the ids of the requests in a lot (docs/security/protocol.md §12). The id of the lot is computed from its root. The record
 * of each request has the hashes that lead there. So a log grows with the keys that are asked for, not with those that a lot names.
 */
import { toHex } from '../../core/bytes.js';
import { hash } from '../../core/transcript.js';

/** The tag keeps a node from passing for the id of a request. */
const nodeOf = (one: string, other: string): string => toHex(hash('lot', [one, other].toSorted()));

export class LotTree {
  /** From the ids up to the root. A node without a sibling moves up as it is. */
  readonly #levels: (readonly string[])[];

  constructor(ids: readonly string[]) {
    this.#levels = [ids];
    for (let level = ids; level.length > 1; this.#levels.push(level))
      level = level.flatMap((node, at, all) =>
        at % 2 === 1 ? [] : [at + 1 < all.length ? nodeOf(node, all[at + 1]!) : node],
      );
  }

  /** The one item of the lot's request: its kind, the root, and the number of keys. */
  get item(): string {
    return `lot ${this.#levels.at(-1)![0]} ${this.#levels[0]!.length}`;
  }

  /** The siblings on the way from the id at this place to the root. */
  proofOf(place: number): string[] {
    return this.#levels.flatMap((level, height) => level[(place >> height) ^ 1] ?? []);
  }
}

/** Whether `proof` leads from the request `id` to the root in the item of a lot. */
export const isInLot = (id: string, proof: readonly string[], item = ''): boolean =>
  item.startsWith(`lot ${proof.reduce((node, sibling) => nodeOf(node, sibling), id)} `);
