/**
 * A batch operation, such as `refresh --all`, makes one request for each of many keys, under a single
 * approval. This file builds the Merkle tree over the ids of those requests (docs/security/protocol.md §12).
 *
 * The id of the batch operation is computed from the root of the tree. The audit record of each request holds
 * a Merkle proof that the request belongs to the batch operation. So the audit log does not need a list of
 * all ids.
 */
import { toHex } from '../../../core/bytes.js';
import { hash } from '../../../core/transcript.js';

/**
 * Hashes two nodes into their parent. The hash includes the tag `lot`, so that a parent cannot be mistaken
 * for a request id.
 */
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
   * The text that stands for the whole tree: the word `lot`, the root, and the number of keys. The audit
   * record of the batch operation has this text as the only entry of its field `items`.
   */
  get item(): string {
    return `lot ${this.#levels.at(-1)![0]} ${this.#levels[0]!.length}`;
  }

  /** Returns the Merkle proof for the id at this index: the siblings on the path to the root. */
  proofOf(index: number): string[] {
    return this.#levels.flatMap((level, height) => level[(index >> height) ^ 1] ?? []);
  }
}

/** Whether `proof` leads from the request `id` to the root in `item` (see {@link BatchMerkleTree.item}). */
export const isInBatchOperation = (id: string, proof: readonly string[], item = ''): boolean =>
  item.startsWith(`lot ${proof.reduce((node, sibling) => nodeOf(node, sibling), id)} `);
