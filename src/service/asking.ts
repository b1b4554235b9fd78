/** The fields that all orders of operations share, and what a lasting request keeps of its asker. */
import type { z } from 'zod';
import { compiled } from '../core/codec.js';
import type { Daemon } from '../daemon/daemon.js';
import type { Keeping } from '../daemon/requests/lasting/lasting-requests.js';
import type { OwnRequest } from '../daemon/requests/own-request.js';
import { type Order, orderSchema } from './clients/clients.js';
import { askingSchema } from './lasting-schemas.js';
import { parse } from './parse.js';
import type { Asker, OpenOrder } from './parts.js';

type Asking = z.output<typeof askingSchema>;

/** Takes the shared fields out of an order. `fields` are those of its operation. Throws `USAGE` for a faulty order. */
export function splitOrder(sent: object): { readonly asking: Asking; readonly fields: Order } {
  const { timeout, connectTimeout, note, idempotencyKey, detach, ...fields } = parse(
    compiled(orderSchema),
    sent,
  );
  const asking = parse(compiled(askingSchema), { timeout, connectTimeout, note, idempotencyKey, detach });
  return { asking, fields };
}

/** `order` is the order of the operation, as its schema has read it. */
export const keepingOf = (
  { owner, repetition, lasting }: Asker,
  { timeout }: Asking,
  order: object,
): Keeping => ({
  owner,
  repetition,
  orders: lasting?.orders,
  timeout,
  backup: (order as Pick<Keeping, 'backup'>).backup,
});

export const openOrder = ({ lasting }: Daemon, own: OwnRequest, keeping: Keeping): OpenOrder => ({
  progress: own,
  keep: () => lasting.keep(own, keeping),
});
