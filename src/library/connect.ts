/**
 * For programs that sign with keys of a daemon:
 *
 *     const service = await connect({ socket: 'state/alice/control.sock' });
 *     const key = await service.key('treasury');
 *     const { der } = await key.sign({ kind: 'text', message: 'hello' });
 *
 * With `{ url, accessKeyId, secretAccessKey }` it goes over HTTPS, as a client with rights of its own (docs/api.md).
 */

import { fromHex } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';
import { Signature } from '../crypto/curve/ecdsa.js';
import { runCommand } from '../doors/control/client.js';
import { requestOperation } from '../doors/control/operations.js';
import { bytesOf, checkArgument, isObject } from './arguments.js';
import type { Door, HttpsAddress, KeyFacts, SignOrder } from './door.js';
import { HttpsDoor } from './https.js';

export { MpcError } from '../core/errors.js';
export { Signature } from '../crypto/curve/ecdsa.js';
export type { HttpsAddress } from './door.js';

/** The control socket of a daemon on this machine. Its user can do everything. */
export interface SocketAddress {
  readonly socket: string;
}

/** A message to sign. `kind` is one of docs/content.md, by default the only one of the key. A text is taken as UTF-8. */
export interface Message {
  readonly kind?: string | undefined;
  readonly message: string | Uint8Array;
}

export interface SignOptions {
  /** Aborting the signal ends the waiting. Over the control socket it also withdraws the request. */
  readonly signal?: AbortSignal | undefined;
}

/** A daemon that can be asked. Throws `USAGE` for a faulty address. The first call that reaches the daemon is `key`. */
export async function connect(address: SocketAddress | HttpsAddress): Promise<Service> {
  const hint = 'give { socket } or { url, accessKeyId, secretAccessKey }';
  checkArgument(isObject(address), 'the address of the daemon is not an object', hint);
  const { socket } = address as Partial<SocketAddress>;
  if (socket === undefined) return new Service(new HttpsDoor(address as HttpsAddress));
  checkArgument(typeof socket === 'string' && /^[^\0]+$/.test(socket), 'the socket is not a path', hint);
  return new Service(socketDoor(socket));
}

export class Service {
  readonly #door: Door;

  /** See {@link connect}. */
  constructor(door: Door) {
    this.#door = door;
  }

  /** The key of that name or id. Without one: the only key. Throws an {@link MpcError} with code `USAGE` for none. */
  async key(name?: string): Promise<Key> {
    const isName = name === undefined || typeof name === 'string';
    checkArgument(isName, 'the name of the key is not a string', 'give its name or its id');
    return new Key(this.#door, await this.#door.publicKey(name, undefined));
  }
}

export class Key {
  readonly #door: Door;
  readonly #facts: KeyFacts;

  /** See {@link Service.key}. */
  constructor(door: Door, facts: KeyFacts) {
    this.#door = door;
    this.#facts = facts;
  }

  /** 32 hex digits; a derived key has that of the key that it comes from. */
  get id(): string {
    return this.#facts.keyId;
  }

  /** The path of a derived key, such as `0/5`. */
  get path(): string | undefined {
    return this.#facts.path;
  }

  get curve(): 'P-256' | 'secp256k1' {
    return this.#facts.curve as 'P-256' | 'secp256k1';
  }

  /** PEM (SubjectPublicKeyInfo). */
  get publicKey(): string {
    return this.#facts.pem;
  }

  /** The point, SEC 1 uncompressed, 65 bytes. */
  get point(): Uint8Array {
    return fromHex(this.#facts.publicKey)!;
  }

  /** The Ethereum address of a key on secp256k1. */
  get ethereumAddress(): `0x${string}` | undefined {
    return this.#facts.ethereum as `0x${string}` | undefined;
  }

  /** The key derived at `path`, such as `0/5`. A path always starts at the stored key, also if this key is a derived one. */
  async derive(path: string): Promise<Key> {
    checkArgument(typeof path === 'string', 'the path is not a string', "give a path such as '0/5'");
    return new Key(this.#door, await this.#door.publicKey(this.id, path));
  }

  /** Waits until enough parties have approved. Throws an {@link MpcError}, with code `REJECTED` if one says no. */
  async sign(message: Message, options: SignOptions = {}): Promise<Signature> {
    const [signature] = await this.signAll([message], options);
    return signature!;
  }

  /** One request for up to 64 messages. Some kinds, such as `bitcoin`, need several signatures for one message. */
  async signAll(messages: readonly Message[], options: SignOptions = {}): Promise<Signature[]> {
    checkArgument(Array.isArray(messages), 'the messages are not a list', 'give [{ kind, message }]');
    // Other options are passed over: released programs may hand on objects with more fields.
    const signal = options?.signal ?? undefined;
    const isSignal = signal === undefined || typeof signal.throwIfAborted === 'function';
    checkArgument(isSignal, 'the signal is not an AbortSignal', 'give the `signal` of an AbortController');
    const items = Array.from(messages, (message) => itemOf(message, this.path));
    const { signatures } = await this.#door.sign({ key: this.id, items }, signal);
    if (signatures === undefined)
      throw new MpcError('UNDECIDED', 'the daemon did not get the signature', {
        hint: 'ask the receiver of the signature',
      });
    return signatures.map(
      ({ r, s, recovery }) => new Signature(BigInt(`0x${r}`), BigInt(`0x${s}`), recovery),
    );
  }
}

/** The entry of an order for a message. `path` is that of the key that signs. */
function itemOf(given: Message, path: string | undefined): SignOrder['items'][number] {
  const message = bytesOf(given?.message);
  const kind = given.kind;
  checkArgument(
    kind === undefined || typeof kind === 'string',
    'the kind is not a string',
    'see docs/content.md',
  );
  // Orders over HTTPS name a path in this place. Passing over it would have another key sign.
  const named = 'path' in given ? (given.path ?? path) : path;
  checkArgument(named === path, 'a message cannot name a path', 'sign with the key of `key.derive(path)`');
  return { kind, message, path };
}

const socketDoor = (socket: string): Door => ({
  publicKey: (key, path) => runCommand({ socket }, 'public-key', { key, path }),
  sign: (order, signal) => requestOperation({ socket, signal }, 'sign', order as never),
});
