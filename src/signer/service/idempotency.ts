/** Detects whether a call with an idempotency key repeats an earlier call. */

import { createHash } from 'node:crypto';
import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { printId } from '../../mpc/protocol/key-share.js';
import { plainMessage } from '../../policy/content/content.js';
import { afterStorageFailure } from '../daemon/requests/request-errors.js';
import { chooseKey } from '../party/choose-key.js';
import { defaultKind, itemParams } from '../party/operations/sign.js';
import { type OperationName, operationOf } from '../party/operations/table.js';
import type { PublicStore } from '../storage/keystore/keystore.js';
import type { CallParams } from './clients/clients.js';
import type { PublicParts, Requester } from './parts.js';

/**
 * The result of {@link recognise}:
 *
 * - `id`: the call repeats an earlier call, which created the request with this id.
 * - `orders`: the call is new, and these are its hashes. They are stored with the new request, so that a
 *   repetition can be recognised.
 */
export type IdempotencyLookup = { readonly id: string } | { readonly orders: readonly string[] };

/**
 * Checks whether an API call repeats the earlier call with the same idempotency key. `content` holds the
 * call's fields, except those that do not affect the request's content, such as time limits. Two calls are
 * the same in either of these cases:
 *
 * - Their fields are equal, exactly as sent (`asSent`). This comparison works even if the signing key has
 *   been changed or erased since the first call.
 * - They mean the same (`inFull`). For example, one gives the signing key by name, and the other by id.
 *
 * Throws `DISAGREEMENT` if the idempotency key was used for a different call. Also throws if the call is
 * invalid.
 */
export function recognise(
  { context, daemon }: PublicParts,
  name: OperationName,
  idempotencyKey: string,
  content: CallParams,
  { owner, authorise }: Requester,
): IdempotencyLookup {
  const first = daemon.durable.repeated(owner, { idempotencyKey });
  const asSent = hashOf(name, content);
  if (first?.facts.orders.includes(asSent)) return { id: first.id };
  if (first?.facts.orders.length === 0)
    throw afterStorageFailure(new MpcError('FILE', 'its stored content was damaged'), first.id);
  const inFull = hashOf(name, canonicalCall(name, authorise(content), context.store));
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

/**
 * Returns the call in canonical form. The signing key is given by its full id. Each message has an explicit
 * type, and is converted from its input format (such as hex) to the base64 of its bytes.
 */
function canonicalCall(name: OperationName, params: CallParams, store: PublicStore): CallParams {
  const schema = operationOf(name).params;
  if (!(schema instanceof z.ZodObject && 'key' in schema.shape)) return params;
  const { keyId, terms: attributes } = chooseKey(store, params.key);
  const items = params.items?.map((item) => {
    // Leave an invalid item as it is. A later step rejects it.
    const { data } = itemParams.safeParse(item);
    if (data === undefined) return item;
    const kind = data.kind ?? defaultKind(attributes.kinds);
    return { ...item, kind, message: Buffer.from(plainMessage(kind, data.message)).toString('base64') };
  });
  return { ...params, key: printId(keyId), items };
}

/** The maximum nesting depth of the objects and arrays in a call. No valid call comes close to it. */
const MAX_DEPTH = 64;

/** Hashes a call. The hash does not depend on the order of the fields. */
const hashOf = (name: OperationName, params: CallParams): string =>
  createHash('sha256')
    .update(JSON.stringify([name, sorted(params, 0)]))
    .digest('hex');

/** Returns a copy of `value` in which the fields of every object are in alphabetical order. */
export function sorted(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (depth > MAX_DEPTH)
    throw new MpcError('USAGE', 'the call is nested too deeply', { hint: 'see docs/develop/rest-api.md' });
  if (Array.isArray(value)) return value.map((each) => sorted(each, depth + 1));
  const fields = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(fields.map(([field, each]) => [field, sorted(each, depth + 1)]));
}
