/** The last step of a request `unfreeze` at each participant. */
import { toHex } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { freezeOf } from '../../party/operations/unfreeze.js';
import { hashOfContent } from '../../storage/audit/request-id.js';
import type { DaemonContext } from '../context.js';
import type { ValidRequest } from '../requests/validate-request.js';

/** Lifts the freeze, and keeps the approvals as its proof.  */
export function liftFreeze(
  { keys, statements }: Pick<DaemonContext, 'keys' | 'statements'>,
  request: ValidRequest,
): void {
  const { id, from, content } = request;
  invariant(content.operation === 'unfreeze', 'another operation lifts a freeze');

  keys.freezer.lift({
    ...freezeOf(content),
    from,
    nonce: toHex(content.nonce),
    client: content.client,
    noteHash: content.note === undefined ? null : hashOfContent(content.note),
    approvals: statements.decisions.proofOf(id),
  });
}
