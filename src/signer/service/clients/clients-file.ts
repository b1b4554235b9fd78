/** Reads and writes the file in the state folder that stores the clients. */
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { bytesField, decode, decodeAs, encodeAs } from '../../../core/codec.js';
import { MpcError } from '../../../core/errors.js';
import { PERMISSIONS } from '../../api/client-schemas.js';
import { clientNameField, kindsField } from '../../party/request-fields.js';
import { checkFileVersion } from '../../storage/files/folder-version.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';
import { identitySchema } from './oidc.js';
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

const VERSION = 6;

const keyIds = z.array(bytesField(16));

const clientSchema = z.strictObject({
  name: clientNameField,
  /** Identifies the client during authentication. */
  accessKeyId: z.string().regex(/^[A-Z2-7]{20}$/),
  /** A client has either a secret or an identity. */
  secret: bytesField(SECRET_BYTES).nullable(),
  identity: identitySchema.nullable(),
  /** No secret is valid from `until` on, in milliseconds since 1970. A rotation starts `lifetime` anew. */
  expiry: z.strictObject({ until: z.int(), lifetime: z.int() }).nullable(),
  /** The keys that the operator has granted to the client. A client that may create keys needs none. */
  keys: keyIds.max(MAX_KEYS),
  /** The message types that the client may sign, provided that the key also allows them. */
  kinds: kindsField,
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
  /** The keys that the client has created. */
  made: keyIds.max(MAX_CREATED_KEYS),
  /**
   * The keys whose creation the client has started, but which are not complete. The client cannot use them.
   */
  begun: keyIds.max(MAX_CREATED_KEYS),
  /** Whether `kinds` also restricts the keys that the client has created (`made`). */
  limitsMade: z.boolean(),
  oldSecrets: oldSecretsField(bytesField(SECRET_BYTES)),
  webhook: webhookSchema.nullable(),
  /**
   * Patterns of derivation paths, such as `7/*`. With each of its keys, the client may use only the paths
   * that match. Null means no restriction.
   */
  path: z.array(z.string()).nullable(),
});
export type Client = z.output<typeof clientSchema>;

export const clientsSchema = z.strictObject({
  version: z.literal(VERSION),
  clients: z.array(clientSchema).max(MAX_CLIENTS),
});

/** Throws `FILE` if the file cannot be read. */
export function readClients(store: Keystore): readonly Client[] {
  using content = store.readOwn('clients');
  if (content === undefined) return [];
  try {
    return decodeAs(clientsSchema, content.bytes, CONTENT_MAX_BYTES, Infinity).clients;
  } catch (error) {
    checkFileVersion(store.folder, 'clients', decode(content.bytes, CONTENT_MAX_BYTES, Infinity), VERSION);
    throw error;
  }
}

/** Throws `USAGE`, and writes nothing, when the file would be too large to be read again. */
export function writeClients(store: Keystore, clients: readonly Client[]): void {
  using content = Secret.own(encodeAs(clientsSchema, { version: VERSION, clients: [...clients] }));
  if (content.bytes.length > CONTENT_MAX_BYTES)
    throw new MpcError('USAGE', 'the clients of this daemon have too many keys together', {
      hint: 'remove a client that is not used: ecdsa-mpc clients remove NAME',
    });
  store.writeOwn('clients', content);
}
