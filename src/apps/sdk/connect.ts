/**
 * The entry point of the SDK, with which applications request signatures from a daemon:
 *
 *     const service = await connect({ url: 'https://localhost:8443', secret });
 *     const key = await service.key('treasury');
 *     const { der } = await key.sign({ kind: 'text', message: 'hello' });
 *
 * `secret` belongs to an API client (docs/develop/clients.md). An operator's script can connect to the
 * control socket instead, by passing `{ socket }`.
 *
 * This folder is the SDK.
 */

import {
  bytesOf,
  checkArgument,
  checkId,
  checkOptions,
  checkText,
  isObject,
  signalOf,
} from '../../core/arguments.js';
import { fromHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import type { Signature } from '../../mpc/crypto/curve/ecdsa.js';
import type { CurveName } from '../../mpc/crypto/curve/names.js';
import { signatureOf } from '../../mpc/crypto/signatures/described.js';
import type { AccountStatement } from '../../signer/public-types/account-statement.js';
import type { Payment } from '../../signer/public-types/payment.js';
import type {
  Descriptors,
  DetachedRequest,
  Endpoint,
  LastingRequest,
  NetworkAddress,
  PublicKeyDetails,
  RequestFilter,
  SdkSignResult,
  SignParams,
} from './endpoint.js';
import { FailoverEndpoint, type Party } from './failover.js';
import { HttpsEndpoint } from './https.js';
import { ENDPOINTS } from './key-kinds.js';
import type {
  Balance,
  BatchOptions,
  FollowOptions,
  PaidPayment,
  PaymentDryRun,
  PaymentDryRunOptions,
  PaymentFees,
  PaymentFilter,
  PaymentOrder,
  StatementOptions,
} from './payment-types.js';
import { Account } from './payments.js';
import { socketEndpoint } from './socket.js';

export { MpcError } from '../../core/errors.js';
export { Signature } from '../../mpc/crypto/curve/ecdsa.js';
export { SchnorrSignature } from '../../mpc/crypto/schnorr/signature.js';
export { PaymentError } from '../../signer/api/payment-error.js';
export type {
  AccountStatement,
  AssetStatement,
  ChainStatement,
  StatementNote,
  StatementProgress,
  StatementRow,
} from '../../signer/public-types/account-statement.js';
export type { Payment, PaymentCause, PaymentState } from '../../signer/public-types/payment.js';
export type {
  ApiAddress,
  Descriptors,
  DetachedRequest,
  HttpsAddress,
  LastingRequest,
  RequestFilter,
  RequestState,
  TokenAddress,
} from './endpoint.js';
export type {
  Balance,
  BatchOptions,
  FollowOptions,
  PaidPayment,
  PaymentDryRun,
  PaymentDryRunOptions,
  PaymentFees,
  PaymentFilter,
  PaymentOrder,
  PlannedPayment,
  StatementOptions,
} from './payment-types.js';

/**
 * The path of a daemon's control socket, which is the local socket that the `ecdsa-mpc` commands use. A
 * connection through this socket has the operator's full permissions.
 */
export interface SocketAddress {
  readonly socket: string;
}

/**
 * A message to sign. `kind` is the message type (see docs/reference/message-types.md), and may be omitted if
 * the key signs only one type. A string `message` is encoded as UTF-8.
 */
export interface Message {
  readonly kind?: string | undefined;
  readonly message: string | Uint8Array;
}

export interface WaitOptions {
  /**
   * Abort this signal to stop waiting. Over the control socket, aborting also cancels the request, unless the
   * request was created with `idempotencyKey` or `detach`.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface SignOptions extends WaitOptions {
  /** A note for the approvers, of at most 500 characters. */
  readonly note?: string | undefined;
  /**
   * Your own name for this call, such as an invoice number. It makes retries safe. It must have 1 to 255
   * printable ASCII characters.
   *
   * If you repeat the call with the same idempotency key, you get the result of the original request, even
   * after the daemon has restarted. Reusing the idempotency key with different messages or a different note
   * fails with `DISAGREEMENT`.
   */
  readonly idempotencyKey?: string | undefined;
  readonly detach?: false | undefined;
}

/** The options that the adapters for other libraries, such as viem and ethers, send with each message. */
export type OrderOptions = Pick<SignOptions, 'note' | 'idempotencyKey'>;

/**
 * The options for a signing call that returns the request id immediately, instead of waiting for the
 * signature.
 */
export interface DetachOptions extends Omit<SignOptions, 'detach'> {
  readonly detach: true;
}

/**
 * An internal helper type, which callers never need to specify. It lets an application's tests replace `sign`
 * with a mock that returns only signatures.
 *
 * Normally such a mock would not type-check, because the overload with `detach` returns a request id. So that
 * overload gets its types from a type parameter, which TypeScript ignores when it checks the mock. The other
 * overload declares an unused type parameter, `_C`. Without it, the mock's arguments would be untyped.
 */
// biome-ignore lint/suspicious/noExplicitAny: a mock may read `detach`, or pass its options on as `SignOptions`
interface SignOverload<Options = Omit<SignOptions, 'detach'> & { readonly detach?: any }, Result = unknown> {
  readonly options: Options;
  readonly result: Result;
}
type DetachedOverload = SignOverload<DetachOptions, DetachedRequest>;

type Address = SocketAddress | NetworkAddress;

/**
 * Creates a client for the daemon at `address`. Throws `USAGE` if the address is invalid. The daemon is not
 * contacted until you call a method of the returned {@link Service}.
 *
 * With a list of several parties, payments, reads of keys, and signatures without `idempotencyKey` and
 * `detach` move on when a party is unreachable. All other calls, and Solana messages, always go to the first
 * party.
 */
export async function connect(address: Address | readonly Address[]): Promise<Service> {
  const parties = Array.from(Array.isArray(address) ? address : [address], partyAt);
  checkArgument(parties.length > 0, 'the list of parties is empty', 'give [{ url, secret }, …]');
  return new Service(parties.length === 1 ? parties[0]!.endpoint : new FailoverEndpoint(parties));
}

function partyAt(address: Address): Party {
  const hint = 'give { url, secret }, { url, token }, { url, accessKeyId, secretAccessKey } or { socket }';
  checkArgument(isObject(address), 'the address of the daemon is not an object', hint);
  const { socket } = address as Partial<SocketAddress>;
  if (socket === undefined) {
    const endpoint = new HttpsEndpoint(address as NetworkAddress);
    return { name: endpoint.base, endpoint };
  }
  checkArgument(typeof socket === 'string' && /^[^\0]+$/.test(socket), 'the socket is not a path', hint);
  return { name: socket, endpoint: socketEndpoint(socket) };
}

/**
 * A client for a cluster. Use it to get keys and to manage durable requests. A durable request survives
 * restarts of the daemon. To create one, sign with the option `idempotencyKey` or `detach`.
 */
export class Service {
  readonly #endpoint: Endpoint;

  /** Do not call this constructor directly. Use {@link connect}. */
  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
  }

  /**
   * Returns the key with this name or id. You can omit `name` if there is only one key. Throws an
   * {@link MpcError} with the code `USAGE` if there is no such key.
   */
  async key(name?: string): Promise<Key> {
    const isName = name === undefined || typeof name === 'string';
    checkArgument(isName, 'the name of the key is not a string', 'give its name or its id');
    return new Key(this.#endpoint, await this.#endpoint.publicKey(name, undefined));
  }

  /**
   * Returns the durable request with this id, including its current state. Throws `USAGE` if the daemon does
   * not know the id, or if the request's result has expired.
   */
  async request(id: string): Promise<LastingRequest> {
    checkId(id);
    return pickRequestFields(await this.#endpoint.request(id));
  }

  /** Lists the durable requests, oldest first. Over HTTPS, lists only the requests of this client. */
  async requests(filter: RequestFilter = {}): Promise<LastingRequest[]> {
    checkOptions(filter, ['state', 'key', 'after']);
    for (const [name, value] of Object.entries(filter)) checkText(value, name);
    const all: LastingRequest[] = [];
    for (;;) {
      const { requests, more } = await this.#endpoint.requests({
        ...filter,
        after: all.at(-1)?.id ?? filter.after,
      });
      all.push(...requests.map(pickRequestFields));
      if (!more) return all;
    }
  }

  /**
   * Waits for a durable request to end, and returns its signatures. If the request fails, throws its error.
   *
   * The daemon must be reachable when you call this method. After that, the wait survives outages of up to
   * five minutes each.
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

  /**
   * Cancels a request that has not ended yet. Throws `USAGE` if it is too late to cancel, or if the id is
   * unknown.
   */
  async cancel(id: string, options: { readonly reason?: string | undefined } = {}): Promise<void> {
    checkId(id);
    checkOptions(options, ['reason']);
    checkText(options.reason, 'the reason');
    await this.#endpoint.cancel(id, options.reason);
  }
}

