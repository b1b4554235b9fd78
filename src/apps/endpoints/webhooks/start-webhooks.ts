/** Connects the clients' webhooks to the daemon's durable requests and payments. */
import { createHash } from 'node:crypto';
import { asciiJson } from '../../../core/untrusted.js';
import type { PublicContext } from '../../../signer/daemon/context.js';
import type { CurrentProxy } from '../../../signer/network/http-proxy.js';
import type { TransportLogger } from '../../../signer/network/log.js';
import type { Payment } from '../../../signer/public-types/payment.js';
import { describeDurable } from '../../../signer/service/durable.js';
import type { PublicParts } from '../../../signer/service/parts.js';
import { Webhooks } from './webhooks.js';

/**
 * Posts the results of clients' durable requests to the clients' webhooks, until the daemon stops. At
 * startup, call this before the daemon resumes its stored requests. Otherwise a request could end first, and
 * its result would never be posted.
 */
export function startWebhooks(
  { context, daemon: { durable }, clients }: PublicParts,
  logger: TransportLogger,
  proxy?: CurrentProxy,
): Webhooks {
  const webhooks = new Webhooks({
    context,
    clients,
    proxy,
    find(id) {
      const request = durable.find(id);
      if (request?.end === undefined) return undefined;
      return asciiJson(describeDurable(context.self, request, { isForClient: true }));
    },
    warn: (client, reason) => logger.warn({ client, reason }, 'webhook'),
  });
  durable.onEnd(({ owner, id, until }) => {
    if (owner === undefined || !clients.withId(owner)?.webhook) return;
    // The request of a payment gets no message, because its end would be mistaken for that of the payment.
    if (!durable.find(id)?.facts.isPayment) webhooks.enqueue(owner, id, until);
  });
  return webhooks;
}

/**
 * Returns the id of the message about an attempt's end. A repeated report of that end has the same id, unless
 * the chain `returns` to it from another end. Receivers would otherwise drop it, and keep the wrong hash.
 */
export const endIdOf = ({ from, id, batch, state, hash }: Payment, returns = 0): string =>
  `payment-${createHash('sha256')
    .update(JSON.stringify([from, id, batch, state, hash].concat(returns > 0 ? String(returns) : [])))
    .digest('hex')}`;

/** Posts the end of a payment to the webhook of the client `owner`. */
export function postPaymentEnd(
  webhooks: Webhooks,
  { self, clock, settings }: Pick<PublicContext, 'self' | 'clock' | 'settings'>,
  payment: Payment,
  owner: string,
  returns = 0,
): void {
  const body = asciiJson({ event: 'payment', party: self, payment });
  webhooks.enqueue(
    owner,
    endIdOf(payment, returns),
    clock.now().getTime() + settings.keepResultsMillis,
    body,
  );
}
