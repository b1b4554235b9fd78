/**
 * The SDK's HTTPS transport, which calls a daemon as one of its API clients. There may be a proxy in between,
 * so a response does not necessarily come from the daemon.
 */

import {
  type Agent,
  type IncomingHttpHeaders,
  type IncomingMessage,
  request as plainRequest,
} from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { z } from 'zod';
import { checkArgument } from '../../core/arguments.js';
import { CollectedBytes } from '../../core/collected-bytes.js';
import { ERROR_CODES, type ErrorCode, MpcError } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { printable } from '../../core/untrusted.js';
import { CURVE_NAMES } from '../../mpc/crypto/curve/names.js';
import { connectOptions } from '../../signer/network/connect-options.js';
import { REQUEST_STATES } from '../../signer/public-types/request-states.js';
import { TRANSACTION_STATES } from '../../signer/public-types/sent-transaction.js';
import { isUnanswered, MAX_UNREACHABLE_MILLIS, pollUntilEnded, unanswered } from '../endpoints/poll.js';
import { type Credential, credentialOf, hasSecret } from './credential.js';
import {
  type DetachedRequest,
  type Endpoint,
  type LastingRequest,
  type NetworkAddress,
  type PublicKeyDetails,
  type RequestFilter,
  type SdkSignResult,
  type SignParams,
  WAIT_AGAIN,
} from './endpoint.js';
import { PAYMENT_ANSWERS } from './payment-answers.js';
import type { PaymentAnswers } from './payment-types.js';

/**
 * The maximum size of a response. A response with 64 signatures is 30 KiB, and a page of requests is up to
 * 400 KiB.
 */
const MAX_ANSWER_BYTES = 1024 * 1024;
/** The same for payments. The dry run of 1,000 payments with long notes takes several MiB. */
const MAX_PAYMENTS_ANSWER_BYTES = 16 * 1024 * 1024;
/**
 * How long the daemon may delay a response while it waits for approvals (long polling). After a response has
 * been lost, the SDK switches from `usual` to `short`, in case a proxy has timed out during the delay.
 */
const WAIT_SECONDS = { usual: 30, short: 5 };
/** A connection that receives no data for this long is treated as dead. */
const IDLE_TIMEOUT_MILLIS = 90_000;

// The schemas below accept unknown fields, because a newer daemon may send more fields.
const scalar = z.string().regex(/^[0-9a-f]{64}$/);
const text = z.string().optional();
const publicKeyDetails = z.looseObject({
  keyId: z.string(),
  curve: z.enum(CURVE_NAMES),
  publicKey: z.string().regex(/^(?:04[0-9a-f]{64})?[0-9a-f]{64}$/),
  pem: z.string(),
  path: z.string().optional(),
  solana: text,
  ethereum: text,
  bitcoin: text,
  network: text,
  xpub: text,
  fingerprint: text,
  descriptors: z.looseObject({ receive: text, change: text, wallet: text, address: z.string() }).optional(),
  keyExpression: text,
  internalKey: scalar.optional(),
  outputKey: scalar.optional(),
});
const keyList = z.object({ keys: z.array(z.object({ keyId: z.string(), kinds: z.array(z.string()) })) });
const signature = z.union([
  z.object({ r: scalar, s: scalar, recovery: z.int().min(0).max(3) }),
  z.object({ r: scalar, s: scalar, signature: z.string().length(128) }),
]);
const signatures = z.array(signature).min(1);
const requestId = z.string().regex(/^[\w-]{1,100}$/);
const state = z.enum(REQUEST_STATES);
const progress = z.union([
  z.object({ signatures }),
  z.object({ event: z.literal('result'), signatures: z.undefined().optional() }),
  z.object({ request: requestId }),
]);
const detached = z.object({ request: requestId, state });
const durableRequest = z.object({
  ...{ id: requestId, state, operation: z.string(), summary: z.string(), since: z.string() },
  ...{ key: text, client: text, note: text, idempotencyKey: text, ended: text, until: text },
  transaction: z
    .looseObject({ hash: z.string(), nonce: z.number(), state: z.enum(TRANSACTION_STATES) })
    .optional(),
});
const durableList = z.object({ requests: z.array(durableRequest), more: z.literal(true).optional() });
const cancelled = z.object({ event: z.literal('cancelled') });
const failure = z.looseObject({
  code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
  message: z.string(),
  hint: z.string().optional(),
  culprits: z.array(z.string()).default([]),
  /** The request's final state. Set only if the error is the result of a durable request. */
  state: z.string().optional(),
  request: z.string().optional(),
});

interface HttpCall {
  readonly method: 'GET' | 'POST';
  /** The path, relative to the daemon's URL. */
  readonly path: string;
  readonly body?: object;
  readonly signal?: AbortSignal | undefined;
  readonly maxBytes?: number;
}

interface HttpReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The response body, or an empty string if the body is too long. */
  readonly text: string;
}

/**
 * The errors with which a daemon says that it is temporarily unable to answer. Such an error does not mean
 * that a durable request has ended.
 */
const busyErrors = new WeakSet<MpcError>();

