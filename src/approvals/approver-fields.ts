/**
 * The schemas of approvers and their passkeys. They have their own file, so that clients of a daemon can load
 * them without loading the rules.
 */
import { z } from 'zod';
import { passkeyApprovalSchema } from './assertion.js';
import type { Passkey } from './policy.js';

export const approverField = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'is not a valid approver name');

export const passkeyField: z.ZodType<Passkey> = z.strictObject({
  /** Credential id, base64url. */
  id: z.string().regex(/^[\w-]{1,1364}$/),
  algorithm: z.literal([-7, -257, -8]),
  /** SubjectPublicKeyInfo, DER in base64url. */
  key: z.string().regex(/^[\w-]{1,1024}$/),
});

/**
 * The first use of a new passkey at a console. `proof` is an approval of the passkey's `enrolmentId`, signed
 * with that passkey.
 */
export const firstUse = z.strictObject({
  person: approverField,
  passkey: passkeyField,
  proof: passkeyApprovalSchema,
});
