/**
 * Tracks the batch operations that peers have requested and this party has approved. A batch operation
 * refreshes or reshares many keys. It has one *entry* for each key, with the id of the separate request for
 * that key. The approval of the batch operation covers each of these requests only once, and only until the
 * batch operation ends.
 */
import { toHex } from '../../../core/bytes.js';
import { type BatchEntry, isSameEntry } from '../../party/operations/batch-entry.js';
import { treeOf } from '../../party/operations/batch-operation.js';
import { refused } from '../../party/request-fields.js';
import type { BatchMerkleTree } from '../../storage/audit/batch-merkle-tree.js';
import type { Decision } from '../approvals/approval-request.js';
import { entriesOf, inBatchOperation, type ReceivedRequest, type ValidRequest } from '../validate-request.js';
import { entryOf } from './expected-batch-entry.js';
import type { ParticipantContext } from './peer-request.js';

interface CoveredRequest {
  readonly batchOperation: string;
  readonly entry: BatchEntry;
  readonly tree: BatchMerkleTree;
  readonly place: number;
  isUsed: boolean;
}

/**
 * Returns the map key for a request in `#covered`. The map key includes the initiator, so that one peer's
 * batch operation cannot interfere with the requests of other peers.
 */
const mapKeyOf = (from: string, id: string): string => `${from} ${id}`;

export class PeerBatchOperations {
  readonly #context: Pick<ParticipantContext, 'audit' | 'store' | 'policyApprovals'>;
  readonly #covered = new Map<string, CoveredRequest>();

  constructor(context: Pick<ParticipantContext, 'audit' | 'store' | 'policyApprovals'>) {
    this.#context = context;
  }

  /**
   * Called when this party has approved a request. If it is a batch operation, registers the requests that it
   * lists.
   */
  approved({ id: batchOperation, from, content }: ReceivedRequest): void {
    const entries = entriesOf(content);
    if (entries === undefined) return;
    const tree = treeOf(entries);
    for (const [place, entry] of entries.entries()) {
      const name = mapKeyOf(from, toHex(entry.id));
      if (!this.#covered.has(name))
        this.#covered.set(name, { batchOperation, entry, tree, place, isUsed: false });
    }
  }

  /**
   * If an approved batch operation lists this new request, returns the request marked as part of that batch.
   * Otherwise returns the request unchanged.
   */
  adopt(asked: ReceivedRequest): ReceivedRequest {
    const covered = this.#covered.size === 0 ? undefined : this.#covered.get(mapKeyOf(asked.from, asked.id));
    if (covered === undefined || covered.isUsed || this.#context.audit.unfinished().has(asked.id))
      return asked;
    // Check that the request is really a refresh or resharing, as its entry says. The requests of a batch are
    // not checked for their age. So a peer could otherwise replay an old signing request by putting its id
    // into an entry.
    if (asked.operation.name !== (covered.entry.resharing === null ? 'refresh' : 'reshare')) return asked;
    covered.isUsed = true;
    return inBatchOperation(asked, covered.batchOperation, covered.tree.proofOf(covered.place));
  }

  /**
   * Returns an approval if the request belongs to a batch operation that the operator or the approval hook
   * approved as a whole. Otherwise returns undefined, and the request needs its own decision. Throws
   * `DISAGREEMENT` if the request differs from its entry in the batch.
   */
  decisionOn(request: ValidRequest): Decision | undefined {
    const { audit, store, policyApprovals } = this.#context;
    const { lot: batchOperation } = request.facts;
    if (batchOperation === undefined) return undefined;
    const entry = this.#covered.get(mapKeyOf(request.from, request.id))?.entry;
    if (entry === undefined || !isSameEntry(entry, entryOf(request, store, entry.name)))
      throw refused(
        `the batch showed a different name or different holders for the key than ${store.party} has`,
      );
    const by = audit.unfinished().get(batchOperation)?.by;
    const wasApprovedAsWhole =
      (by === 'user' || by === 'command') && !policyApprovals.decides(request.operation.name);
    return wasApprovedAsWhole ? { decision: 'approved', by } : undefined;
  }

  /** Whether the request is a batch operation, and at least one of the requests that it lists has arrived. */
  hasStarted({ from, content }: ReceivedRequest): boolean {
    return (
      entriesOf(content)?.some(({ id }) => this.#covered.get(mapKeyOf(from, toHex(id)))?.isUsed) ?? false
    );
  }

  /**
   * Called when a request has ended. If it is a batch operation, unregisters its entries, and returns the ids
   * of the listed requests that had arrived.
   */
  ended({ id: batchOperation, from, content }: ReceivedRequest): readonly string[] {
    return (entriesOf(content) ?? []).flatMap((entry) => {
      const id = toHex(entry.id);
      const covered = this.#covered.get(mapKeyOf(from, id));
      if (covered?.batchOperation !== batchOperation) return [];
      this.#covered.delete(mapKeyOf(from, id));
      return covered.isUsed ? [id] : [];
    });
  }
}
