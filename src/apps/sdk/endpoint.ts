/**
 * The interface that the SDK's two transports (HTTPS and the local control socket) implement, and the types
 * that they exchange with a daemon. These types are self-contained, so that an application's compiler does
 * not have to load the daemon's internal types.
 */

import type { REQUEST_STATES } from '../../signer/public-types/request-states.js';
import type { SentTransaction } from '../../signer/public-types/sent-transaction.js';
import type { PaymentAnswers } from './payment-types.js';

export interface Endpoint {
  publicKey(
    key: string | undefined,
    path: string | undefined,
    signal?: AbortSignal,
  ): Promise<PublicKeyDetails>;
  /** Returns one page of the keys whose ids sort after `after`. */
  keys(
    after: string,
    signal?: AbortSignal,
  ): Promise<{ readonly keys: readonly { keyId: string; kinds: readonly string[] }[] }>;
  /** `isSolana` says that a message is a Solana transaction, whose signature only one party remembers. */
  sign(params: SignParams, signal: AbortSignal | undefined, isSolana?: boolean): Promise<SdkSignResult>;
  /** Creates a durable request, and returns without waiting for its result. */
  detach(params: SignParams, signal: AbortSignal | undefined): Promise<DetachedRequest>;
  /** Waits for the result of a durable request, even across a restart of the daemon. */
  wait(id: string, signal: AbortSignal | undefined): Promise<SdkSignResult>;
  request(id: string, signal?: AbortSignal): Promise<LastingRequest>;
  /** Returns one page of the durable requests. */
  requests(
    filter: RequestFilter,
    signal?: AbortSignal,
  ): Promise<{ readonly requests: LastingRequest[]; readonly more?: true | undefined }>;
  cancel(id: string, reason: string | undefined, signal?: AbortSignal): Promise<unknown>;
  /** Runs one of the daemon's commands for payments. */
  payments<N extends keyof PaymentAnswers>(
    command: N,
    params: object,
    signal?: AbortSignal,
  ): Promise<PaymentAnswers[N]>;
}

/**
 * The hint for the error that the SDK throws if it loses the daemon while waiting for a durable request, and
 * cannot reconnect.
 */
export const WAIT_AGAIN = 'the request goes on: when the daemon is back, call `service.wait` with its id';

/**
 * The state of a request. `waiting` and `running` mean that the request is open: it has not ended yet. All
 * other states are final: see docs/develop/requests.md.
 */
export type RequestState = (typeof REQUEST_STATES)[number];

/** A request that continues to run after the call that created it has returned. */
export interface DetachedRequest {
  /** The request id, as 64 hex digits. */
  readonly id: string;
  readonly state: RequestState;
}

/**
 * A durable request, which survives restarts of the daemon. It may still be open, or it may have ended. Times
 * are in ISO 8601 format.
 */
export interface LastingRequest extends DetachedRequest {
  readonly operation: string;
  /** A one-line description of the request. */
  readonly summary: string;
  /** The id of the key. */
  readonly key?: string | undefined;
  readonly client?: string | undefined;
  readonly note?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  /** The time at which the request was created. */
  readonly since: string;
  readonly ended?: string | undefined;
  /** The time at which the daemon discards the request and its result. Set once the request has ended. */
  readonly until?: string | undefined;
  /**
   * For a request that was made through the JSON-RPC method `eth_sendTransaction`: the transaction, once it
   * is signed.
   */
  readonly transaction?: SentTransaction | undefined;
}

export interface RequestFilter {
  readonly state?: RequestState | undefined;
  /** The name or id of a key. */
  readonly key?: string | undefined;
  /** List only the requests that were created after the request with this id. */
  readonly after?: string | undefined;
}

/** The HTTPS address of a daemon, with the credentials of an API client. */
export interface HttpsAddress {
  /** The daemon's URL, such as `https://localhost:8443`, or `https://gateway.example/mpc` behind a proxy. */
  readonly url: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /**
   * The certificate of the CA that issued the daemon's certificate, in PEM format. Defaults to the CAs that
   * Node.js trusts.
   */
  readonly ca?: string | undefined;
}

/**
 * The address of a daemon, with the credentials of an API client as a single secret. The URL normally uses
 * HTTPS. For the throw-away cluster of `ecdsa-mpc dev`, it may be `http://127.0.0.1:PORT`.
 */
export interface ApiAddress extends Pick<HttpsAddress, 'url' | 'ca'> {
  /** The client's bearer token: its access key id and its secret access key, joined by a dot. */
  readonly secret: string;
}

/** The HTTPS address of a daemon, for an API client that has an OIDC identity in place of a secret. */
export interface TokenAddress extends Pick<HttpsAddress, 'url' | 'ca'> {
  /**
   * The OIDC token, or a function that gets a new one. The SDK calls it at first, and whenever the daemon
   * refuses the last token. Give a function if approvers may take longer than a token lasts.
   */
  readonly token: string | (() => string | Promise<string>);
}

export type NetworkAddress = HttpsAddress | ApiAddress | TokenAddress;

export interface PublicKeyDetails {
  readonly keyId: string;
  readonly curve: string;
  /** The public key in hex: uncompressed SEC 1 format, or RFC 8032 format for Ed25519. */
  readonly publicKey: string;
  readonly pem: string;
  readonly path?: string | undefined;
  readonly solana?: string | undefined;
  readonly ethereum?: string | undefined;
  readonly bitcoin?: string | undefined;
  readonly network?: string | undefined;
  readonly xpub?: string | undefined;
  readonly fingerprint?: string | undefined;
  readonly descriptors?: Descriptors | undefined;
  readonly keyExpression?: string | undefined;
  readonly internalKey?: string | undefined;
  readonly outputKey?: string | undefined;
}

/**
 * Output descriptors, with checksums, with which a Bitcoin wallet can watch a key. A key that was created by
 * version 0.1.0 has only `address`.
 */
export interface Descriptors {
  /** The descriptor for the receiving addresses, which are the derived keys 0/0, 0/1, and so on. */
  readonly receive?: string | undefined;
  /** The descriptor for the change addresses, which are the derived keys 1/0, 1/1, and so on. */
  readonly change?: string | undefined;
  /** One descriptor for both the receiving and the change addresses (BIP-389). */
  readonly wallet?: string | undefined;
  /** The descriptor for the single address of the key itself. */
  readonly address: string;
}

export interface SignParams {
  readonly key: string;
  readonly items: {
    readonly kind: string | undefined;
    readonly message: Uint8Array;
    readonly path: string | undefined;
  }[];
  readonly note?: string | undefined;
  readonly idempotencyKey?: string | undefined;
}

export interface SdkSignResult {
  /**
   * The signatures, with `r` and `s` in hex. Undefined if the request named another party as the receiver of
   * the signatures.
   */
  readonly signatures?:
    | readonly { readonly r: string; readonly s: string; readonly recovery?: number | undefined }[]
    | undefined;
}
