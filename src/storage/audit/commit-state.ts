/**
 * How far this party has gone with a request. This decides whether the request can still be stopped, and
 * whether a failure is definite. The audit log and the open requests in memory use the same three states:
 *
 * - `uncommitted`: this party has not passed the gate. A rejection or a cancellation still stops the request.
 * - `committed`: this party has passed the gate of an operation other than signing, which may have taken
 *   effect. The audit log has a `committed` record.
 * - `partial-released`: this party has passed the gate of a signature, so its partial signature may have
 *   left. It never creates another one for this request. The audit log has a `signing` record.
 *
 * src/storage/README.md says what must be on the disk before a request leaves the first state.
 */
export type CommitState = 'uncommitted' | 'committed' | 'partial-released';

/**
 * Returns the furthest state in any of these views of one request, such as the open request and its entry in
 * the audit log. A view is undefined if it does not know the request.
 */
export function commitStateOf(
  ...views: readonly ({ readonly commitState: CommitState } | undefined)[]
): CommitState {
  const states = views.map((view) => view?.commitState);
  if (states.includes('partial-released')) return 'partial-released';
  return states.includes('committed') ? 'committed' : 'uncommitted';
}
