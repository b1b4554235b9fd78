/** Adds a client for the operator, and records that. */
import { printId } from '../../../mpc/protocol/key-share.js';
import type { NewClient } from '../../api/client-schemas.js';
import type { CommandResult } from '../../api/schemas.js';
import type { ServiceParts } from '../parts.js';
import { type Client, expiryOf } from './clients.js';
import { describeIdentity } from './oidc.js';
import { webhookSecretText } from './webhook.js';

export function addClient(
  { context: { self, record, clock }, clients }: ServiceParts,
  params: NewClient,
): { readonly client: Client; readonly result: CommandResult<'add-oidc-client'> } {
  const client = clients.add(params, clock.now());
  const { name, identity, webhook, keys, kinds, may, path } = client;
  record({
    event: 'client-added',
    client: name,
    keys: keys.map(printId),
    kinds,
    may,
    path: path ?? undefined,
    expires: expiryOf(client),
    ...(identity && describeIdentity(identity)),
  });
  const webhookSecret = webhook ? webhookSecretText(webhook) : undefined;
  return { client, result: { event: 'client-added', party: self, name, webhookSecret } };
}
