/**
 * A client is an application that calls a daemon over the network. It can use only the keys that the operator
 * has granted to it and the keys that it has created.
 *
 * This folder stores the clients, enforces their permissions, and runs their calls.
 *
 * Clients are stored in the state folder, encrypted like shares. The daemon stores each client's secret, and
 * not just a hash of it. In the AWS KMS API, a client authenticates each call with an HMAC, and the daemon
 * needs the secret to verify that HMAC.
 */

import { z } from 'zod';
import { equalBytes, fromHex, randomBytes } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { didYouMean } from '../../../core/similar.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isMessageTypeName } from '../../../policy/content/content.js';
import { isKeyName } from '../../../policy/key-attributes.js';
import type { NewClient } from '../../api/client-schemas.js';
import { chooseKey } from '../../party/choose-key.js';
import type { NewKeyListener } from '../../party/operation.js';
import type { Keystore, ListedKey, PublicStore, StoredKey } from '../../storage/keystore/keystore.js';
import {
  type Client,
  MAX_CLIENTS,
  MAX_CREATED_KEYS,
  MAX_KEYS,
  readClients,
  SECRET_BYTES,
  writeClients,
} from './clients-file.js';
import { checkedKeySet, describeIdentity, newIdentity } from './oidc.js';
import { afterRotation, oldSecretsEnd, validSecrets } from './rotation.js';
import { newWebhook, newWebhookSecret, secretsOf, type Webhook } from './webhook.js';

export { type Client, clientsSchema } from './clients-file.js';

/** Returns the secret in the form that the client uses: 40 characters of base64url. */
export const secretText = (secret: Uint8Array): string => Buffer.from(secret).toString('base64url');

/** Returns the secrets by which the client is recognised at `now`. They may have expired. */
export const accessSecrets = ({ secret, oldSecrets }: Client, now: Date): Uint8Array[] =>
  secret === null ? [] : validSecrets({ secret, oldSecrets }, now);

export const expiryOf = ({ expiry }: Pick<Client, 'expiry'>): string | undefined =>
  expiry === null ? undefined : new Date(expiry.until).toISOString();

const expiryAfter = (now: Date, lifetime: number | null | undefined): Client['expiry'] =>
  lifetime ? { until: now.getTime() + lifetime, lifetime } : null;

/**
 * The default message types of a client that is granted no keys. Such a client creates its own keys, so it
 * gets the default types of a new key.
 */
const DEFAULT_KINDS = ['bytes'] as const;

/** The clients of this daemon. Every change is written to the state folder before it takes effect. */
export class Clients implements Disposable {
  /** Called after a client has been removed, so that its durable requests can be ended. */
  onRemoved: (accessKeyId: string) => void = () => {};
  readonly #store: Keystore;
  #clients: readonly Client[];
  /** The controllers that are aborted when a client is removed, by access key id. */
  readonly #removals = new Map<string, AbortController>();

  constructor(store: Keystore) {
    this.#store = store;
    this.#clients = readClients(store);
  }

  /** Describes all clients, without their secrets. */
  describe(now = new Date()) {
    return this.#clients.map(
      ({ name, accessKeyId, keys, made, kinds, limitsMade, may, path, webhook, identity, ...secrets }) => ({
        name,
        accessKeyId,
        keys: [...keys, ...made].map((keyId) => this.#store.list([keyId])[0]?.terms.name ?? printId(keyId)),
        kinds,
        allKindsOfMade: !limitsMade && may.includes('keygen') ? (true as const) : undefined,
        may,
        path: path ?? undefined,
        identity: identity ? describeIdentity(identity) : undefined,
        expires: expiryOf(secrets),
        webhook: webhook?.url,
        oldSecretUntil: oldSecretsEnd(secrets, now),
        oldWebhookSecretUntil: webhook ? oldSecretsEnd(webhook, now) : undefined,
      }),
    );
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

  /**
   * Returns the client for which `text` is a valid secret. All secrets are compared in constant time, so the
   * timing reveals nothing about them.
   */
  withSecret(text: string, now: Date): Client | undefined {
    const secret = Buffer.from(text, 'base64url');
    if (secret.toString('base64url') !== text) return undefined;
    return this.#clients.filter((client) =>
      accessSecrets(client, now).some((own) => equalBytes(own, secret)),
    )[0];
  }

