/**
 * Reconciles two files at startup: the audit log, and the journal, which stores the durable requests and
 * their results. They can disagree because a crash happened between their writes, or because either file is
 * an old copy. The journal is written first, so it usually has the more recent state.
 */

import { MpcError } from '../../../../core/errors.js';
import { jsonOf } from '../../../../core/json.js';
import { usualHex } from '../../../../mpc/crypto/signatures/described.js';
import type { ResultFieldsOf } from '../../../party/operations/table.js';
import type { FinalEnd } from '../../../storage/audit/begun-requests.js';
import { recordedSignature } from '../../../storage/audit/fields.js';
import type { AuditEvent } from '../../../storage/audit/record.js';
import type { UnfinishedRequest } from '../../../storage/audit/request-tracker.js';
import { failureRecord } from '../request-errors.js';
import type { EndState } from '../states.js';
import { type DurableRequest, errorOf } from './store.js';

/** The final state and error of a request that has no result. */
export interface RequestFailure {
  readonly state: Exclude<EndState, 'done'>;
  readonly error: MpcError;
}

const auditHint = (id: string): string => `see \`ecdsa-mpc audit show --request ${id.slice(0, 16)}\``;

/**
 * Returns the final state and error for a request that is open in the journal, although the audit log shows
 * that it has ended and must not run again.
 */
export function failureFromAuditLog(id: string, operation: string, end: FinalEnd): RequestFailure {
  const hint = `${auditHint(id)}; the journal may be an old copy`;
  if (end === 'done' || end === 'signing')
    return {
      state: 'undecided',
      error: new MpcError(
        'UNDECIDED',
        `the request may be ${operation === 'sign' ? 'signed' : 'done'}, and its result is lost`,
        { hint },
      ),
    };
  const state = end === 'refused' ? 'rejected' : end;
  const code = (
    { rejected: 'REJECTED', cancelled: 'INTERRUPTED', expired: 'TIMEOUT', failed: 'FILE' } as const
  )[state];
  return { state, error: new MpcError(code, `the audit log has the request as ${state}`, { hint }) };
}

/**
 * Returns the audit record that ends a durable request which is open only in the audit log. `stored` is the
 * journal's entry for the ended request, or undefined if the journal lacks the request.
 */
export function missingRecord(
  id: string,
  logged: UnfinishedRequest,
  stored: DurableRequest | undefined,
): AuditEvent {
  const isSigning = logged.request.operation === 'sign';
  const result = stored?.end?.result;
  if (
    result !== undefined &&
    logged.isApproved &&
    (logged.commitState === 'partial-released') === isSigning
  ) {
    const { keyId, epoch, signatures } = jsonOf(result, 'a stored result', 'FILE') as Partial<
      ResultFieldsOf<'sign'>
    >;
    const recorded = signatures?.map((each) =>
      recordedSignature(usualHex(each), logged.request.isBearer ?? false),
    );
    return { event: 'done', id, key: keyId, epoch, signatures: recorded };
  }
  const { state, error } = failureOf(stored);
  return failureRecord(id, error, logged.commitState !== 'uncommitted' ? 'undecided' : state);
}

function failureOf(stored: DurableRequest | undefined): RequestFailure {
  const error = stored?.end && errorOf(stored.end);
  if (stored !== undefined && error !== undefined)
    return { state: stored.state as RequestFailure['state'], error };
  if (stored === undefined)
    return { state: 'failed', error: new MpcError('FILE', 'the journal has lost the request') };
  // The journal says that the request is done, but the audit log lacks its approval or its `signing` record.
  // The audit log would refuse a `done` record, so the outcome is recorded as unknown.
  const lacking = new MpcError('FILE', 'the journal has the request as done, and this log lacks its records');
  return { state: 'undecided', error: lacking };
}
