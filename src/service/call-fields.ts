/**
 * Handles the fields that every call of an operation may have (time limits, note, idempotency key, `detach`),
 * and collects the options that are stored with a durable request.
 */
import type { z } from 'zod';
import { compiled } from '../core/codec.js';
import type { Daemon } from '../daemon/daemon.js';
import type { DurableOptions } from '../daemon/requests/durable/durable-requests.js';
import type { OwnRequest } from '../daemon/requests/own-request.js';
import { type CallParams, paramsSchema } from './clients/clients.js';
import { commonCallFieldsSchema } from './durable-schemas.js';
import { parse } from './parse.js';
import type { OpenCall, Requester } from './parts.js';

type CommonCallFields = z.output<typeof commonCallFieldsSchema>;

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

/**
 * Returns the options that are stored with a durable request. `params` is the call after the operation's
 * schema has parsed it.
 */
export const durableOptionsOf = (
  { owner, repetition, durable }: Requester,
  { timeout }: CommonCallFields,
  params: object,
): DurableOptions => ({
  owner,
  repetition,
  orders: durable?.orders,
  timeout,
  backup: (params as Pick<DurableOptions, 'backup'>).backup,
});

export const openCall = ({ durable }: Daemon, own: OwnRequest, durableOptions: DurableOptions): OpenCall => ({
  progress: own,
  makeDurable: () => durable.makeDurable(own, durableOptions),
});
