/** Asks a daemon for operations on keys. client.ts does not import the operations, so that other commands start sooner. */
import { z } from 'zod';
import { KINDS } from '../../content/content.js';
import { MpcError } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import { type OperationName, type OrderOf, operationOf } from '../../party/operations/table.js';
import type { limitsSchema } from '../../service/lasting-schemas.js';
import { resultSchemaOf } from '../../service/operation-result.js';
import type { OperationResult } from '../../service/schemas.js';
import { ask, type ClientOptions } from './client.js';

/** Asks for an operation on keys, which the daemon withdraws when one of the `limits` is over. */
export async function requestOperation<N extends OperationName>(
  options: ClientOptions,
  name: N,
  order: OrderOf<N>,
  limits: z.input<typeof limitsSchema> = {},
): Promise<OperationResult<N>> {
  const encoded = z.safeEncode(operationOf(name).order, order);
  if (!encoded.success) throw faultyOrder(encoded.error.issues[0]!);
  return await ask(options, { do: name, ...(encoded.data as object), ...limits }, resultSchemaOf(name));
}

const faultyOrder = ({ path, message }: z.core.$ZodIssue): MpcError =>
  new MpcError('USAGE', `the command is not valid: ${printable(`${path.join('.')} ${message}`.trim())}`, {
    hint: path.at(-1) === 'kind' ? `name one of ${Object.keys(KINDS).join(', ')}` : 'see docs/api.md',
  });
