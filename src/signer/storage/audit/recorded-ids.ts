/**
 * Recomputes the id of each request in an audit log from the recorded fields (see request-id.ts). Approvers
 * sign the id. So if somebody changes the initiator, key, messages or note of an approved request in the log,
 * this check reveals it. Older logs (see old-formats.ts) lack the fields for this check.
 */
import { FORMAT_WITH_IDS, formatOf, hasFormat1Fields, predatesIds } from './old-formats.js';
import type { AuditEventOf, AuditRecord } from './record.js';
import { creationTimeOf, hashOfContent, requestId, signingDetailsOf } from './request-id.js';

type RequestEvent = AuditEventOf<'requested' | 'carried' | 'rejection'>;

/** The events that show that a request was signed or has succeeded. */
const SIGNED_OR_DONE_EVENTS: ReadonlySet<AuditRecord['event']> = new Set(['signing', 'done', 'signed']);

/** Checks the request ids in the log of one party. The files of the log must be passed in order. */
export class RequestIdChecker {
  #hasIds = false;

  /**
   * Returns a description of what is wrong with the record, if anything. `request` is the open request that
   * the record refers to.
   */
  problemOf(record: AuditRecord, request: RequestEvent | undefined): string | undefined {
    switch (record.event) {
      case 'opened':
      case 'continued':
        this.#hasIds = formatOf(record) >= FORMAT_WITH_IDS;
        return !this.#hasIds && 'approval' in record
          ? `names an earlier format, and has settings of format ${FORMAT_WITH_IDS}`
          : undefined;
      case 'requested':
      case 'rejection':
        return problemOfId(record, this.#hasIds);
      case 'carried':
        // A `carried` record repeats an unfinished request from the previous file. That request may be from
        // an older version and have no nonce, so do not require one. A forger gains nothing: the `default`
        // case below reports an error if such a request is signed or succeeds.
        return problemOfId(record, false);
      case 'facts':
        return hasNotesOf(request, record)
          ? undefined
          : `has another note than the one in the id ${record.id}`;
      case 'approval-policy':
        return problemOfChange(record);
      default:
        return this.#hasIds &&
          request !== undefined &&
          predatesIds(request) &&
          SIGNED_OR_DONE_EVENTS.has(record.event)
          ? `is ${record.event}, and the id ${request.id} cannot be computed again: its nonce is missing`
          : undefined;
    }
  }
}

/** Whether the notes of a `facts` record are those whose hashes the request has. */
function hasNotesOf(request: RequestEvent | undefined, facts: AuditEventOf<'facts'>): boolean {
  const recorded = [facts, ...(facts.payments ?? [])].map(({ note }) => note && hashOfContent(note));
  return recorded.join() === [request, ...(request?.payments ?? [])].map((each) => each?.noteHash).join();
}

function problemOfId(asked: RequestEvent, needsNonce: boolean): string | undefined {
  const { id, nonce, made, receiver, noteHash, details } = asked;
  if (nonce === undefined)
    return needsNonce || (receiver ?? noteHash ?? details) !== undefined
      ? `asks for ${id} without the nonce from which the id is computed`
      : undefined;
  if (requestId({ ...asked, nonce }) !== id || hasFormat1Fields(asked))
    return `tells of another request than ${id}: the id does not fit its fields`;
  const recorded = signingDetailsOf(asked.predecessors, asked.payments, asked.paymentRequest);
  // A `rejection` record has only the hash. Any other record of a signing request must have its fields, too.
  const needsFields = asked.operation === 'sign' && asked.event !== 'rejection';
  if ((recorded !== undefined || needsFields) && recorded !== details)
    return `names other predecessors or payments than those in the id ${id}`;
  return made === creationTimeOf(nonce)
    ? undefined
    : `says that ${id} was made at another time than its nonce`;
}

/** The id of a request that changes the approval policy to `text`. */
const idOfPolicyChange = ({
  text,
  ...asked
}: Pick<AuditEventOf<'approval-policy'>, 'text' | 'client' | 'noteHash'> & {
  readonly from: string;
  readonly nonce: string;
}): string =>
  requestId({ ...asked, operation: 'approvals', items: [`approvals ${hashOfContent(text)} ${text.length}`] });

/**
 * Checks that the request id in a policy change was computed from the recorded text of the new policy.
 * Without this check, a forger could copy the id and the approvals of a payment into the record, and so make
 * any policy file look approved.
 */
function problemOfChange(change: AuditEventOf<'approval-policy'>): string | undefined {
  const { request, from = '', nonce } = change;
  return nonce === undefined || idOfPolicyChange({ ...change, from, nonce }) === request
    ? undefined
    : `has an approval policy that the request ${request} did not ask for`;
}