const lostResponseError = (message: string, hint: string, cause?: unknown): MpcError =>
  unanswered(new MpcError('UNREACHABLE', message, { hint, cause }));

/**
 * Calls a daemon over HTTPS. Every method throws the daemon's error if the call fails, `UNREACHABLE` if no
 * response from a daemon arrives, and the abort reason if the signal is aborted.
 */
export class HttpsEndpoint implements Endpoint {
  /**
   * The origin and path of the daemon's URL, without a trailing slash. It contains no credentials, because it
   * appears in error messages.
   */
  readonly base: string;
  readonly #credential: Credential;
  readonly #ca: string | undefined;
  readonly #agentFor: ((url: URL, signal: AbortSignal | undefined) => Agent) | undefined;

  /**
   * Throws `USAGE` if the address is invalid. `agentFor` returns the agent for one call, in place of the
   * global agent of Node.js.
   */
  constructor(address: NetworkAddress, agentFor?: (url: URL, signal: AbortSignal | undefined) => Agent) {
    const { url, ca } = address;
    const parsed = URL.canParse(url) ? new URL(url) : undefined;
    const isLocal = hasSecret(address) && parsed?.protocol === 'http:' && parsed.hostname === '127.0.0.1';
    checkArgument(
      parsed?.protocol === 'https:' || isLocal,
      'the url of the daemon is missing, or does not begin with https://',
      'give a url such as https://localhost:8443, a control socket, or the { url, secret } of `ecdsa-mpc dev`',
    );
    const path = parsed.pathname.replace(/\/+$/, '');
    // Drop a path of just `/v1`. That is the prefix of the daemon's own routes, and not the path of a proxy.
    this.base = parsed.origin + (path === '/v1' ? '' : path);
    this.#credential = credentialOf(address);
    this.#ca = ca;
    this.#agentFor = agentFor;
  }

  publicKey(
    key: string | undefined,
    path: string | undefined,
    signal?: AbortSignal,
  ): Promise<PublicKeyDetails> {
    return this.#call(publicKeyDetails, {
      method: 'POST',
      path: '/v1/public-key',
      body: { key, path },
      signal,
    });
  }

  keys(after: string, signal?: AbortSignal): Promise<z.output<typeof keyList>> {
    return this.#call(keyList, { method: 'POST', path: '/v1/keys', body: { after }, signal });
  }

  async sign(params: SignParams, signal: AbortSignal | undefined): Promise<SdkSignResult> {
    const answer = await this.#call(progress, {
      method: 'POST',
      path: '/v1/sign',
      body: bodyOf(params),
      signal,
    });
    if (!('request' in answer)) return answer;
    return await this.#waitFor(answer.request, signal);
  }

  async detach(params: SignParams, signal: AbortSignal | undefined): Promise<DetachedRequest> {
    const body = { ...bodyOf(params), detach: true };
    const { request: id, state } = await this.#call(detached, {
      method: 'POST',
      path: '/v1/sign',
      body,
      signal,
    });
    return { id, state };
  }

  wait(id: string, signal: AbortSignal | undefined): Promise<SdkSignResult> {
    return this.#waitFor(id, signal);
  }

  request(id: string, signal?: AbortSignal): Promise<LastingRequest> {
    return this.#call(durableRequest, { method: 'POST', path: '/v1/request-state', body: { id }, signal });
  }

  requests(filter: RequestFilter, signal?: AbortSignal): Promise<z.output<typeof durableList>> {
    return this.#call(durableList, { method: 'POST', path: '/v1/lasting-requests', body: filter, signal });
  }

  cancel(id: string, reason: string | undefined, signal?: AbortSignal): Promise<unknown> {
    return this.#call(cancelled, { method: 'POST', path: '/v1/cancel', body: { id, reason }, signal });
  }

  /** The id goes into the body, because URL parsers and proxies change `..` and `a/b` in a path. */
  payments<N extends keyof PaymentAnswers>(
    command: N,
    params: object,
    signal?: AbortSignal,
  ): Promise<PaymentAnswers[N]> {
    const query = new URLSearchParams(
      Object.entries(params).filter(([, value]) => ['string', 'number'].includes(typeof value)),
    );
    // `POST /v1/payments` makes a payment, so the list has only its GET route.
    const call: HttpCall =
      command === 'payments'
        ? { method: 'GET', path: `/v1/payments?${query}` }
        : { method: 'POST', path: `/v1/${command}`, body: params };
    return this.#call(PAYMENT_ANSWERS[command], { ...call, signal, maxBytes: MAX_PAYMENTS_ANSWER_BYTES });
  }

  /** Polls until the request has ended. */
  #waitFor(id: string, signal: AbortSignal | undefined): Promise<SdkSignResult> {
    let seconds = WAIT_SECONDS.usual;
    const ask = async (): Promise<SdkSignResult | undefined> => {
      const path = `/v1/requests/${id}?wait=${seconds}`;
      const answer = await this.#call(progress, { method: 'GET', path, signal });
      return 'request' in answer ? undefined : answer;
    };
    return pollUntilEnded(ask, {
      outlook: `the request ${id} may still be signed`,
      signal,
      awayMillis: MAX_UNREACHABLE_MILLIS,
      hint: WAIT_AGAIN,
      isLost: (error) => isUnanswered(error) || busyErrors.has(error),
      away: () => {
        seconds = WAIT_SECONDS.short;
      },
    });
  }

  async #send(
    { method, path, body, signal, maxBytes = MAX_ANSWER_BYTES }: HttpCall,
    bearer: string,
  ): Promise<HttpReply> {
    const headers = {
      authorization: `Bearer ${bearer}`,
      ...(body && { 'content-type': 'application/json' }),
    };
    const agent = this.#agentFor?.(new URL(this.base), signal);
    const options = {
      ...connectOptions(),
      method,
      headers,
      agent,
      ca: this.#ca || undefined,
      signal,
      timeout: IDLE_TIMEOUT_MILLIS,
    };
    return await exchange(this.base + path, options, body && JSON.stringify(body), maxBytes).catch(
      (cause) => {
        signal?.throwIfAborted();
        throw lostResponseError(
          `no answer from ${this.base} (${printable(cause.message || String(cause.code), 100)})`,
          "check the url, and that the daemon runs with `api` in its settings; to trust its certificate, give the cluster's rootCA.pem as `ca`",
          cause,
        );
      },
    );
  }

  /** A failure counts as a lost response, so that a wait outlasts a short outage of the token's issuer. */
  #bearer(): Promise<string> {
    return this.#credential.bearer().catch((cause) => {
      if (cause instanceof MpcError) throw cause;
      throw lostResponseError('the function `token` has failed', 'its error is the cause of this one', cause);
    });
  }

  async #call<T>(schema: z.ZodType<T>, call: HttpCall): Promise<T> {
    const bearer = await this.#bearer();
    let reply = await this.#send(call, bearer);
    // A call that is not authenticated has had no effect, so it is safe to repeat.
    if (reply.status === 401 && this.#credential.refused(bearer))
      reply = await this.#send(call, await this.#bearer());
    const value = jsonOf(reply.text, `the answer from ${this.base}`, 'UNREACHABLE');
    const { data: answer } = schema.safeParse(value);
    if (reply.status < 300 && answer !== undefined) return answer;
    const { data: error } = failure.safeParse(value);
    if (reply.status < 400 || error === undefined) throw unexpectedReplyError(this.base, reply);
    const thrown = new MpcError(error.code, error.message, {
      hint: error.hint,
      culprits: error.culprits,
      request: error.code === 'UNDECIDED' ? error.request : undefined,
    });
    if (reply.status === 503 && error.state === undefined) busyErrors.add(thrown);
    throw thrown;
  }
}

