/**
 * How far this party has gone with a request. The state determines whether the request can still be stopped,
 * and whether a failure proves that the request had no effect.
 *
 * The states refer to the "gate": a party's last check of a request, just before the party does something
 * that it cannot undo (docs/develop/requests.md#the-gate). The audit log and the open requests in memory use
 * the same three states:
 *
 * - `uncommitted`: this party has not passed the gate. A rejection or a cancellation still stops the request.
 * - `committed`: this party has passed the gate of an operation other than signing. The operation may have
 *   taken effect. The audit log has a `committed` record.
 * - `partial-released`: this party has passed the gate of a signing, so it may have sent its partial
 *   signature. It never creates another partial signature for this request. The audit log has a `signing`
 *   record.
 *
 * See "Commit rules" in src/signer/storage/README.md.
 */
export type CommitState = 'uncommitted' | 'committed' | 'partial-released';

/**
 * Returns the most advanced state among several views of one request. For example, one view is the open
 * request in memory, and another is what the audit log says. Pass undefined for a source that does not know
 * the request.
 */
export function commitStateOf(
  ...views: readonly ({ readonly commitState: CommitState } | undefined)[]
): CommitState {
  const states = views.map((view) => view?.commitState);
  if (states.includes('partial-released')) return 'partial-released';
  return states.includes('committed') ? 'committed' : 'uncommitted';
}
