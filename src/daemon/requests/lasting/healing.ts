/**
 * Brings the journal and the audit log together at a start. A crash may come between their writes, and either file may be an old
 * copy. The journal is written first, so it is usually ahead.
 */
import { MpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { usualHex } from '../../../crypto/signatures/described.js';
import type { FieldsOf } from '../../../party/operations/table.js';
import type { FinalEnd } from '../../../storage/audit/begun-requests.js';
import type { AuditEvent } from '../../../storage/audit/record.js';
import type { UnfinishedRequest } from '../../../storage/audit/request-tracker.js';
import type { EndState } from '../states.js';
import { failureRecord } from '../validate-request.js';
import { errorOf, type LastingRequest } from './store.js';

/** The end of a request without a result. */
export interface Failure {
  readonly state: Exclude<EndState, 'done'>;
  readonly error: MpcError;
}

const auditHint = (id: string): string => `see \`ecdsa-mpc audit show --request ${id.slice(0, 16)}\``;

/** The end of a request that the journal has open, while the audit log says that it must not begin again. */
export function lostEnd(id: string, operation: string, end: FinalEnd): Failure {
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

/** The record that ends a lasting request which the audit log has open. `stored` is its end in the journal, if that knows the request. */
export function missingRecord(
  id: string,
  logged: UnfinishedRequest,
  stored: LastingRequest | undefined,
): AuditEvent {
  const isSigning = logged.request.operation === 'sign';
  const result = stored?.end?.result;
  if (result !== undefined && logged.isApproved && logged.hasBegun === isSigning) {
    const { keyId, epoch, signatures } = jsonOf(result, 'a stored result', 'FILE') as Partial<
      FieldsOf<'sign'>
    >;
    return { event: 'done', id, key: keyId, epoch, signatures: signatures?.map(usualHex) };
  }
  const { state, error } = failureOf(stored);
  return failureRecord(id, error, logged.isCommitted ? 'undecided' : state);
}

function failureOf(stored: LastingRequest | undefined): Failure {
  const error = stored?.end && errorOf(stored.end);
  if (stored !== undefined && error !== undefined) return { state: stored.state as Failure['state'], error };
  if (stored === undefined)
    return { state: 'failed', error: new MpcError('FILE', 'the journal has lost the request') };
  // The log cannot take a result whose approval or signing it lacks.
  const lacking = new MpcError('FILE', 'the journal has the request as done, and this log lacks its records');
  return { state: 'undecided', error: lacking };
}