const bodyOf = ({ items, ...params }: SignParams): object => ({
  ...params,
  items: items.map((item) => ({ ...item, message: Buffer.from(item.message).toString('base64') })),
});

/** Sends one HTTP request, and returns the response. Rejects with the underlying network error. */
function exchange(
  url: string,
  options: RequestOptions,
  body: string | undefined,
  maxBytes: number,
): Promise<HttpReply> {
  return new Promise((resolve, reject) => {
    let isAnswered = false;
    const sent = (url.startsWith('http:') ? plainRequest : request)(url, options, (response) => {
      isAnswered = true;
      resolve(replyOf(response, maxBytes));
    });
    sent.on('timeout', () => sent.destroy(new Error(`silent for ${IDLE_TIMEOUT_MILLIS / 1000} seconds`)));
    sent.on('error', (error: NodeJS.ErrnoException) => {
      // A server may close a keep-alive connection just as it is being reused. Send the HTTP request again in
      // that case. This is safe: if a `sign` call arrives twice, the daemon reuses the outcome of the first
      // one.
      if (!isAnswered && sent.reusedSocket && error.code === 'ECONNRESET')
        resolve(exchange(url, options, body, maxBytes));
      else reject(error);
    });
    sent.end(body);
  });
}

async function replyOf(response: IncomingMessage, maxBytes: number): Promise<HttpReply> {
  const { statusCode: status = 0, headers } = response;
  const body = new CollectedBytes();
  for await (const chunk of response) {
    if (body.length + chunk.length > maxBytes) return { status, headers, text: '' };
    body.add(chunk);
  }
  return { status, headers, text: new TextDecoder().decode(body.take()) };
}

/**
 * Returns the error for a response that cannot come from a daemon. Redirects are not followed, because that
 * would send the secret to another address.
 */
function unexpectedReplyError(base: string, { status, headers }: HttpReply): MpcError {
  const { location, 'content-type': type = 'no content type' } = headers;
  if (status >= 300 && status < 400 && location !== undefined)
    return lostResponseError(
      `${base} redirects to ${printable(location, 200)} (status ${status})`,
      'give the url at which the daemon itself answers',
    );
  return lostResponseError(
    `the answer from ${base} is not that of a daemon (status ${status}, ${printable(type, 60)})`,
    status === 413
      ? 'let the proxy take bodies of 1.5 MB'
      : 'check the url with its path, and that a proxy there reaches the daemon',
  );
}
