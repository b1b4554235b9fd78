/**
 * The daemon's side of the two operations that a majority of the parties must commit to: a change of the
 * approval policy, and `unfreeze`.
 *
 * A party commits by passing its *gate*, the last check that the request is still allowed. The party then
 * signs a *gate record* as proof. The operation is stored together with the gate records and the approvals,
 * so that a party that missed the operation can verify it later.
 */

import { requestIdOf } from '../../approvals/freeze.js';
import { gateDigest } from '../../approvals/gate-records.js';
import { toHex } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import type { MajorityInputs } from '../../party/operation.js';
import type { OperationRequest } from '../../party/operations/table.js';
import { freezeOf } from '../../party/operations/unfreeze.js';
import { hashOfContent } from '../../storage/audit/request-id.js';
import type { DaemonContext } from '../context.js';
import { encodeRequest } from '../control-messages.js';
import { approvalRequest, type ValidRequest } from '../validate-request.js';
import { unlessFileFails } from './policy-file.js';

export function majorityInputs(
  {
    identity,
    policyApprovals,
    statements,
    keys,
    clock,
  }: Pick<DaemonContext, 'identity' | 'policyApprovals' | 'statements' | 'keys' | 'clock'>,
  request: ValidRequest,
): MajorityInputs {
  const { id, from, content } = request;
  const digest = gateDigest(id);
  return {
    initiator: from,
    isRecordOf: (party, record) => record?.party === party && identity.verify(record, digest) === 'current',
    async commit(gate) {
      // Collect the approvals and call `gate()` with no `await` in between, so that both see the same
      // approvals. If the approvals were collected later, one of them could have expired by then, or its
      // approver could have been suspended. The stored proof would then lack that approval.
      const at = clock.now().getTime();
      const { approvers } = policyApprovals.judge(approvalRequest(request));
      const approvals = statements.decisions
        .approvalsOf(id)
        .map(({ approval }) => approval)
        .filter(({ person }) => approvers.includes(person));
      await gate();
      return {
        record: identity.sign(digest),
        apply(gateRecords) {
          if (content.operation === 'approvals')
            return policyApprovals.change(id, content.text, {
              from,
              request: encodeRequest(content),
              approvals,
              gateRecords,
              at,
            });
          invariant(content.operation === 'unfreeze', 'this operation has no gate records');
          const { nonce, client, note } = content;
          const noteHash = note === undefined ? null : hashOfContent(note);
          keys.freezer.lift({
            ...freezeOf(content),
            from,
            nonce: toHex(nonce),
            client,
            noteHash,
            approvals,
            gateRecords,
          });
        },
      };
    },
  };
}

/**
 * Whether the policy change or the `unfreeze` of the request `id` has taken effect at this party. The party
 * may have taken part in the request, or a peer may have relayed the result to it afterwards. The answer is
 * not affected by restarts or by later changes.
 */
export function hasTakenEffect(
  { policyApprovals, store }: Pick<DaemonContext, 'policyApprovals' | 'store'>,
  id: string,
  content: OperationRequest,
): boolean {
  // If the file that stores the policy change cannot be read at the moment, return false. If the request has
  // already passed the gate, it then ends with an unknown outcome (`undecided`).
  if (content.operation === 'approvals')
    return unlessFileFails(() => policyApprovals.file.hasApplied(id, content.text)) ?? false;
  return (
    content.operation === 'unfreeze' &&
    freezesOf(store).proofs.some((proof) => proof.id === content.id && requestIdOf(proof) === id)
  );
}
