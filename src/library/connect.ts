/**
 * For programs that sign with keys of a daemon:
 *
 *     const service = await connect({ url: 'https://localhost:8443', secret });
 *     const key = await service.key('treasury');
 *     const { der } = await key.sign({ kind: 'text', message: 'hello' });
 *
 * The secret is that of a client (docs/develop/clients.md). An operator's script can give `{ socket }` instead.
 */

import { fromHex } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';
import type { Signature } from '../crypto/curve/ecdsa.js';
import type { CurveName } from '../crypto/curve/names.js';
import { signatureOf } from '../crypto/signatures/described.js';
import {
  bytesOf,
  checkArgument,
  checkId,
  checkOptions,
  checkSignOptions,
  checkText,
  isObject,
  signalOf,
} from './arguments.js';
import type {
  ApiAddress,
  Descriptors,
  DetachedRequest,
  Endpoint,
  HttpsAddress,
  KeyFacts,
  LastingRequest,
  RequestFilter,
  Signed,
  SignOrder,
} from './endpoint.js';
import { HttpsEndpoint } from './https.js';
import { ENDPOINTS } from './key-kinds.js';
import { socketEndpoint } from './socket.js';

export { MpcError } from '../core/errors.js';
export { Signature } from '../crypto/curve/ecdsa.js';
export { SchnorrSignature } from '../crypto/schnorr/signature.js';
export type {
  ApiAddress,
  Descriptors,
  DetachedRequest,
  HttpsAddress,
  LastingRequest,
  RequestFilter,
  RequestState,
} from './endpoint.js';

/** The control socket of a daemon on this machine. Its user can do everything. */
export interface SocketAddress {
  readonly socket: string;
}

/** A message to sign. `kind` is one of docs/reference/message-types.md, by default the only one of the key. A text is taken as UTF-8. */
export interface Message {
  readonly kind?: string | undefined;
  readonly message: string | Uint8Array;
}

export interface WaitOptions {
  /** Aborting the signal ends the waiting. Over the control socket it also withdraws a request that does not last. */
  readonly signal?: AbortSignal | undefined;
}

export interface SignOptions extends WaitOptions {
  /** A word for the approvers, at most 500 characters. */
  readonly note?: string | undefined;
  /**
   * A name for this order, such as an invoice number: 1 to 255 printable ASCII characters. The same call with the same name is the
   * same request, also after a restart. With other messages or another note the call fails with `DISAGREEMENT`.
   */
  readonly idempotencyKey?: string | undefined;
  readonly detach?: false | undefined;
}

/** What the signers for other libraries pass on with each message. */
export type OrderOptions = Pick<SignOptions, 'note' | 'idempotencyKey'>;

export interface DetachOptions extends Omit<SignOptions, 'detach'> {
  readonly detach: true;
}

/**
 * The detached overloads take their types from a type parameter, which TypeScript erases when it compares overloads. So a mock
 * of `sign` that only returns signatures still has its type. Both overloads declare the parameter, or the arguments of such a
 * mock would have no types. Callers never give it.
 */
// biome-ignore lint/suspicious/noExplicitAny: a mock may read `detach`, or pass its options on as `SignOptions`
interface Call<Options = Omit<SignOptions, 'detach'> & { readonly detach?: any }, Result = unknown> {
  readonly options: Options;
  readonly result: Result;
}
type Detached = Call<DetachOptions, DetachedRequest>;

/** A daemon that can be asked. Throws `USAGE` for a faulty address. Only the calls of the service reach the daemon. */
export async function connect(address: SocketAddress | HttpsAddress | ApiAddress): Promise<Service> {
  const hint = 'give { url, secret }, { url, accessKeyId, secretAccessKey } or { socket }';
  checkArgument(isObject(address), 'the address of the daemon is not an object', hint);
  const { socket } = address as Partial<SocketAddress>;
  if (socket === undefined) return new Service(new HttpsEndpoint(address as HttpsAddress | ApiAddress));
  checkArgument(typeof socket === 'string' && /^[^\0]+$/.test(socket), 'the socket is not a path', hint);
  return new Service(socketEndpoint(socket));
}

export class Service {
  readonly #endpoint: Endpoint;