/**
 * A key that the cluster holds (a "stored key"), or a key that is derived from a stored key. Provides the
 * public key and addresses, requests signatures, and makes payments.
 */
export class Key {
  readonly #endpoint: Endpoint;
  readonly #details: PublicKeyDetails;
  readonly #account: Account;

  /** Do not call this constructor directly. Use {@link Service.key}. */
  constructor(endpoint: Endpoint, facts: PublicKeyDetails) {
    this.#endpoint = endpoint;
    this.#details = facts;
    this.#account = new Account(endpoint, facts.keyId, facts.path);
    ENDPOINTS.set(this, endpoint);
  }

  /** The key id, as 32 hex digits. A derived key has the id of the stored key that it is derived from. */
  get id(): string {
    return this.#details.keyId;
  }

  /** The derivation path, such as `0/5`. Undefined if this is not a derived key. */
  get path(): string | undefined {
    return this.#details.path;
  }

  get curve(): CurveName {
    return this.#details.curve as CurveName;
  }

  /** The public key in PEM format (SubjectPublicKeyInfo). */
  get publicKey(): string {
    return this.#details.pem;
  }

  /**
   * The public key as bytes: 65 bytes in uncompressed SEC 1 format, or for Ed25519 the 32 bytes of RFC 8032.
   */
  get point(): Uint8Array {
    return fromHex(this.#details.publicKey)!;
  }

  /** The Solana address. Undefined unless the key signs the message type `solana`. */
  get solanaAddress(): string | undefined {
    return this.#details.solana;
  }

  /** The Ethereum address. Undefined unless the key is on secp256k1. */
  get ethereumAddress(): `0x${string}` | undefined {
    return this.#details.ethereum as `0x${string}` | undefined;
  }

  /**
   * The Bitcoin network of a key on secp256k1 or BIP-340: `mainnet`, `testnet`, `testnet4`, `signet` or
   * `regtest`.
   */
  get network(): string | undefined {
    return this.#details.network;
  }

  /**
   * The Bitcoin address on the key's network: P2WPKH for a key on secp256k1, and Taproot for a key on
   * BIP-340.
   */
  get bitcoinAddress(): string | undefined {
    return this.#details.bitcoin;
  }

  /** The extended public key (BIP-32): `xpub…`, or `tpub…` on a test network. */
  get xpub(): string | undefined {
    return this.#details.xpub;
  }

  /**
   * The `masterFingerprint` for PSBTs, as 8 hex digits. A derived key has the fingerprint of the stored key
   * that it is derived from.
   */
  get fingerprint(): string | undefined {
    return this.#details.fingerprint;
  }

  get descriptors(): Descriptors | undefined {
    return this.#details.descriptors;
  }

  /** The key expression `[fingerprint/path]xpub`, which adds the key to a multisig wallet as a cosigner. */
  get keyExpression(): string | undefined {
    return this.#details.keyExpression;
  }

  /**
   * For a key on BIP-340: the Taproot internal key (32 bytes), for use in `tapInternalKey` and
   * `tapBip32Derivation`.
   */
  get internalKey(): Uint8Array | undefined {
    return this.#details.internalKey === undefined ? undefined : fromHex(this.#details.internalKey);
  }

  /**
   * For a key on BIP-340: the Taproot output key (32 bytes). The address encodes this key, and signatures
   * verify against it.
   */
  get outputKey(): Uint8Array | undefined {
    return this.#details.outputKey === undefined ? undefined : fromHex(this.#details.outputKey);
  }

  /**
   * Returns the key derived at `path`, such as `0/5`. The path always starts at the stored key, even if you
   * call this method on a derived key.
   */
  async derive(path: string): Promise<Key> {
    checkArgument(typeof path === 'string', 'the path is not a string', "give a path such as '0/5'");
    return new Key(this.#endpoint, await this.#endpoint.publicKey(this.id, path));
  }

  /**
   * Creates a durable request for a signature, and returns its id immediately. Call {@link Service.wait} to
   * get the signature.
   */
  sign<C extends SignOverload = DetachedOverload>(
    message: Message,
    options: C['options'],
  ): Promise<C['result']>;
  /**
   * Signs a message. Waits until enough parties have approved the request and have signed. Throws an
   * {@link MpcError} on failure, with the code `REJECTED` if a party or an approver rejects the request.
   */
  sign<_C extends SignOverload = DetachedOverload>(
    message: Message,
    options?: SignOptions,
  ): Promise<Signature>;
  async sign(
    message: Message,
    options: SignOptions | DetachOptions = {},
  ): Promise<Signature | DetachedRequest> {
    const answer = await this.#requestSignatures([message], options);
    return Array.isArray(answer) ? answer[0]! : answer;
  }

  /**
   * Creates one durable request for up to 64 messages, and returns its id immediately. Call
   * {@link Service.wait} to get the signatures.
   */
  signAll<C extends SignOverload = DetachedOverload>(
    messages: readonly Message[],
    options: C['options'],
  ): Promise<C['result']>;
  /**
   * Signs up to 64 messages in one request. For some message types, such as `bitcoin`, one message yields
   * several signatures.
   */
  signAll<_C extends SignOverload = DetachedOverload>(
    messages: readonly Message[],
    options?: SignOptions,
  ): Promise<Signature[]>;
  signAll(
    messages: readonly Message[],
    options: SignOptions | DetachOptions = {},
  ): Promise<Signature[] | DetachedRequest> {
    return this.#requestSignatures(messages, options);
  }

  /** Submits a payment, and returns it without waiting. It may be in any state, also `failed`. */
  pay(order: PaymentOrder, options: WaitOptions & BatchOptions & { readonly detach: true }): Promise<Payment>;
  /**
   * Pays from the key's Ethereum address, and resolves only when the chain has made the payment. Repeating
   * the call with the same `id` never pays twice, at whichever party.
   *
   * Throws a {@link PaymentError} if the payment has failed (`REJECTED`), is undecided (`UNDECIDED`), or is
   * open and cannot be followed (`UNREACHABLE`). To try a failed payment again, pass its `batch` as `retry`.
   * A refusal is an `MpcError` without a payment: `REJECTED` if the rules deny the call, and `DISAGREEMENT`
   * if its id or invoice belongs to another batch.
   */
  pay(order: PaymentOrder, options?: FollowOptions & BatchOptions): Promise<PaidPayment>;
  async pay(order: PaymentOrder, options: FollowOptions = {}): Promise<Payment> {
    return (await this.#account.pay([order], options))[0]!;
  }

  /** Submits up to 1,000 payments, and returns them without waiting. They may be in any state. */
  payAll(
    orders: readonly PaymentOrder[],
    options: WaitOptions & BatchOptions & { readonly detach: true },
  ): Promise<Payment[]>;
  /**
   * Like {@link pay}, for a batch of up to 1,000 payments. If one of them is wrong, none is submitted. Waits
   * until all have ended, and throws unless all are paid: the error's `payments` then has the state of each.
   */
  payAll(orders: readonly PaymentOrder[], options?: FollowOptions & BatchOptions): Promise<PaidPayment[]>;
  async payAll(orders: readonly PaymentOrder[], options: FollowOptions = {}): Promise<Payment[]> {
    return [...(await this.#account.pay(orders, options))];
  }

  /** Returns the transactions, fees and rules that the payments would have. Creates nothing. */
  async dryRunPayment(
    orders: PaymentOrder | readonly PaymentOrder[],
    options: PaymentDryRunOptions = {},
  ): Promise<PaymentDryRun> {
    return await this.#account.dryRun([orders].flat(), options);
  }

  /** Returns the latest attempt of a payment, in its present state. Throws `USAGE` if the id is unknown. */
  payment(id: string): Promise<Payment> {
    return this.#account.run('payment', id);
  }

  /** Waits until a payment is paid. Throws like {@link pay}, and `USAGE` if the id is unknown. */
  waitForPayment(id: string, options: FollowOptions = {}): Promise<PaidPayment> {
    return this.#account.wait(id, options);
  }

  /**
   * Lists the key's payments, the latest first, with an entry for each attempt of an id. A stored key also
   * lists those of its derived keys.
   */
  payments(filter: PaymentFilter = {}): Promise<Payment[]> {
    return this.#account.list(filter);
  }

  /** Yields the same payments as the CSV file of `ecdsa-mpc payments --csv`, in pieces of text. */
  paymentsCsv(filter: PaymentFilter = {}): AsyncIterable<string> {
    return this.#account.csv(filter);
  }

  /**
   * Asks to replace a sent payment's transaction with one that has higher fees. Does not wait for that. A
   * waiting payment is asked for again, with the other unsigned payments of its request.
   */
  speedUpPayment(id: string, fees: PaymentFees = {}): Promise<Payment> {
    return this.#account.run('speed-up-payment', id, undefined, fees);
  }

  /** Asks to cancel a payment. Until its state is `failed`, it may still be paid. */
  cancelPayment(id: string): Promise<Payment> {
    return this.#account.run('cancel-payment', id);
  }

  /** Returns the balances of the key's Ethereum address, on each chain that has a node. */
  balances(): Promise<Balance[]> {
    return this.#account.balances();
  }

  /** Returns the balances and movements of the key's Ethereum address, by default for the present month. */
  statement(options: StatementOptions = {}): Promise<AccountStatement> {
    return this.#account.statement(options);
  }

  /** Yields the same as the CSV file of `ecdsa-mpc statement --csv`, in pieces of text. */
  statementCsv(options: StatementOptions = {}): AsyncIterable<string> {
    return this.#account.statementCsv(options);
  }

  async #requestSignatures(
    messages: readonly Message[],
    options: SignOptions | DetachOptions,
  ): Promise<Signature[] | DetachedRequest> {
    checkArgument(Array.isArray(messages), 'the messages are not a list', 'give [{ kind, message }]');
    checkOptions(options, ['signal', 'note', 'idempotencyKey', 'detach']);
    const { note, idempotencyKey, detach = false } = options;
    const signal = signalOf(options);
    checkText(note, 'the note');
    checkText(idempotencyKey, 'the idempotency key');
    checkArgument(typeof detach === 'boolean', 'detach is neither true nor false', 'give { detach: true }');
    const items = Array.from(messages, (message) => itemOf(message, this.path));
    const params = { key: this.id, items, note: note || undefined, idempotencyKey };
    const isSolana =
      this.solanaAddress !== undefined && items.some(({ kind = 'solana' }) => kind === 'solana');
    if (!detach && idempotencyKey === undefined)
      return signaturesOf(await this.#endpoint.sign(params, signal, isSolana));
    // Create the durable request and get its id first, even if the caller wants to wait. If the daemon then
    // restarts, the SDK can use the id to continue waiting.
    const { id, state } = await this.#endpoint.detach(params, signal);
    return detach ? { id, state } : signaturesOf(await this.#endpoint.wait(id, signal));
  }
}

function signaturesOf({ signatures }: SdkSignResult): Signature[] {
  if (signatures === undefined)
    throw new MpcError('UNDECIDED', 'the daemon did not get the signature', {
      hint: 'ask the receiver of the signature',
    });
  return signatures.map(signatureOf);
}

/** Copies only the fields of a durable request, and drops the other fields of the daemon's response. */
function pickRequestFields(request: LastingRequest): LastingRequest {
  const { id, state, operation, summary, key, client, note, idempotencyKey, since, ended, until } = request;
  const durable = { id, state, operation, summary, key, client, note, idempotencyKey, since, ended, until };
  return request.transaction === undefined ? durable : { ...durable, transaction: request.transaction };
}

/**
 * Converts a message to one of the `items` of the daemon's `sign` call. `path` is the derivation path of the
 * signing key.
 */
function itemOf(given: Message, path: string | undefined): SignParams['items'][number] {
  // Copy the bytes, because the caller may reuse its buffer before the request is sent.
  const message = new Uint8Array(bytesOf(given?.message));
  checkOptions(
    given,
    ['kind', 'message', 'path'],
    'give { kind, message }, and options as the second argument',
  );
  const kind = given.kind;
  checkArgument(
    kind === undefined || typeof kind === 'string',
    'the kind is not a string',
    'see docs/reference/message-types.md',
  );
  // A caller might set `path` on the message, as in the REST API. Refuse a path that differs from the key's.
  // Ignoring it would sign the message with a key that the caller did not intend.
  const named = 'path' in given ? (given.path ?? path) : path;
  checkArgument(named === path, 'a message cannot name a path', 'sign with the key of `key.derive(path)`');
  return { kind, message, path };
}
