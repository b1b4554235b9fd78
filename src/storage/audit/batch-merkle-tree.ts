/**
 * The Merkle tree over the ids of the requests in a batch operation (docs/security/protocol.md §12). The id
 * of the batch operation is computed from the root, and the record of each request holds its Merkle proof. A
 * log therefore grows only with the keys that are actually requested, not with all keys that a batch
 * operation lists.
 */
import { toHex } from '../../core/bytes.js';
import { hash } from '../../core/transcript.js';

/** Hashes two nodes. The tag ensures that an inner node cannot be mistaken for a request id. */
const nodeOf = (one: string, other: string): string => toHex(hash('lot', [one, other].toSorted()));

export class BatchMerkleTree {
  /** The levels of the tree, from the ids up to the root. A node without a sibling moves up unchanged. */
  readonly #levels: (readonly string[])[];

  constructor(ids: readonly string[]) {
    this.#levels = [ids];
    for (let level = ids; level.length > 1; this.#levels.push(level))
      level = level.flatMap((node, at, all) =>
        at % 2 === 1 ? [] : [at + 1 < all.length ? nodeOf(node, all[at + 1]!) : node],
      );
  }

  /**
   * The only entry in `items` of the batch operation's request: the word `lot`, the root, and the number of
   * keys.
   */
  get item(): string {
    return `lot ${this.#levels.at(-1)![0]} ${this.#levels[0]!.length}`;
  }

  /** Returns the Merkle proof for the id at this index: the siblings on the path to the root. */
  proofOf(index: number): string[] {
    return this.#levels.flatMap((level, height) => level[(index >> height) ^ 1] ?? []);
  }
}

/** Whether `proof` leads from the request `id` to the root in `item`, the item of a batch operation. */
export const isInBatchOperation = (id: string, proof: readonly string[], item = ''): boolean =>
  item.startsWith(`lot ${proof.reduce((node, sibling) => nodeOf(node, sibling), id)} `);
