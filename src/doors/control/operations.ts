/** Asks a daemon for operations on keys. client.ts does not import the operations, so that other commands start sooner. */
import { z } from 'zod';
import { KINDS } from '../../content/content.js';
import { MpcError } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import { type OperationName, type OrderOf, operationOf } from '../../party/operations/table.js';
import { type Detached, detachedSchema } from '../../service/lasting-schemas.js';
import { resultSchemaOf } from '../../service/operation-result.js';
import type { OperationResult } from '../../service/schemas.js';
import { ask, type ClientOptions } from './client.js';

/** The fields that may stand beside the order of any operation. */
export interface Asking {
  /** The daemon withdraws the request when one of these limits is over, in milliseconds. */
  readonly timeout?: number | undefined;
  readonly connectTimeout?: number | undefined;
  readonly note?: string | undefined;
  readonly idempotencyKey?: string | undefined;
}

/** Asks for an operation on keys, and waits for its result. */
export async function requestOperation<N extends OperationName>(
  options: ClientOptions,
  name: N,
  order: OrderOf<N>,
  asking: Asking = {},
): Promise<OperationResult<N>> {
  return await ask(options, { ...lineOf(name, order), ...asking }, resultSchemaOf(name));
}

/** Makes a lasting request for an operation on keys, and returns once the request is on the daemon's disk. */
export async function detachOperation<N extends OperationName>(
  options: ClientOptions,
  name: N,
  order: OrderOf<N>,
  asking: Asking = {},
): Promise<Detached> {
  return await ask(options, { ...lineOf(name, order), ...asking, detach: true }, detachedSchema);
}

function lineOf<N extends OperationName>(name: N, order: OrderOf<N>): object {
  const encoded = z.safeEncode(operationOf(name).order, order);
  if (!encoded.success) throw faultyOrder(encoded.error.issues[0]!);
  return { do: name, ...(encoded.data as object) };
}

const faultyOrder = ({ path, message }: z.core.$ZodIssue): MpcError =>
  new MpcError('USAGE', `the command is not valid: ${printable(`${path.join('.')} ${message}`.trim())}`, {
    hint:
      path.at(-1) === 'kind' ? `name one of ${Object.keys(KINDS).join(', ')}` : 'see docs/control-socket.md',
  });
