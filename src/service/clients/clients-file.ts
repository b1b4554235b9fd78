/** The file of clients in the state folder, in all of its formats. */
import { z } from 'zod';
import { oneOf } from '../../approvals/fields.js';
import { pathPattern } from '../../approvals/paths.js';
import { Secret } from '../../core/bytes.js';
import { bytesField, decodeAs, encodeAs } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { clientNameField, kindsField } from '../../party/operations/fields.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';
import { webhookFields, webhookSchema } from './webhook.js';

/** What a client may be allowed to do. Every client may list its keys. */
export const PERMISSIONS = [
  'sign',
  'keygen',
  'refresh',
  'backup',
  'status',
  'requests',
  'approve',
  'reject',
] as const;
export type Permission = (typeof PERMISSIONS)[number];

export const MAX_CLIENTS = 1_000;
/** Most keys that one client is given. */
export const MAX_KEYS = 1_000;
/** Most keys that one client has made, as far as they are stored here. */
export const MAX_MADE = 100_000;
/** As text, 40 characters. */
export const SECRET_BYTES = 30;

const keyIds = z.array(bytesField(16));

const clientOfFormat1 = z.strictObject({
  name: clientNameField,
  /** Names the client where it proves itself. */
  accessKeyId: z.string().regex(/^[A-Z2-7]{20}$/),
  secret: bytesField(SECRET_BYTES),
  /** The keys that it was given. */
  keys: keyIds.min(1).max(MAX_KEYS),
  /** What it may have signed, as far as its keys sign it. */
  kinds: kindsField,
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
});

const clientSchema = clientOfFormat1.extend({
  /** A client that makes keys may have been given none. */
  keys: keyIds.max(MAX_KEYS),
  /** The keys that it has made. */
  made: keyIds.max(MAX_MADE),
  /** Keys whose making it has begun, and not completed. It cannot use them. */
  begun: keyIds.max(MAX_MADE),
  /** Whether `kinds` also holds for the keys that it has made. */
  limitsMade: z.boolean(),
  webhook: webhookSchema.nullable().default(null),
  /** The derived keys to which it is restricted, in all its keys. */
  path: z.array(z.string()).nullable().default(null),
});
export type Client = z.output<typeof clientSchema>;

export const clientsSchema = z.strictObject({
  version: z.literal(2),
  clients: z.array(clientSchema).max(MAX_CLIENTS),
});

const anyFormat = z.discriminatedUnion('version', [
  clientsSchema,
  z.strictObject({ version: z.literal(1), clients: z.array(clientOfFormat1).max(MAX_CLIENTS) }),
]);

export function readClients(store: Keystore): readonly Client[] {
  using content = store.readOwn('clients');
  if (content === undefined) return [];
  const { clients } = decodeAs(anyFormat, content.bytes, CONTENT_MAX_BYTES, Infinity);
  // Format 1 does not tell whether the operator has chosen the kinds. So they hold for all keys.
  return clients.map((client) => ({
    made: [],
    begun: [],
    limitsMade: true,
    webhook: null,
    path: null,
    ...client,
  }));
}

/** Throws `USAGE`, and writes nothing, when the file would be too large to be read again. */
export function writeClients(store: Keystore, clients: readonly Client[]): void {
  using content = Secret.own(encodeAs(clientsSchema, { version: 2, clients: [...clients] }));
  if (content.bytes.length > CONTENT_MAX_BYTES)
    throw new MpcError('USAGE', 'the clients of this daemon have too many keys together', {
      hint: 'remove a client that is not used: ecdsa-mpc clients remove NAME',
    });
  store.writeOwn('clients', content);
}

/** The client name under which the ssh-agent asks. */
export const SSH_AGENT = 'ssh-agent';

/** The fields of a new client. */
export const newClient = z.strictObject({
  name: clientNameField.refine((name) => name !== SSH_AGENT, 'is the name of the ssh-agent'),
  /** Names of keys, or the first digits of their ids. */
  keys: z.array(z.string().max(80)),
  /** Default: all that these keys sign, and all that a key of its own making signs. */
  kinds: kindsField.optional(),
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
  /** Patterns of derived keys, such as `7/*`. Default: the keys themselves, and all that are derived from them. */
  path: oneOf(pathPattern).optional(),
  ...webhookFields,
});
