/**
 * The clients of a daemon: programs that ask it for signatures over the network, and what each of them may do. A client uses
 * the keys that it was given and those that it has made, and no others.
 *
 * They are stored in the state folder, sealed like shares. The daemon has to keep the secret by which a client proves itself:
 * signatures of clients of AWS are made with it.
 */

import { z } from 'zod';
import { isKindName } from '../../content/content.js';
import { equalBytes, fromHex, randomBytes } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { chooseKey } from '../../party/choose-key.js';
import type { KeyMaker } from '../../party/operations/operation.js';
import { printId } from '../../protocol/key-share.js';
import type { Keystore, ListedKey, PublicStore, StoredKey } from '../../storage/keystore/keystore.js';
import { isKeyName } from '../../storage/keystore/terms.js';
import {
  type Client,
  MAX_CLIENTS,
  MAX_KEYS,
  MAX_MADE,
  type newClient,
  readClients,
  SECRET_BYTES,
  writeClients,
} from './clients-file.js';
import { newWebhook } from './webhook.js';

export { type Client, clientsSchema, PERMISSIONS, type Permission, SSH_AGENT } from './clients-file.js';

/** The secret as its client has it: 40 letters, digits, `-` and `_`. */
export const secretText = ({ secret }: Client): string => Buffer.from(secret).toString('base64url');

/** The kinds of a client without keys: those of a key whose maker names none. */
const DEFAULT_KINDS = ['bytes'] as const;

export class Clients implements Disposable {
  /** Called when a client has been removed: its lasting requests must end. */
  onRemoved: (accessKeyId: string) => void = () => {};
  readonly #store: Keystore;
  #clients: readonly Client[];
  /** By access key id: aborted when the client is removed. */
  readonly #removals = new Map<string, AbortController>();

  constructor(store: Keystore) {
    this.#store = store;
    this.#clients = readClients(store);
  }

