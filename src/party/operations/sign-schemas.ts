/** The arguments and the result of `sign`. Clients of a daemon load these without the protocols. */
import { z } from 'zod';
import { MAX_ITEMS, signatureField } from '../../crypto/signatures/fields.js';
import { base64Field, keyField, kindField } from './fields.js';
import { resultHead, sharingFields } from './results.js';

/** A message to sign, as orders have it. */
export const itemOrder = z.strictObject({
  /** Default: the one kind that the key signs, or `bytes`. */
  kind: kindField.optional(),
  message: base64Field,
  /** The path of a derived key, such as `0/5`. */
  path: z.string().max(120).optional(),
});

export const signOrder = z.strictObject({
  key: keyField,
  items: z.array(itemOrder).min(1).max(MAX_ITEMS),
  /** Default: as many parties as the policy needs. */
  quorum: z.array(z.string()).max(64).optional(),
  /** A member of the quorum, or `all` of it. */
  receiver: z.string().max(80).optional(),
});

export const signedFields = {
  ...sharingFields,
  /** The parties that got the signatures. Undefined at a party outside the quorum. */
  receivers: z.array(z.string()).optional(),
  /** One signature for each digest. Undefined at a party that is no receiver: released programs refuse an empty list. */
  signatures: z.array(signatureField).optional(),
};

export const signResult = z.strictObject({ ...resultHead, ...signedFields });
