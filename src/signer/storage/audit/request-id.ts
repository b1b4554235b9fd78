/**
 * Computes the id of a request (docs/security/protocol.md §12). The id is a hash of the request's fields, and
 * the audit log records all these fields. Approvers sign the id. So anyone who reads the log can check which
 * message hashes an approver has approved.
 */

import { createHash } from 'node:crypto';
import { toHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import type { PaymentRequestField, RecordedPaymentTag } from './fields.js';
import { predatesPaymentRequests } from './old-formats.js';

/**
 * The fields that identify a request. Messages, notes and policy texts are represented by their hashes.
 * Hashes and the nonce are in hex.
 */
export interface RequestIdInputs {
  readonly from: PartyName;
  readonly operation: string;
  readonly nonce: string;
  readonly client?: string | undefined;
  readonly key?: string | undefined;
  /**
   * The party that receives the signatures, or `all`. It is set only if the request lets any quorum sign.
   * `quorum` and `receivers` are then only a proposal, and do not affect the id.
   */
  readonly receiver?: string | undefined;
  readonly quorum?: readonly PartyName[] | undefined;
  readonly receivers?: readonly PartyName[] | undefined;
  readonly items?: readonly string[] | undefined;
  readonly noteHash?: string | undefined;
  /**
   * The hash of any further fields that the operation has. The fields themselves must not appear in the audit
   * log, because some of them hold a key's BIP-32 chain code.
   */
  readonly details?: string | undefined;
}

/**
 * Returns the id: 32 bytes, in hex. An approval of the id is an approval of exactly this content from this
 * initiator.
 */
export function requestId(identity: RequestIdInputs): string {
  const { from, operation, nonce, client, key, receiver, items = [], noteHash, details } = identity;
  const { quorum = [], receivers = [] } = receiver === undefined ? identity : {};
  const optional = [client, key, receiver, noteHash, details].map((field) => field ?? '');
  return toHex(hash('request/3', [from, operation, nonce, optional, quorum, receivers, items]));
}

/**
 * Returns the `details` of a signing request, or undefined if it has none. The hashed text has one line for
 * the predecessors, one for each payment, and one for the fields of a payment request.
 */
export function signingDetailsOf(
  predecessors: readonly string[] | undefined,
  payments: readonly RecordedPaymentTag[] | undefined,
  paymentRequest?: PaymentRequestField,
): string | undefined {
  if (predecessors === undefined && payments === undefined && paymentRequest === undefined) return undefined;
  const lines = (payments ?? []).map((tag) => {
    const { id, by = '', noteHash = '', replaces = '', request, terms, isAutomatic, alsoBy, batch } = tag;
    const more = predatesPaymentRequests(tag) ? [] : [request, terms?.content, terms?.fee, terms?.nonce];
    const marks = [...(isAutomatic ? [true] : []), ...(alsoBy ? [alsoBy] : []), ...(batch ? [batch] : [])];
    return JSON.stringify([id, by, noteHash, replaces, ...more, ...marks]);
  });
  if (paymentRequest) lines.push(JSON.stringify([paymentRequest.folders, paymentRequest.without]));
  return hashOfContent([predecessors?.join() ?? '', ...lines].join('\n'));
}

/** SHA-256, hex. */
export const hashOfContent = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

/** Returns the creation time that the initiator put into a request's nonce, in milliseconds since 1970. */
export const creationTimeOf = (nonce: string): number => Number.parseInt(nonce.slice(0, 12), 16);