  /** See {@link connect}. */
  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
  }

  /** The key of that name or id. Without one: the only key. Throws an {@link MpcError} with code `USAGE` for none. */
  async key(name?: string): Promise<Key> {
    const isName = name === undefined || typeof name === 'string';
    checkArgument(isName, 'the name of the key is not a string', 'give its name or its id');
    return new Key(this.#endpoint, await this.#endpoint.publicKey(name, undefined));
  }

  /** The lasting request with that id, and its state. Throws `USAGE` for an id that the daemon does not know, or has forgotten. */
  async request(id: string): Promise<LastingRequest> {
    checkId(id);
    return lastingOf(await this.#endpoint.request(id));
  }

  /** The lasting requests, the oldest first. Over HTTPS, those of this client. */
  async requests(filter: RequestFilter = {}): Promise<LastingRequest[]> {
    checkOptions(filter, ['state', 'key', 'after']);
    for (const [name, value] of Object.entries(filter)) checkText(value, name);
    const all: LastingRequest[] = [];
    for (;;) {
      const { requests, more } = await this.#endpoint.requests({
        ...filter,
        after: all.at(-1)?.id ?? filter.after,
      });
      all.push(...requests.map(lastingOf));
      if (!more) return all;
    }
  }

  /**
   * The signatures of a lasting request, or the error that it has ended with. The daemon must answer at first. Later it may be away
   * for five minutes at a time.
   */
  async wait(id: string, options: WaitOptions = {}): Promise<Signature[]> {
    checkId(id);
    checkOptions(options, ['signal']);
    const signal = signalOf(options);
    const { operation } = await this.#endpoint.request(id, signal);
    checkArgument(
      operation === 'sign',
      `a request for ${operation} has no signature`,
      'call `service.request`',
    );
    return signaturesOf(await this.#endpoint.wait(id, signal));
  }

  /** Withdraws an open request. Throws `USAGE` when it is too late, or the id is unknown. */
  async cancel(id: string, options: { readonly reason?: string | undefined } = {}): Promise<void> {
    checkId(id);
    checkOptions(options, ['reason']);
    checkText(options.reason, 'the reason');
    await this.#endpoint.cancel(id, options.reason);
  }
}

export class Key {
  readonly #endpoint: Endpoint;
  readonly #facts: KeyFacts;

  /** See {@link Service.key}. */
  constructor(endpoint: Endpoint, facts: KeyFacts) {
    this.#endpoint = endpoint;
    this.#facts = facts;
    ENDPOINTS.set(this, endpoint);
  }

  /** 32 hex digits; a derived key has that of the key that it comes from. */
  get id(): string {
    return this.#facts.keyId;
  }

  /** The path of a derived key, such as `0/5`. */
  get path(): string | undefined {
    return this.#facts.path;
  }

  get curve(): CurveName {
    return this.#facts.curve as CurveName;
  }

  /** PEM (SubjectPublicKeyInfo). */
  get publicKey(): string {
    return this.#facts.pem;
  }

