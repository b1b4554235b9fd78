/**
 * Reads and writes the file in the state folder that stores the clients. All released formats of the file can
 * be read.
 */
import { z } from 'zod';
import { PERMISSIONS } from '../../api/client-schemas.js';
import { Secret } from '../../core/bytes.js';
import { bytesField, decodeAs, encodeAs } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { clientNameField, kindsField } from '../../party/request-fields.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';
import { oldSecretsField } from './rotation.js';
import { webhookSchema } from './webhook.js';

export const MAX_CLIENTS = 1_000;
/** The maximum number of keys that can be granted to one client. */
export const MAX_KEYS = 1_000;
/**
 * The maximum number of keys that one client can create. Only keys that are still stored at this party count.
 */
export const MAX_CREATED_KEYS = 100_000;
/** The length of a client's secret. In base64url it has 40 characters. */
export const SECRET_BYTES = 30;

const keyIds = z.array(bytesField(16));

const clientOfFormat1 = z.strictObject({
  name: clientNameField,
  /** Identifies the client during authentication. */
  accessKeyId: z.string().regex(/^[A-Z2-7]{20}$/),
  secret: bytesField(SECRET_BYTES),
  /** The keys that the operator has granted to the client. */
  keys: keyIds.min(1).max(MAX_KEYS),
  /** The message types that the client may sign, provided that the key also allows them. */
  kinds: kindsField,
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
});

const clientSchema = clientOfFormat1.extend({
  /**
   * The keys that the operator has granted to the client. The list can be empty if the client may create
   * keys.
   */
  keys: keyIds.max(MAX_KEYS),
  /** The keys that the client has created. */
  made: keyIds.max(MAX_CREATED_KEYS),
  /**
   * The keys whose creation the client has started, but which are not complete. The client cannot use them.
   */
  begun: keyIds.max(MAX_CREATED_KEYS),
  /** Whether `kinds` also restricts the keys that the client has created (`made`). */
  limitsMade: z.boolean(),
  oldSecrets: oldSecretsField(bytesField(SECRET_BYTES)).default([]),
  webhook: webhookSchema.nullable().default(null),
  /**
   * Patterns of derivation paths, such as `7/*`. With each of its keys, the client may use only the paths
   * that match. Null means no restriction.
   */
  path: z.array(z.string()).nullable().default(null),
});
export type Client = z.output<typeof clientSchema>;

export const clientsSchema = z.strictObject({
  version: z.literal(4),
  clients: z.array(clientSchema).max(MAX_CLIENTS),
});

const anyFormat = z.discriminatedUnion('version', [
  // Version 2 has no `oldSecrets`, which get their default. Version 4 adds the permission `read`.
  clientsSchema.extend({ version: z.literal([2, 3, 4]) }),
  z.strictObject({ version: z.literal(1), clients: z.array(clientOfFormat1).max(MAX_CLIENTS) }),
]);

export function readClients(store: Keystore): readonly Client[] {
  using content = store.readOwn('clients');
  if (content === undefined) return [];
  const { clients } = decodeAs(anyFormat, content.bytes, CONTENT_MAX_BYTES, Infinity);
  // Fill in the fields that version 1 of the file lacks. `limitsMade` gets the stricter value, because
  // version 1 does not record whether the operator wanted that restriction.
  return clients.map((client) => ({
    made: [],
    begun: [],
    limitsMade: true,
    oldSecrets: [],
    webhook: null,
    path: null,
    ...client,
  }));
}

/** Throws `USAGE`, and writes nothing, when the file would be too large to be read again. */
export function writeClients(store: Keystore, clients: readonly Client[]): void {
  using content = Secret.own(encodeAs(clientsSchema, { version: 4, clients: [...clients] }));
  if (content.bytes.length > CONTENT_MAX_BYTES)
    throw new MpcError('USAGE', 'the clients of this daemon have too many keys together', {
      hint: 'remove a client that is not used: ecdsa-mpc clients remove NAME',
    });
  store.writeOwn('clients', content);
}
