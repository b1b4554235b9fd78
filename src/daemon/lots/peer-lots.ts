/** The lots of peers that this party has approved. Each serves the requests that it names, once, and only while it is open. */
import { toHex } from '../../core/bytes.js';
import { isSameEntry, type LotEntry } from '../../party/lots/entry.js';
import { refused } from '../../party/operations/fields.js';
import { treeOf } from '../../party/operations/lot.js';
import type { LotTree } from '../../storage/audit/lot-tree.js';
import type { Decision } from '../approvals/approval-request.js';
import type { ParticipantContext } from '../requests/peer-request.js';
import { type AnyRequest, entriesOf, inLot, type ValidRequest } from '../requests/validate-request.js';
import { entryOf } from './entry-of.js';

interface Covered {
  readonly lot: string;
  readonly entry: LotEntry;
  readonly tree: LotTree;
  readonly place: number;
  isUsed: boolean;
}

/** A peer's lot must not get in the way of the requests of other peers. */
const nameOf = (from: string, id: string): string => `${from} ${id}`;

export class PeerLots {
  readonly #context: Pick<ParticipantContext, 'audit' | 'store' | 'policyApprovals'>;
  readonly #covered = new Map<string, Covered>();

  constructor(context: Pick<ParticipantContext, 'audit' | 'store' | 'policyApprovals'>) {
    this.#context = context;
  }

  /** This party has approved the request, which may be a lot. */
  approved({ id: lot, from, content }: AnyRequest): void {
    const entries = entriesOf(content);
    if (entries === undefined) return;
    const tree = treeOf(entries);
    for (const [place, entry] of entries.entries()) {
      const name = nameOf(from, toHex(entry.id));
      if (!this.#covered.has(name)) this.#covered.set(name, { lot, entry, tree, place, isUsed: false });
    }
  }

  /** The new request as a part of its lot, if a lot names it. Otherwise it is a request like any other. */
  adopt(asked: AnyRequest): AnyRequest {
    const covered = this.#covered.size === 0 ? undefined : this.#covered.get(nameOf(asked.from, asked.id));
    if (covered === undefined || covered.isUsed || this.#context.audit.unfinished().has(asked.id))
      return asked;
    // An entry may have any id, and a part of a lot is spared the check for forgotten requests.
    if (asked.operation.name !== (covered.entry.resharing === null ? 'refresh' : 'reshare')) return asked;
    covered.isUsed = true;
    return inLot(asked, covered.lot, covered.tree.proofOf(covered.place));
  }

  /**
   * The decision on a request of a lot that the operator or a program has seen whole. Otherwise the request is judged by itself.
   * Throws `DISAGREEMENT` unless the request is what its lot has shown.
   */
  decisionOn(request: ValidRequest): Decision | undefined {
    const { audit, store, policyApprovals } = this.#context;
    const { lot } = request.facts;
    if (lot === undefined) return undefined;
    const entry = this.#covered.get(nameOf(request.from, request.id))?.entry;
    if (entry === undefined || !isSameEntry(entry, entryOf(request, store, entry.name)))
      throw refused(
        `the batch showed a different name or different holders for the key than ${store.party} has`,
      );
    const by = audit.unfinished().get(lot)?.by;
    const isSeen = (by === 'user' || by === 'command') && !policyApprovals.decides(request.operation.name);
    return isSeen ? { decision: 'approved', by } : undefined;
  }

  /** Whether the request is a lot that has served a request. */
  hasBegun({ from, content }: AnyRequest): boolean {
    return entriesOf(content)?.some(({ id }) => this.#covered.get(nameOf(from, toHex(id)))?.isUsed) ?? false;
  }

  /** The request has ended, and may be a lot. Returns the ids of the requests that it has served. */
  ended({ id: lot, from, content }: AnyRequest): readonly string[] {
    return (entriesOf(content) ?? []).flatMap((entry) => {
      const id = toHex(entry.id);
      const covered = this.#covered.get(nameOf(from, id));
      if (covered?.lot !== lot) return [];
      this.#covered.delete(nameOf(from, id));
      return covered.isUsed ? [id] : [];
    });
  }
}
