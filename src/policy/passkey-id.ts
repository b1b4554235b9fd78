import { toHex } from '../core/bytes.js';
import { hash } from '../core/transcript.js';
import type { Passkey } from './policy.js';

/**
 * Returns the fingerprint of a new passkey, as 64 hex digits. To prove possession of the passkey, the
 * approver signs an approval that has the fingerprint in place of a request id. Approvers and operators also
 * compare the fingerprint by eye.
 */
export const enrolmentId = (person: string, { id, algorithm, key }: Passkey): string =>
  toHex(hash('enrolment', [person, id, BigInt(-algorithm), key]));

/** The number of digits of a fingerprint that commands need. */
export const SHORT_FINGERPRINT = 16;

export const shortFingerprint = (person: string, passkey: Passkey): string =>
  enrolmentId(person, passkey).slice(0, SHORT_FINGERPRINT);