  /**
   * Returns a signal that is aborted when `client` is removed. The client's requests use it to end at that
   * moment.
   */
  removalOf(client: Client): AbortSignal {
    if (!this.#clients.includes(client)) return AbortSignal.abort(removed(client));
    const removal = this.#removals.get(client.accessKeyId) ?? new AbortController();
    this.#removals.set(client.accessKeyId, removal);
    return removal.signal;
  }

  /**
   * Adds a client. Throws `USAGE` if:
   *
   * - the name is taken, or the webhook or the identity is invalid,
   * - the client is granted no keys and may not create any,
   * - a granted key is not stored at this party, or
   * - the limit on clients or keys would be exceeded.
   */
  add(
    { name, keys, kinds, may, path, lifetime, identity, webhook, webhookCa }: NewClient,
    now = new Date(),
  ): Client {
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
    const signed = new Set(
      chosen.flatMap(({ terms: attributes }) => attributes.kinds.filter(isMessageTypeName)),
    );
    const client: Client = {
      name,
      accessKeyId: newAccessKeyId(),
      secret: identity ? null : randomBytes(SECRET_BYTES),
      identity: identity ? newIdentity(identity) : null,
      expiry: expiryAfter(now, lifetime),
      oldSecrets: [],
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
      wipeWebhook(client);
      throw error;
    }
    return client;
  }

  /** Throws `USAGE` when there is no client of that name. */
  named(name: string): Client {
    const client = this.#clients.find((each) => each.name === name);
    if (client === undefined)
      throw new MpcError('USAGE', `there is no client ${name}`, {
        hint: `${didYouMean(
          name,
          this.#clients.map((each) => each.name),
        )}see \`ecdsa-mpc clients list\``,
      });
    return client;
  }

  /**
   * Gives the client a new secret access key. Its access key id stays, and with it its requests and
   * idempotency keys. Unless `lifetime` is given, the new secret lasts as long as the old one did. Throws
   * `USAGE` if the client is unknown, has no secret, or has too many old secrets.
   */
  rotate(name: string, now: Date, keepMillis: number, lifetime?: number | null): Client {
    const client = this.named(name);
    const { secret, expiry } = client;
    if (secret === null)
      throw new MpcError('USAGE', `the client ${name} has an issuer, and no secret`, {
        hint: "to replace the issuer's keys, add --jwks FILE",
      });
    const remaining = (expiry?.until ?? Infinity) - now.getTime();
    this.#change(client, {
      secret: randomBytes(SECRET_BYTES),
      oldSecrets: afterRotation({ ...client, secret }, now, Math.min(keepMillis, remaining)),
      expiry: expiryAfter(now, lifetime === undefined ? expiry?.lifetime : lifetime),
    });
    return client;
  }

  /** From now on, only these keys verify the client's tokens. Throws `USAGE` if it has no issuer. */
  replaceIssuerKeys(name: string, jwks: string): void {
    const client = this.named(name);
    if (client.identity === null)
      throw new MpcError('USAGE', `the client ${name} has a secret, and no issuer`, {
        hint: 'leave out --jwks to replace its secret',
      });
    this.#change(client, { identity: { ...client.identity, jwks: checkedKeySet(jwks), ca: null } });
  }

  /** Like {@link rotate}, for the secret of the client's webhook. Throws `USAGE` if it has no webhook. */
  rotateWebhook(name: string, now: Date, keepMillis: number): Webhook {
    const client = this.named(name);
    if (client.webhook === null)
      throw new MpcError('USAGE', `the client ${name} has no webhook`, {
        hint: 'leave out --webhook to replace its secret access key',
      });
    const oldSecrets = afterRotation(client.webhook, now, keepMillis);
    const webhook = { ...client.webhook, secret: newWebhookSecret(), oldSecrets };
    this.#change(client, { webhook });
    return webhook;
  }

  /** Revokes all old secrets of the client and its webhook. Throws `USAGE` if the client is unknown. */
  finishRotation(name: string): void {
    const client = this.named(name);
    this.#change(client, {
      oldSecrets: [],
      webhook: client.webhook && { ...client.webhook, oldSecrets: [] },
    });
  }

  /** Throws `USAGE` when there is no client of that name. */
  remove(name: string): void {
    const client = this.named(name);
    this.#write(this.#clients.filter((each) => each !== client));
    this.#removals.get(client.accessKeyId)?.abort(removed(client));
    this.#removals.delete(client.accessKeyId);
    wipeWebhook(client);
    this.onRemoved(client.accessKeyId);
  }

  /**
   * Returns the callbacks that assign a new key to the `client` that requested it. Throws `USAGE` if the
   * client has reached its limit of created keys.
   *
   * The client gets the key only if it has both begun and completed the key generation. Otherwise a client
   * could complete somebody else's interrupted key generation, and so gain access to their key.
   */
  makerFor(client: Client): NewKeyListener {
    this.#checkKeyQuota(client);
    return {
      begins: (keyId) => {
        this.#checkKeyQuota(client);
        this.#change(client, { made: client.made, begun: [...client.begun, keyId] });
      },
      completed: (keyId) => {
        if (!has(client.begun, keyId)) return;
        const begun = client.begun.filter((each) => !equalBytes(each, keyId));
        this.#change(client, { made: [...client.made, keyId], begun });
      },
    };
  }

  /**
   * Throws `USAGE` if the client has reached its limit of created keys. First tries to make room by removing
   * erased keys from the client's lists of created keys (`made`) and unfinished keys (`begun`).
   */
  #checkKeyQuota(client: Client): void {
    const isFull = (): boolean => client.made.length + client.begun.length >= MAX_CREATED_KEYS;
    // Remove nothing while any key is damaged. `store.list` leaves out a damaged key, so it would look
    // erased. The client would then lose a key that may still be repaired.
    if (isFull() && this.#store.faults.length === 0) {
      const stored = (ids: readonly Uint8Array[]) => this.#store.list(ids).map(({ keyId }) => keyId);
      this.#change(client, { made: stored(client.made), begun: stored(client.begun) });
    }
    if (isFull())
      throw new MpcError('USAGE', `a client can create at most ${MAX_CREATED_KEYS} keys`, {
        hint: 'delete keys that are not used, or add another client',
      });
  }

  /**
   * Stores new fields of `client`, and wipes webhook secrets that are not used any more. Also updates the
   * `client` object in place, because existing `ClientSession` objects refer to it. If the client has been
   * removed, the fields are not stored.
   */
  #change(client: Client, fields: Partial<Client>): void {
    const changed = { ...client, ...fields };
    const secrets = [client, changed].flatMap(({ webhook }) => secretsOf(webhook));
    try {
      writeClients(
        this.#store,
        this.#clients.map((each) => (each === client ? changed : each)),
      );
      Object.assign(client, fields);
    } finally {
      for (const secret of secrets) if (!secretsOf(client.webhook).includes(secret)) secret.dispose();
    }
  }

  #write(clients: readonly Client[]): void {
    writeClients(this.#store, clients);
    this.#clients = clients;
  }

  /** Wipes the secrets of the webhooks. */
  [Symbol.dispose](): void {
    this.#clients.forEach(wipeWebhook);
  }
}

