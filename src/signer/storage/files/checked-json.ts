/**
 * Checks the content of a JSON file in the state folder before it is written. This ensures that the daemon
 * can read the file when it next starts.
 */
import type { z } from 'zod';
import { compiled } from '../../../core/codec.js';
import { invariant, MpcError } from '../../../core/errors.js';

/**
 * Serializes `value` for the file `name`. Throws `BUG` if `value` does not match the schema with which the
 * file is read, and `FILE` if the result is too large.
 */
export function checkedJson<T>(name: string, schema: z.ZodType<T>, maxBytes: number, value: T): Uint8Array {
  invariant(compiled(schema).safeParse(value).success, `the new content of ${name} is invalid`);
  const bytes = new TextEncoder().encode(`${JSON.stringify(value)}\n`);
  if (bytes.length <= maxBytes) return bytes;
  throw new MpcError('FILE', `${name} would be larger than ${maxBytes} bytes, and was not changed`);
}