  /** The point, SEC 1 uncompressed, 65 bytes; on Ed25519 the 32 bytes of RFC 8032. */
  get point(): Uint8Array {
    return fromHex(this.#facts.publicKey)!;
  }

  /** The address of a key that signs the kind `solana`. */
  get solanaAddress(): string | undefined {
    return this.#facts.solana;
  }

  /** The Ethereum address of a key on secp256k1. */
  get ethereumAddress(): `0x${string}` | undefined {
    return this.#facts.ethereum as `0x${string}` | undefined;
  }

  /** The Bitcoin network of a key on secp256k1 or BIP-340: `mainnet`, `testnet`, `testnet4`, `signet` or `regtest`. */
  get network(): string | undefined {
    return this.#facts.network;
  }

  /** The P2WPKH address of a key on secp256k1, or the Taproot address of one on BIP-340, on its network. */
  get bitcoinAddress(): string | undefined {
    return this.#facts.bitcoin;
  }

  /** The extended public key (BIP-32): `xpub…`, or `tpub…` on a test network. */
  get xpub(): string | undefined {
    return this.#facts.xpub;
  }

  /** The `masterFingerprint` for PSBTs, 8 hex digits. A derived key has that of the key that it comes from. */
  get fingerprint(): string | undefined {
    return this.#facts.fingerprint;
  }

  get descriptors(): Descriptors | undefined {
    return this.#facts.descriptors;
  }

  /** `[fingerprint/path]xpub`: the key as a cosigner of a multisig wallet. */
  get keyExpression(): string | undefined {
    return this.#facts.keyExpression;
  }

  /** Of a key on BIP-340: the 32 bytes for `tapInternalKey` and `tapBip32Derivation`. */
  get internalKey(): Uint8Array | undefined {
    return this.#facts.internalKey === undefined ? undefined : fromHex(this.#facts.internalKey);
  }

  /** Of a key on BIP-340: the 32 bytes in its address, under which its signatures verify. */
  get outputKey(): Uint8Array | undefined {
    return this.#facts.outputKey === undefined ? undefined : fromHex(this.#facts.outputKey);
  }

  /** The key derived at `path`, such as `0/5`. A path always starts at the stored key, also if this key is a derived one. */
  async derive(path: string): Promise<Key> {
    checkArgument(typeof path === 'string', 'the path is not a string', "give a path such as '0/5'");
    return new Key(this.#endpoint, await this.#endpoint.publicKey(this.id, path));
  }

  /** Makes a lasting request, and returns its id at once. {@link Service.wait} gives the signature. */
  sign<C extends Call = Detached>(message: Message, options: C['options']): Promise<C['result']>;
  /** Waits until enough parties have approved. Throws an {@link MpcError}, with code `REJECTED` if one says no. */
  sign<_C extends Call = Detached>(message: Message, options?: SignOptions): Promise<Signature>;
  async sign(
    message: Message,
    options: SignOptions | DetachOptions = {},
  ): Promise<Signature | DetachedRequest> {
    const answer = await this.#ask([message], options);
    return Array.isArray(answer) ? answer[0]! : answer;
  }

  /** Makes one lasting request for up to 64 messages, and returns its id at once. */
  signAll<C extends Call = Detached>(
    messages: readonly Message[],
    options: C['options'],
  ): Promise<C['result']>;
  /** One request for up to 64 messages. Some kinds, such as `bitcoin`, need several signatures for one message. */
  signAll<_C extends Call = Detached>(
    messages: readonly Message[],
    options?: SignOptions,
  ): Promise<Signature[]>;
  signAll(
    messages: readonly Message[],
    options: SignOptions | DetachOptions = {},
  ): Promise<Signature[] | DetachedRequest> {
    return this.#ask(messages, options);
  }

  async #ask(
    messages: readonly Message[],
    options: SignOptions | DetachOptions,
  ): Promise<Signature[] | DetachedRequest> {
    checkArgument(Array.isArray(messages), 'the messages are not a list', 'give [{ kind, message }]');
    checkSignOptions(options, messages);
    const { note, idempotencyKey, detach = false } = options ?? {};
    const signal = signalOf(options);
    checkText(note, 'the note');
    checkText(idempotencyKey, 'the idempotency key');
    checkArgument(typeof detach === 'boolean', 'detach is neither true nor false', 'give { detach: true }');
    const items = Array.from(messages, (message) => itemOf(message, this.path));
    const order = { key: this.id, items, note: note || undefined, idempotencyKey };
    if (!detach && idempotencyKey === undefined)
      return signaturesOf(await this.#endpoint.sign(order, signal));
    // With the id in hand, the waiting outlasts a restart of the daemon from the first moment.
    const { id, state } = await this.#endpoint.detach(order, signal);
    return detach ? { id, state } : signaturesOf(await this.#endpoint.wait(id, signal));
  }
}

function signaturesOf({ signatures }: Signed): Signature[] {
  if (signatures === undefined)
    throw new MpcError('UNDECIDED', 'the daemon did not get the signature', {
      hint: 'ask the receiver of the signature',
    });
  return signatures.map(signatureOf);
}

/** The fields of a lasting request, without those of the answer that has brought it. */
function lastingOf(request: LastingRequest): LastingRequest {
  const { id, state, operation, summary, key, client, note, idempotencyKey, since, ended, until } = request;
  const lasting = { id, state, operation, summary, key, client, note, idempotencyKey, since, ended, until };
  return request.transaction === undefined ? lasting : { ...lasting, transaction: request.transaction };
}

/** The entry of an order for a message. `path` is that of the key that signs. */
function itemOf(given: Message, path: string | undefined): SignOrder['items'][number] {
  // A copy, because the caller may reuse its buffer before the request is sent.
  const message = new Uint8Array(bytesOf(given?.message));
  const kind = given.kind;
  checkArgument(
    kind === undefined || typeof kind === 'string',
    'the kind is not a string',
    'see docs/reference/message-types.md',
  );
  // Orders over HTTPS name a path in this place. Passing over it would have another key sign.
  const named = 'path' in given ? (given.path ?? path) : path;
  checkArgument(named === path, 'a message cannot name a path', 'sign with the key of `key.derive(path)`');
  return { kind, message, path };
}