function wipeWebhook({ webhook }: Client): void {
  for (const secret of secretsOf(webhook)) secret.dispose();
}

const removed = ({ name }: Client): MpcError => new MpcError('FORBIDDEN', `the client ${name} was removed`);

/**
 * Returns a new access key id: 80 random bits in base32, after the prefix `MPCK`, which makes a leaked id
 * easy to recognise.
 */
const newAccessKeyId = (): string =>
  `MPCK${Array.from(randomBytes(16), (byte) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'[byte & 31]).join('')}`;

const has = (ids: readonly Uint8Array[], keyId: Uint8Array): boolean =>
  ids.some((each) => equalBytes(each, keyId));

export const keyIdsOf = ({ keys, made }: Client): readonly Uint8Array[] => keys.concat(made);

export const hasCreatedKey = ({ made }: Client, keyId: Uint8Array): boolean => has(made, keyId);

/** Returns those of the client's keys that are stored at this party. */
export const keysOf = (client: Client, store: PublicStore): readonly ListedKey[] =>
  store.list(keyIdsOf(client));

/**
 * Returns the client's key with the given name or full id. Throws `FILE` if `wanted` is the id of one of the
 * client's keys and that key is damaged.
 */
export function keyNamed(client: Client, store: PublicStore, wanted: string): StoredKey | undefined {
  const keyId = isKeyName(wanted) ? idOfName(store, wanted) : fromHex(wanted);
  return keyId && (has(client.keys, keyId) || hasCreatedKey(client, keyId)) ? store.key(keyId) : undefined;
}

/**
 * Returns the id of the key with this name. A damaged key is treated as not found. Otherwise the error would
 * tell a client that the key exists, even if the client has no access to it.
 */
function idOfName(store: PublicStore, name: string): Uint8Array | undefined {
  try {
    return store.find(name)[0]?.keyId;
  } catch (error) {
    if (error instanceof MpcError && error.code === 'FILE') return undefined;
    throw error;
  }
}

export const kindsOf = (client: Client, { keyId, terms: attributes }: StoredKey): readonly string[] =>
  attributes.kinds.filter((kind) => isMessageTypeName(kind) && allowsKind(client, keyId, kind));

/** Whether `client` has permission to sign the message type `kind` with its key `keyId`. */
export const allowsKind = (client: Client, keyId: Uint8Array, kind: string): boolean =>
  client.kinds.some((own) => own === kind) || (!client.limitsMade && hasCreatedKey(client, keyId));

/** The fields of a call that the permission checks need. All other fields pass through unchecked. */
export const paramsSchema = z.looseObject({
  key: z.string().max(80).optional(),
  items: z.array(z.looseObject({ kind: z.string().optional() })).optional(),
});
export type CallParams = z.output<typeof paramsSchema>;

/** Returns the `FORBIDDEN` error for an action that `client` has no permission for. */
export const forbidden = (
  { name }: Client,
  what: string,
  hint = "client permissions are set with `ecdsa-mpc clients add`, on the daemon's machine",
): MpcError => new MpcError('FORBIDDEN', `the client ${name} may not ${what}`, { hint });