  /** All clients, without their secrets. */
  describe() {
    return this.#clients.map(({ name, accessKeyId, keys, made, kinds, limitsMade, may, path, webhook }) => ({
      name,
      accessKeyId,
      keys: [...keys, ...made].map((keyId) => this.#store.list([keyId])[0]?.terms.name ?? printId(keyId)),
      kinds,
      allKindsOfMade: !limitsMade && may.includes('keygen') ? (true as const) : undefined,
      may,
      path: path ?? undefined,
      webhook: webhook?.url,
    }));
  }

  get all(): readonly Client[] {
    return this.#clients;
  }

  has(name: string): boolean {
    return this.#clients.some((client) => client.name === name);
  }

  withId(accessKeyId: string): Client | undefined {
    return this.#clients.find((client) => client.accessKeyId === accessKeyId);
  }

  /** The client whose secret is `text`. The time tells nothing of any secret. */
  withSecret(text: string): Client | undefined {
    const secret = Buffer.from(text, 'base64url');
    if (secret.toString('base64url') !== text) return undefined;
    return this.#clients.filter((client) => equalBytes(client.secret, secret))[0];
  }

  /** Aborted as soon as `client` is removed: its requests end with it. */
  removalOf(client: Client): AbortSignal {
    if (!this.#clients.includes(client)) return AbortSignal.abort(removed(client));
    const removal = this.#removals.get(client.accessKeyId) ?? new AbortController();
    this.#removals.set(client.accessKeyId, removal);
    return removal.signal;
  }

  /** Throws `USAGE` for a name that is taken, for a key that is not here, for a faulty webhook, and for one client or key too many. */
  add({ name, keys, kinds, may, path, webhook, webhookCa }: z.output<typeof newClient>): Client {
    if (this.has(name))
      throw new MpcError('USAGE', `there is a client ${name} already`, {
        hint: `take another name, or remove that client first: ecdsa-mpc clients remove ${name}`,
      });
    if (this.#clients.length >= MAX_CLIENTS)
      throw new MpcError('USAGE', `a daemon has at most ${MAX_CLIENTS} clients`, {
        hint: 'remove a client that is not used: ecdsa-mpc clients remove NAME',
      });
    if (keys.length === 0 && !may.includes('keygen'))
      throw new MpcError('USAGE', `the client ${name} would have no keys`, {
        hint: 'name its keys with --keys, or let it create keys with --may keygen,sign',
      });
    if (keys.length > MAX_KEYS)
      throw new MpcError('USAGE', `a client is given at most ${MAX_KEYS} keys, not ${keys.length}`, {
        hint: 'divide the keys among several clients',
      });
    const chosen = keys.map((key) => chooseKey(this.#store, key));
    const signed = new Set(chosen.flatMap(({ terms }) => terms.kinds.filter(isKindName)));
    const client: Client = {
      name,
      accessKeyId: newAccessKeyId(),
      secret: randomBytes(SECRET_BYTES),
      keys: chosen.map(({ keyId }) => keyId),
      kinds: [...(kinds ?? (keys.length === 0 ? DEFAULT_KINDS : signed))],
      may: [...may],
      path: path ?? null,
      made: [],
      begun: [],
      limitsMade: kinds !== undefined,
      webhook: newWebhook(webhook, webhookCa),
    };
    try {
      this.#write([...this.#clients, client]);
    } catch (error) {
      client.webhook?.secret.dispose();
      throw error;
    }
    return client;
  }

  /** Throws `USAGE` when there is no client of that name. */
  remove(name: string): void {
    const client = this.#clients.find((each) => each.name === name);
    if (client === undefined)
      throw new MpcError('USAGE', `there is no client ${name}`, {
        hint: `${didYouMean(
          name,
          this.#clients.map((each) => each.name),
        )}see \`ecdsa-mpc clients list\``,
      });
    this.#write(this.#clients.filter((each) => each !== client));
    this.#removals.get(client.accessKeyId)?.abort(removed(client));
    this.#removals.delete(client.accessKeyId);
    client.webhook?.secret.dispose();
    this.onRemoved(client.accessKeyId);
  }

  /**
   * Gives `client` the key that its request makes. A `keygen` may also complete a key whose making was cut off. The client
   * gets a key only if it has both begun and completed that key. Throws `USAGE` when the client has made too many.
   */
  makerFor(client: Client): KeyMaker {
    this.#makeRoom(client);
    return {
      begins: (keyId) => {
        this.#makeRoom(client);
        this.#change(client, { made: client.made, begun: [...client.begun, keyId] });
      },
      completed: (keyId) => {
        if (!has(client.begun, keyId)) return;
        const begun = client.begun.filter((each) => !equalBytes(each, keyId));
        this.#change(client, { made: [...client.made, keyId], begun });
      },
    };
  }

  /** Keys that were erased give way to a new one. */
  #makeRoom(client: Client): void {
    const isFull = (): boolean => client.made.length + client.begun.length >= MAX_MADE;
    // A damaged key is not listed, and may be mended.
    if (isFull() && this.#store.faults.length === 0) {
      const stored = (ids: readonly Uint8Array[]) => this.#store.list(ids).map(({ keyId }) => keyId);
      this.#change(client, { made: stored(client.made), begun: stored(client.begun) });
    }
    if (isFull())
      throw new MpcError('USAGE', `a client can create at most ${MAX_MADE} keys`, {
        hint: 'delete keys that are not used, or add another client',
      });
  }

  /** Changes `client` in place, since its open sessions hold it. Of a removed client nothing is stored. */
  #change(client: Client, keys: Pick<Client, 'made' | 'begun'>): void {
    writeClients(
      this.#store,
      this.#clients.map((each) => (each === client ? { ...client, ...keys } : each)),
    );
    Object.assign(client, keys);
  }

  #write(clients: readonly Client[]): void {
    writeClients(this.#store, clients);
    this.#clients = clients;
  }

  /** Wipes the secrets of the webhooks. */
  [Symbol.dispose](): void {
    for (const { webhook } of this.#clients) webhook?.secret.dispose();
  }
}

const removed = ({ name }: Client): MpcError => new MpcError('FORBIDDEN', `the client ${name} was removed`);

/** 80 random bits in base32, behind four letters by which a lost one is recognised. */
const newAccessKeyId = (): string =>
  `MPCK${Array.from(randomBytes(16), (byte) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'[byte & 31]).join('')}`;

const has = (ids: readonly Uint8Array[], keyId: Uint8Array): boolean =>
  ids.some((each) => equalBytes(each, keyId));

/** The ids of the keys that `client` was given or has made. */
export const keyIdsOf = ({ keys, made }: Client): readonly Uint8Array[] => keys.concat(made);

export const hasMade = ({ made }: Client, keyId: Uint8Array): boolean => has(made, keyId);

/** What is listed of the keys of `client` that are stored here. */
export const keysOf = (client: Client, store: PublicStore): readonly ListedKey[] =>
  store.list(keyIdsOf(client));

/** The key of `client` with that name or whole id. Throws `FILE` when the key of that id is the client's, and damaged. */
export function keyNamed(client: Client, store: PublicStore, wanted: string): StoredKey | undefined {
  const keyId = isKeyName(wanted) ? idOfName(store, wanted) : fromHex(wanted);
  return keyId && (has(client.keys, keyId) || hasMade(client, keyId)) ? store.key(keyId) : undefined;
}

/** A damaged key has no name: its error would tell a client of a key that it may not have. */
function idOfName(store: PublicStore, name: string): Uint8Array | undefined {
  try {
    return store.find(name)[0]?.keyId;
  } catch (error) {
    if (error instanceof MpcError && error.code === 'FILE') return undefined;
    throw error;
  }
}

/** The kinds of content that `client` may have signed with `key`. */
export const kindsOf = (client: Client, { keyId, terms }: StoredKey): readonly string[] =>
  terms.kinds.filter((kind) => isKindName(kind) && allowsKind(client, keyId, kind));

/** Whether the rights of `client` cover `kind` with one of its keys. */
export const allowsKind = (client: Client, keyId: Uint8Array, kind: string): boolean =>
  client.kinds.some((own) => own === kind) || (!client.limitsMade && hasMade(client, keyId));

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
  hint = "client permissions are set with `ecdsa-mpc clients add`, on the daemon's machine",
): MpcError => new MpcError('FORBIDDEN', `the client ${name} may not ${what}`, { hint });
