/**
 * The schemas of the arguments and the result of `sign`. They have their own file, so that clients of a
 * daemon can load them without the protocol code.
 */
import { z } from 'zod';
import { MAX_ITEMS, signatureField } from '../../../mpc/crypto/signatures/fields.js';
import { base64Field, keyField, kindField } from '../request-fields.js';
import { resultHead, sharingFields } from './results.js';

/** A message to sign, as it appears in an API call. */
export const itemParams = z.strictObject({
  /**
   * The message type. If the key allows only one message type, that type is the default. Otherwise the
   * default is `bytes`.
   */
  kind: kindField.optional(),
  message: base64Field,
  /** The path of a derived key, such as `0/5`. */
  path: z.string().max(120).optional(),
});

export const signParams = z.strictObject({
  key: keyField,
  items: z.array(itemParams).min(1).max(MAX_ITEMS),
  /** The parties that sign. By default, as many are chosen as the signing policy needs. */
  quorum: z.array(z.string()).max(64).optional(),
  /** The party that gets the signatures: a member of the quorum, or `all` for every member. */
  receiver: z.string().max(80).optional(),
});

export const signedFields = {
  ...sharingFields,
  /** The parties that got the signatures. Undefined at a party outside the quorum. */
  receivers: z.array(z.string()).optional(),
  /**
   * One signature for each hash that was signed. One message can need several signatures, as a Bitcoin
   * transaction with several inputs does.
   *
   * At a party that is not in `receivers`, this field is undefined. An empty list would look like a
   * success to a caller that expects signatures.
   */
  signatures: z.array(signatureField).optional(),
};

export const signResult = z.strictObject({ ...resultHead, ...signedFields });
