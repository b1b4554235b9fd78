/**
 * Handles the fields that the call of any operation may have: the time limits, the note, the idempotency key
 * and `detach` (do not wait for the result).
 */
import type { z } from 'zod';
import { compiled } from '../../core/codec.js';
import { commonCallFieldsSchema } from '../api/durable-schemas.js';
import { type CallParams, paramsSchema } from './clients/clients.js';
import { parse } from './parse.js';

export type CommonCallFields = z.output<typeof commonCallFieldsSchema>;

/**
 * Splits a call into the common fields (`asking`) and the fields of its operation (`fields`). Throws `USAGE`
 * if the call is invalid.
 */
export function splitParams(sent: object): {
  readonly asking: CommonCallFields;
  readonly fields: CallParams;
} {
  const { timeout, connectTimeout, note, idempotencyKey, detach, ...fields } = parse(
    compiled(paramsSchema),
    sent,
  );
  const asking = parse(compiled(commonCallFieldsSchema), {
    timeout,
    connectTimeout,
    note,
    idempotencyKey,
    detach,
  });
  return { asking, fields };
}
