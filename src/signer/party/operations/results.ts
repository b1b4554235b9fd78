/**
 * Building blocks for the results of operations. An operation returns an "outcome", which is an internal
 * object. The "result" is the JSON that is built from the outcome and given to the caller.
 */
import { z } from 'zod';
import type { KeyOutcome, OperationOutcome, ResultFormat } from '../operation.js';
import { describeSharing } from '../sharing-facts.js';

/**
 * The fields of a result. Every field of `Shape` is required here, even an optional one. To omit an optional
 * field from the JSON, set it to undefined.
 */
type ResultFields<Shape extends z.ZodRawShape> = { [K in keyof Shape]: z.output<Shape[K]> };

/** Declares a result: the schemas of its fields, and the function that computes them from an outcome. */
export const resultOf = <Shape extends z.ZodRawShape, TOutcome extends OperationOutcome>(
  shape: Shape,
  describe: (outcome: TOutcome) => NoInfer<ResultFields<Shape>>,
): ResultFormat<TOutcome, ResultFields<Shape>> => ({ shape, describe });

/**
 * The fields that describe a sharing of a key. The public key is in hex: an uncompressed SEC 1 point, or the
 * 32 bytes of an Ed25519 key.
 */
export const sharingFields = {
  keyId: z.string(),
  epoch: z.int(),
  curve: z.string(),
  policy: z.string(),
  publicKey: z.string(),
};

/** A backup that was created, verified and written. */
export const madeBackupField = z.strictObject({ label: z.string(), file: z.string(), bytes: z.int() });

/** The result of an operation that only describes the key's sharing, and reports nothing else. */
export const keyResult = resultOf(sharingFields, ({ sharing }: KeyOutcome) => describeSharing(sharing));

/** The fields that the results of all operations have. */
export const resultHead = { event: z.literal('result'), party: z.string(), command: z.string() };
