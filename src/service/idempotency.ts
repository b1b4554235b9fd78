/** Tells whether an order with an idempotency key repeats an earlier one. */

import { createHash } from 'node:crypto';
import { z } from 'zod';
import { plainMessage } from '../content/content.js';
import { MpcError } from '../core/errors.js';
import { afterStorageFailure } from '../daemon/requests/request-errors.js';
import { chooseKey } from '../party/choose-key.js';
import { defaultKind, itemOrder } from '../party/operations/sign.js';
import { type OperationName, operationOf } from '../party/operations/table.js';
import { printId } from '../protocol/key-share.js';
import type { PublicStore } from '../storage/keystore/keystore.js';
import type { Order } from './clients/clients.js';
import type { Asker, PublicParts } from './parts.js';

/** The request that has the idempotency key already, or else the hashes by which repetitions will know the new request. */
export type Recognised = { readonly id: string } | { readonly orders: readonly string[] };

/**
 * `content` is the order without the fields that say how to wait for it. Two orders are the same if they are so as they were sent,
 * whatever has become of their key since, or if they name the same key, kinds and messages in other words. Throws `DISAGREEMENT` when the
 * idempotency key belongs to another order, and what makes the order faulty.
 */
export function recognise(
  { context, daemon }: PublicParts,
  name: OperationName,
  idempotencyKey: string,
  content: Order,
  { owner, authorise }: Asker,
): Recognised {
  const first = daemon.lasting.repeated(owner, { idempotencyKey });
  const asSent = hashOf(name, content);
  if (first?.facts.orders.includes(asSent)) return { id: first.id };
  if (first?.facts.orders.length === 0)
    throw afterStorageFailure(new MpcError('FILE', 'its stored content was damaged'), first.id);
  const inFull = hashOf(name, spelledOut(name, authorise(content), context.store));
  if (first === undefined) return { orders: [asSent, inFull] };
  if (first.facts.orders.includes(inFull)) return { id: first.id };
  throw new MpcError(
    'DISAGREEMENT',
    `the idempotency key belongs to the request ${first.id}, which has other content`,
    {
      hint: 'repeat the original call unchanged, or use a new idempotency key for a new request',
    },
  );
}

/** The order with the whole id of its key, and with the kind and the plain bytes of each message. */
function spelledOut(name: OperationName, order: Order, store: PublicStore): Order {
  const schema = operationOf(name).order;
  if (!(schema instanceof z.ZodObject && 'key' in schema.shape)) return order;
  const { keyId, terms } = chooseKey(store, order.key);
  const items = order.items?.map((item) => {
    // A faulty item is refused later.
    const { data } = itemOrder.safeParse(item);
    if (data === undefined) return item;
    const kind = data.kind ?? defaultKind(terms.kinds);
    return { ...item, kind, message: Buffer.from(plainMessage(kind, data.message)).toString('base64') };
  });
  return { ...order, key: printId(keyId), items };
}

/** No order of an operation is nested so deeply. */
const MAX_DEPTH = 64;

/** The order of the fields makes no difference. */
const hashOf = (name: OperationName, order: Order): string =>
  createHash('sha256')
    .update(JSON.stringify([name, sorted(order, 0)]))
    .digest('hex');

/** `value` with the fields of all its objects in alphabetical order. */
export function sorted(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (depth > MAX_DEPTH)
    throw new MpcError('USAGE', 'the call is nested too deeply', { hint: 'see docs/develop/rest-api.md' });
  if (Array.isArray(value)) return value.map((each) => sorted(each, depth + 1));
  const fields = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(fields.map(([field, each]) => [field, sorted(each, depth + 1)]));
}
