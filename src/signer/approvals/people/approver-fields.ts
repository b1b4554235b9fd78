/**
 * The schemas of approvers and their passkeys. They are in a separate file, so that a client of a daemon can
 * import them without importing the code for approval rules.
 */
import { z } from 'zod';
import type { Passkey } from '../../../policy/policy.js';
import { passkeyApprovalSchema } from './assertion.js';

export const approverField = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'is not a valid approver name');

export const passkeyField: z.ZodType<Passkey> = z.strictObject({
  /** Credential id, base64url. */
  id: z.string().regex(/^[\w-]{1,1364}$/),
  /** The COSE algorithm: -7 (ECDSA on P-256), -257 (RSA) or -8 (Ed25519). */
  algorithm: z.literal([-7, -257, -8]),
  /** SubjectPublicKeyInfo, DER in base64url. */
  key: z.string().regex(/^[\w-]{1,1024}$/),
});

/**
 * The first use of a new passkey at a console. `proof` shows that the approver has the passkey. It is an
 * approval signed with that passkey, with the passkey's fingerprint (`enrolmentId`) in place of a request id.
 */
export const firstUse = z.strictObject({
  person: approverField,
  passkey: passkeyField,
  proof: passkeyApprovalSchema,
});
