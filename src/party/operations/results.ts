/** Parts of the results of operations: the JSON fields that callers get for the outcome of a run. */
import { z } from 'zod';
import { factsOf } from '../sharing-facts.js';
import type { KeyOutcome, Outcome, Result } from './operation.js';

/** A result has every field of its shape. An optional field may be undefined, and JSON leaves it out then. */
type Fields<Shape extends z.ZodRawShape> = { [K in keyof Shape]: z.output<Shape[K]> };

/** Declares a result: the schemas of its fields, and how an outcome fills them. */
export const resultOf = <Shape extends z.ZodRawShape, Made extends Outcome>(
  shape: Shape,
  describe: (outcome: Made) => NoInfer<Fields<Shape>>,
): Result<Made, Fields<Shape>> => ({ shape, describe });

/** A sharing of a key. The public key is SEC 1 uncompressed, hex. */
export const sharingFields = {
  keyId: z.string(),
  epoch: z.int(),
  curve: z.string(),
  policy: z.string(),
  publicKey: z.string(),
};

/** A backup that was made, verified and written. */
export const madeBackupField = z.strictObject({ label: z.string(), file: z.string(), bytes: z.int() });

/** The result of an operation that reports only its key. */
export const keyResult = resultOf(sharingFields, ({ sharing }: KeyOutcome) => factsOf(sharing));

/** The fields that the results of all operations have. */
export const resultHead = { event: z.literal('result'), party: z.string(), command: z.string() };
