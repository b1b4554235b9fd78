/** What the package needs of a way to a daemon. The types stand alone, so that a user's compiler reads no inner ones. */

import type { REQUEST_STATES } from '../core/request-states.js';
import type { SentTransaction } from '../core/sent-transaction.js';

export interface Endpoint {
  publicKey(key: string | undefined, path: string | undefined): Promise<KeyFacts>;
  /** One page of the keys whose ids come after `after`. */
  keys(after: string): Promise<{ readonly keys: readonly { keyId: string; kinds: readonly string[] }[] }>;
  sign(order: SignOrder, signal: AbortSignal | undefined): Promise<Signed>;
  /** Makes a lasting request, and does not wait for its end. */
  detach(order: SignOrder, signal: AbortSignal | undefined): Promise<DetachedRequest>;
  /** Waits for the result of a lasting request, also while the daemon restarts. */
  wait(id: string, signal: AbortSignal | undefined): Promise<Signed>;
  request(id: string, signal?: AbortSignal): Promise<LastingRequest>;
  /** One page of the list. */
  requests(
    filter: RequestFilter,
  ): Promise<{ readonly requests: LastingRequest[]; readonly more?: true | undefined }>;
  cancel(id: string, reason: string | undefined): Promise<unknown>;
}

/** The hint of the error when a daemon stays away while its lasting request is open. */
export const WAIT_AGAIN = 'the request goes on: when the daemon is back, call `service.wait` with its id';

/** A request is open while it is `waiting` or `running`. All other states are final: see docs/develop/requests.md. */
export type RequestState = (typeof REQUEST_STATES)[number];

/** A request that goes on without its caller. */
export interface DetachedRequest {
  /** 64 hex digits. */
  readonly id: string;
  readonly state: RequestState;
}

/** A request that outlasts restarts, open or ended. Times are ISO 8601. */
export interface LastingRequest extends DetachedRequest {
  readonly operation: string;
  /** One line that says what is asked for. */
  readonly summary: string;
  /** The id of the key. */
  readonly key?: string | undefined;
  readonly client?: string | undefined;
  readonly note?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly since: string;
  readonly ended?: string | undefined;
  /** When the daemon forgets the ended request. */
  readonly until?: string | undefined;
  /** Of a request of `eth_sendTransaction`, once it is signed. */
  readonly transaction?: SentTransaction | undefined;
}

export interface RequestFilter {
  readonly state?: RequestState | undefined;
  /** The name or id of a key. */
  readonly key?: string | undefined;
  /** Only requests that were made after the one with this id. */
  readonly after?: string | undefined;
}

/** The address where a daemon serves applications, and the secrets of a client. */
export interface HttpsAddress {
  /** The daemon's URL, such as `https://localhost:8443`, or `https://gateway.example/mpc` behind a proxy. */
  readonly url: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** PEM of the authority that issued the daemon's certificate. Default: those that Node.js trusts. */
  readonly ca?: string | undefined;
}

/** The same with one secret. The URL may also be that of a local cluster, `http://127.0.0.1:PORT`. */
export interface ApiAddress extends Pick<HttpsAddress, 'url' | 'ca'> {
  /** The bearer token of a client: its access key id, a dot, and its secret access key. */
  readonly secret: string;
}

export interface KeyFacts {
  readonly keyId: string;
  readonly curve: string;
  /** SEC 1 uncompressed, hex. */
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

/** Output descriptors with their checksums, from which a Bitcoin wallet watches a key. A key of version 0.1.0 has only `address`. */
export interface Descriptors {
  /** The keys 0/0, 0/1, … below the key. */
  readonly receive?: string | undefined;
  /** The keys 1/0, 1/1, … */
  readonly change?: string | undefined;
  /** Both in one descriptor (BIP-389). */
  readonly wallet?: string | undefined;
  /** The one address of the key itself. */
  readonly address: string;
}

export interface SignOrder {
  readonly key: string;
  readonly items: {
    readonly kind: string | undefined;
    readonly message: Uint8Array;
    readonly path: string | undefined;
  }[];
  readonly note?: string | undefined;
  readonly idempotencyKey?: string | undefined;
}

export interface Signed {
  /** `r` and `s` are hex. Missing when another party was the receiver. */
  readonly signatures?:
    | readonly { readonly r: string; readonly s: string; readonly recovery?: number | undefined }[]
    | undefined;
}
