/**
 * The clients of a daemon: programs that ask it for signatures over the network, and what each of them may do. A client uses
 * the keys that it was given, and no others.
 *
 * They are stored in the state folder, sealed like shares. The daemon has to keep the secret by which a client proves itself:
 * signatures of clients of AWS are made with it.
 */
import { z } from 'zod';
import { isKindName } from '../../content/content.js';
import { equalBytes, fromHex, randomBytes, Secret } from '../../core/bytes.js';
import { bytesField, decodeAs, encodeAs } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { chooseKey } from '../../party/choose-key.js';
import { clientNameField, kindsField } from '../../party/operations/fields.js';
import { printId } from '../../protocol/key-share.js';
import type { Keystore, ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { isKeyName } from '../../storage/keystore/terms.js';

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

const MAX_CLIENTS = 1_000;
const MAX_KEYS = 1_000;
const MAX_BYTES = 16 * 1024 * 1024;
/** As text, 40 characters. */
const SECRET_BYTES = 30;

const clientSchema = z.strictObject({
  name: clientNameField,
  /** Names the client where it proves itself. */
  accessKeyId: z.string().regex(/^[A-Z2-7]{20}$/),
  secret: bytesField(SECRET_BYTES),
  keys: z.array(bytesField(16)).min(1).max(MAX_KEYS),
  /** What it may have signed, as far as its keys sign it. */
  kinds: kindsField,
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
});
/** The file in the state folder. */
export const clientsSchema = z.strictObject({
  version: z.literal(1),
  clients: z.array(clientSchema).max(MAX_CLIENTS),
});

export type Client = z.output<typeof clientSchema>;

/** The secret as its client has it: 40 letters, digits, `-` and `_`. */
export const secretText = ({ secret }: Client): string => Buffer.from(secret).toString('base64url');

/** As which client the ssh-agent asks. */
export const SSH_AGENT = 'ssh-agent';

/** What is told of a new client. */
export const newClient = z.strictObject({
  name: clientNameField.refine((name) => name !== SSH_AGENT, 'is the name of the ssh-agent'),
  /** Names of keys, or the first digits of their ids. */
  keys: z.array(z.string().max(80)).min(1).max(MAX_KEYS),
  /** Default: all that these keys sign. */
  kinds: kindsField.optional(),
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
});

export class Clients {
  readonly #store: Keystore;
  #clients: readonly Client[];
  /** By access key id: aborted when the client is removed. */
  readonly #removals = new Map<string, AbortController>();

  constructor(store: Keystore) {
    this.#store = store;
    using content = store.readClients();
    this.#clients =
      content === undefined ? [] : decodeAs(clientsSchema, content.bytes, MAX_BYTES, Infinity).clients;
  }

  /** All clients, without their secrets. */
  describe() {
    return this.#clients.map(({ name, accessKeyId, keys, kinds, may }) => ({
      name,
      accessKeyId,
      keys: keys.map((keyId) => this.#store.list([keyId])[0]?.terms.name ?? printId(keyId)),
      kinds,
      may,
    }));
  }

  withId(accessKeyId: string): Client | undefined {
    return this.#clients.find((client) => client.accessKeyId === accessKeyId);
  }

  /** Aborted as soon as `client` is removed: its requests end with it. */
  removalOf(client: Client): AbortSignal {
    if (!this.#clients.includes(client)) return AbortSignal.abort(removed(client));
    const removal = this.#removals.get(client.accessKeyId) ?? new AbortController();
    this.#removals.set(client.accessKeyId, removal);
    return removal.signal;
  }

  /** Throws `USAGE` for a name that is taken, for a key that is not here, and for one client too many. */
  add({ name, keys, kinds, may }: z.output<typeof newClient>): Client {
    if (this.#clients.some((client) => client.name === name))
      throw new MpcError('USAGE', `there is a client ${name} already`, {
        hint: `take another name, or remove it first: ecdsa-mpc clients remove ${name}`,
      });
    if (this.#clients.length >= MAX_CLIENTS)
      throw new MpcError('USAGE', `a daemon has at most ${MAX_CLIENTS} clients`, {
        hint: 'remove one that is not used: ecdsa-mpc clients remove NAME',
      });
    const chosen = keys.map((key) => chooseKey(this.#store, key));
    const signed = new Set(chosen.flatMap(({ terms }) => terms.kinds.filter(isKindName)));
    const client: Client = {
      name,
      accessKeyId: newAccessKeyId(),
      secret: randomBytes(SECRET_BYTES),
      keys: chosen.map(({ keyId }) => keyId),
      kinds: [...(kinds ?? signed)],
      may: [...may],
    };
    this.#write([...this.#clients, client]);
    return client;
  }

  /** Throws `USAGE` when there is no client of that name. */
  remove(name: string): void {
    const client = this.#clients.find((each) => each.name === name);
    if (client === undefined)
      throw new MpcError('USAGE', `there is no client ${name}`, { hint: 'see `ecdsa-mpc clients list`' });
    this.#write(this.#clients.filter((each) => each !== client));
    this.#removals.get(client.accessKeyId)?.abort(removed(client));
    this.#removals.delete(client.accessKeyId);
  }

  #write(clients: readonly Client[]): void {
    using content = Secret.own(encodeAs(clientsSchema, { version: 1, clients: [...clients] }));
    this.#store.writeClients(content);
    this.#clients = clients;
  }
}

const removed = ({ name }: Client): MpcError => new MpcError('FORBIDDEN', `the client ${name} was removed`);

/** 80 random bits in base32, behind four letters by which a lost one is recognised. */
const newAccessKeyId = (): string =>
  `MPCK${Array.from(randomBytes(16), (byte) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'[byte & 31]).join('')}`;

/** What is listed of the keys of `client` that are stored here. */
export const keysOf = ({ keys }: Client, store: Keystore): readonly ListedKey[] => store.list(keys);

/** The key of `client` with that name or whole id. Throws `FILE` when the key of that id is the client's, and damaged. */
export function keyNamed({ keys }: Client, store: Keystore, wanted: string): StoredKey | undefined {
  const keyId = isKeyName(wanted) ? idOfName(store, wanted) : fromHex(wanted);
  return keyId && keys.some((own) => equalBytes(own, keyId)) ? store.key(keyId) : undefined;
}

/** A damaged key has no name: its error would tell a client of a key that it may not have. */
function idOfName(store: Keystore, name: string): Uint8Array | undefined {
  try {
    return store.find(name)[0]?.keyId;
  } catch (error) {
    if (error instanceof MpcError && error.code === 'FILE') return undefined;
    throw error;
  }
}

/** The kinds of content that `client` may have signed with `key`. */
export const kindsOf = ({ kinds }: Client, { terms }: StoredKey): readonly string[] =>
  terms.kinds.filter((kind) => isKindName(kind) && kinds.includes(kind));

/** The part of an order on which it depends whether a client may give it. */
export const orderSchema = z.looseObject({
  key: z.string().max(80).optional(),
  items: z.array(z.looseObject({ kind: z.string().optional() })).optional(),
});
export type Order = z.output<typeof orderSchema>;

/** The error for what `client` was not given the right to do. */
export const forbidden = (
  { name }: Client,
  what: string,
  hint = 'its rights are given by `ecdsa-mpc clients add`, where the daemon runs',
): MpcError => new MpcError('FORBIDDEN', `the client ${name} may not ${what}`, { hint });
