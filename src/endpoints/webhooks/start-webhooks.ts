/** Connects the clients' webhooks to the daemon's durable requests. */
import { asciiJson } from '../../core/untrusted.js';
import type { TransportLogger } from '../../network/log.js';
import { describeDurable } from '../../service/durable.js';
import type { PublicParts } from '../../service/parts.js';
import { Webhooks } from './webhooks.js';

/**
 * Posts the results of clients' durable requests to their webhooks until the daemon stops. Call this before
 * the requests are resumed, so that no result is missed.
 */
export function startWebhooks(
  { context, daemon: { durable }, clients }: PublicParts,
  logger: TransportLogger,
): Webhooks {
  const webhooks = new Webhooks({
    context,
    clients,
    find(id) {
      const request = durable.find(id);
      if (request?.end === undefined) return undefined;
      return {
        body: asciiJson(describeDurable(context.self, request, { isForClient: true })),
        at: request.end.at,
      };
    },
    warn: (client, reason) => logger.warn({ client, reason }, 'webhook'),
  });
  durable.onEnd(({ owner, id, until }) => {
    if (owner !== undefined) webhooks.enqueue(owner, id, until);
  });
  return webhooks;
}
