/**
 * Computes the id of each request in a log again (request-id.ts). People have signed that id, so nobody can change initiator, key,
 * messages or note beside their approvals. Requests of the formats 1 to 3 lack the fields for this check.
 */
import type { AuditEventOf, AuditRecord } from './record.js';
import { hashOfContent, madeOf, requestId } from './request-id.js';

/** The first format whose records have all that an id is computed from. */
export const FORMAT_WITH_IDS = 4;

type Asked = AuditEventOf<'requested' | 'carried' | 'rejection'>;

/** Events that tell of an approval or a signature. */
const ADVANCING: ReadonlySet<AuditRecord['event']> = new Set(['signing', 'done', 'signed']);

/** What one log has told so far. Its files must come in order. */
export class RecordedIds {
  #hasIds = false;

  /** What is wrong with the record, in words. `request` is the open request that the record is about. */
  faultOf(record: AuditRecord, request: Asked | undefined): string | undefined {
    switch (record.event) {
      case 'opened':
      case 'continued':
        this.#hasIds = (record.format ?? 1) >= FORMAT_WITH_IDS;
        return !this.#hasIds && 'approval' in record
          ? `names an earlier format, and has settings of format ${FORMAT_WITH_IDS}`
          : undefined;
      case 'requested':
      case 'rejection':
        return faultOfId(record, this.#hasIds);
      case 'carried':
        // The first start after an upgrade may carry a request of an earlier format. That request can only fail.
        return faultOfId(record, false);
      case 'facts':
        return (record.note && hashOfContent(record.note)) === request?.noteHash
          ? undefined
          : `has another note than the one in the id ${record.id}`;
      case 'approval-policy':
        return faultOfChange(record);
      default:
        return this.#hasIds &&
          request !== undefined &&
          request.nonce === undefined &&
          ADVANCING.has(record.event)
          ? `is ${record.event}, and the id ${request.id} cannot be computed again: its nonce is missing`
          : undefined;
    }
  }
}

function faultOfId(asked: Asked, needsNonce: boolean): string | undefined {
  const { id, nonce, made, receiver, noteHash, details, messageHash, messageBytes } = asked;
  if (nonce === undefined)
    return needsNonce || (receiver ?? noteHash ?? details) !== undefined
      ? `asks for ${id} without the nonce from which the id is computed`
      : undefined;
  if (requestId({ ...asked, nonce }) !== id || (messageHash ?? messageBytes) !== undefined)
    return `tells of another request than ${id}: the id does not fit its fields`;
  if (asked.predecessors !== undefined && hashOfContent(asked.predecessors.join()) !== details)
    return `names other predecessors than those in the id ${id}`;
  return made === madeOf(nonce) ? undefined : `says that ${id} was made at another time than its nonce`;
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

/** Otherwise the approvals of a payment could stand beside any file. */
function faultOfChange(change: AuditEventOf<'approval-policy'>): string | undefined {
  const { request, from = '', nonce } = change;
  return nonce === undefined || idOfPolicyChange({ ...change, from, nonce }) === request
    ? undefined
    : `has an approval policy that the request ${request} did not ask for`;
}
