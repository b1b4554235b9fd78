/** Reads the orders of users by their schemas. */
import type { z } from 'zod';
import { MpcError } from '../core/errors.js';
import { printable } from '../core/untrusted.js';

/** Throws `USAGE` that names the first faulty field. */
export function parse<T>(schema: z.ZodType<T>, order: unknown): T {
  const parsed = safeParse(schema, order);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw faulty(issue?.path.join('.') ?? '', printable(issue?.message ?? 'does not fit'));
}

/** The result of zod, which throws at a length that cannot be compared, such as {"length": {"toString": 1}} for a text. */
function safeParse<T>(schema: z.ZodType<T>, order: unknown): z.ZodSafeParseResult<T> {
  try {
    return schema.safeParse(order);
  } catch {
    throw faulty('a field', 'has a wrong type');
  }
}

export const ORDER_HINT = 'see docs/api.md; an ecdsa-mpc must be of the same version as its daemon';

const faulty = (field: string, what: string): MpcError =>
  new MpcError('USAGE', `the daemon does not understand this command: ${field} ${what}`, {
    hint: ORDER_HINT,
  });
