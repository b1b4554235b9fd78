/** Asks a daemon over HTTPS, as one of its clients. A proxy may stand between, and may answer in the daemon's place. */

import { type IncomingHttpHeaders, type IncomingMessage, request as plainRequest } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { z } from 'zod';
import { CollectedBytes } from '../core/collected-bytes.js';
import { ERROR_CODES, type ErrorCode, MpcError } from '../core/errors.js';
import { jsonOf } from '../core/json.js';
import { REQUEST_STATES } from '../core/request-states.js';
import { TRANSACTION_STATES } from '../core/sent-transaction.js';
import { printable } from '../core/untrusted.js';
import { CURVE_NAMES } from '../crypto/curve/names.js';
import { AWAY_MILLIS, keepAsking } from '../endpoints/keep-asking.js';
import { checkArgument } from './arguments.js';
import {
  type ApiAddress,
  type DetachedRequest,
  type Endpoint,
  type HttpsAddress,
  type KeyFacts,
  type LastingRequest,
  type RequestFilter,
  type Signed,
  type SignOrder,
  WAIT_AGAIN,
} from './endpoint.js';

/** Longest answer that is read. That with 64 signatures has 30 KiB, and a page of requests up to 400 KiB. */
const MAX_ANSWER_BYTES = 1024 * 1024;
/** How long the daemon may hold back an answer to wait for approvals. The short time is for proxies that give up early. */
const WAIT_SECONDS = { usual: 30, short: 5 };
/** A connection that is silent for so long is dead. */
const SILENCE_MILLIS = 90_000;
/** How long a proxy may fail while a request that does not last is open. */
const PROXY_AWAY_MILLIS = 3_500;

// A later daemon may answer with more fields.
const scalar = z.string().regex(/^[0-9a-f]{64}$/);
const text = z.string().optional();
const keyFacts = z.looseObject({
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
  z.object({ request: requestId, state: z.string().optional() }),
]);
const detached = z.object({ request: requestId, state });
const lastingRequest = z.object({
  ...{ id: requestId, state, operation: z.string(), summary: z.string(), since: z.string() },
  ...{ key: text, client: text, note: text, idempotencyKey: text, ended: text, until: text },
  transaction: z
    .looseObject({ hash: z.string(), nonce: z.number(), state: z.enum(TRANSACTION_STATES) })
    .optional(),
});
const lastingList = z.object({ requests: z.array(lastingRequest), more: z.literal(true).optional() });
const cancelled = z.object({ event: z.literal('cancelled') });
const failure = z.looseObject({
  code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
  message: z.string(),
  hint: z.string().optional(),
  culprits: z.array(z.string()).default([]),
  /** Set when the error is the end of a lasting request. */
  state: z.string().optional(),
  request: z.string().optional(),
});

interface Question {
  readonly method: 'GET' | 'POST';
  /** Below the path of the daemon's URL. */
  readonly path: string;
  readonly body?: object;
  readonly signal?: AbortSignal | undefined;
}

interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Empty for a body that is too long. */
  readonly text: string;
}

/** The errors that do not come from a daemon: its answer was lost, or something else has answered. */
const lostAnswers = new WeakSet<MpcError>();
/** The errors of a daemon that cannot answer at present. They are not the end of a lasting request. */
const busyAnswers = new WeakSet<MpcError>();

function lostAnswer(message: string, hint: string, cause?: unknown): MpcError {
  const error = new MpcError('UNREACHABLE', message, { hint, cause });
  lostAnswers.add(error);
  return error;
}

/** All methods throw the daemon's error, `UNREACHABLE` when no answer of a daemon comes, or the reason of the signal. */
export class HttpsEndpoint implements Endpoint {
  /** Origin and path, without a slash at the end. Errors show it, so it has no password. */
  readonly #base: string;
  readonly #authorization: string;
  readonly #ca: string | undefined;

  /** Throws `USAGE` for an address that cannot work. */
  constructor(address: HttpsAddress | ApiAddress) {
    const { url, ca } = address;
    const parsed = URL.canParse(url) ? new URL(url) : undefined;
    const isLocal = hasSecret(address) && parsed?.protocol === 'http:' && parsed.hostname === '127.0.0.1';
    checkArgument(
      parsed?.protocol === 'https:' || isLocal,
      'the url of the daemon is missing, or does not begin with https://',
      'give a url such as https://localhost:8443, a control socket, or the { url, secret } of `ecdsa-mpc dev`',
    );
    const path = parsed.pathname.replace(/\/+$/, '');
    // `/v1` alone is the beginning of the daemon's own routes, and no place behind a proxy.
    this.#base = parsed.origin + (path === '/v1' ? '' : path);
    this.#authorization = `Bearer ${tokenOf(address)}`;
    this.#ca = ca;
  }

  publicKey(key: string | undefined, path: string | undefined): Promise<KeyFacts> {
    return this.#ask(keyFacts, { method: 'POST', path: '/v1/public-key', body: { key, path } });
  }

  keys(after: string): Promise<z.output<typeof keyList>> {
    return this.#ask(keyList, { method: 'POST', path: '/v1/keys', body: { after } });
  }

  async sign(order: SignOrder, signal: AbortSignal | undefined): Promise<Signed> {
    const answer = await this.#ask(progress, {
      method: 'POST',
      path: '/v1/sign',
      body: bodyOf(order),
      signal,
    });
    if (!('request' in answer)) return answer;
    return await this.#waitFor(answer.request, signal, answer.state !== undefined);
  }

  async detach(order: SignOrder, signal: AbortSignal | undefined): Promise<DetachedRequest> {
    const body = { ...bodyOf(order), detach: true };
    const { request: id, state } = await this.#ask(detached, {
      method: 'POST',
      path: '/v1/sign',
      body,
      signal,
    });
    return { id, state };
  }

  wait(id: string, signal: AbortSignal | undefined): Promise<Signed> {
    return this.#waitFor(id, signal, true);
  }

  request(id: string, signal?: AbortSignal): Promise<LastingRequest> {
    return this.#ask(lastingRequest, { method: 'POST', path: '/v1/request-state', body: { id }, signal });
  }

  requests(filter: RequestFilter): Promise<z.output<typeof lastingList>> {
    return this.#ask(lastingList, { method: 'POST', path: '/v1/lasting-requests', body: filter });
  }

  cancel(id: string, reason: string | undefined): Promise<unknown> {
    return this.#ask(cancelled, { method: 'POST', path: '/v1/cancel', body: { id, reason } });
  }

  /** Asks until the request has ended. A daemon of version 0.2 names no state, and none of its requests `lasts`. */
  #waitFor(id: string, signal: AbortSignal | undefined, lasts: boolean): Promise<Signed> {
    let seconds = WAIT_SECONDS.usual;
    const ask = async (): Promise<Signed | undefined> => {
      const path = `/v1/requests/${id}?wait=${seconds}`;
      const answer = await this.#ask(progress, { method: 'GET', path, signal });
      return 'request' in answer ? undefined : answer;
    };
    return keepAsking(id, ask, {
      signal,
      awayMillis: lasts ? AWAY_MILLIS : PROXY_AWAY_MILLIS,
      hint: lasts
        ? WAIT_AGAIN
        : 'repeat the call: within ten minutes of its end, the daemon answers with that request',
      isLost: (error) => lostAnswers.has(error) || (lasts && busyAnswers.has(error)),
      away: () => {
        seconds = WAIT_SECONDS.short;
      },
    });
  }

  async #ask<T>(schema: z.ZodType<T>, { method, path, body, signal }: Question): Promise<T> {
    const headers = {
      authorization: this.#authorization,
      ...(body && { 'content-type': 'application/json' }),
    };
    const options = { method, headers, ca: this.#ca || undefined, signal, timeout: SILENCE_MILLIS };
    const reply = await exchange(this.#base + path, options, body && JSON.stringify(body)).catch((cause) => {
      signal?.throwIfAborted();
      throw lostAnswer(
        `no answer from ${this.#base} (${printable(cause.message || String(cause.code), 100)})`,
        'see that a daemon serves applications there, and that its authority is trusted',
        cause,
      );
    });
    const value = jsonOf(reply.text, `the answer from ${this.#base}`, 'UNREACHABLE');
    const { data: answer } = schema.safeParse(value);
    if (reply.status < 300 && answer !== undefined) return answer;
    const { data: error } = failure.safeParse(value);
    if (reply.status < 400 || error === undefined) throw strangeReply(this.#base, reply);
    const thrown = new MpcError(error.code, error.message, {
      hint: error.hint,
      culprits: error.culprits,
      request: error.code === 'UNDECIDED' ? error.request : undefined,
    });
    if (reply.status === 503 && error.state === undefined) busyAnswers.add(thrown);
    throw thrown;
  }
}

const hasSecret = (address: HttpsAddress | ApiAddress): address is ApiAddress =>
  'secret' in address && (address as Partial<HttpsAddress>).secretAccessKey === undefined;

/** The bearer token. Throws `USAGE` for one that cannot be valid. */
function tokenOf(address: HttpsAddress | ApiAddress): string {
  if (hasSecret(address)) {
    checkArgument(
      typeof address.secret === 'string' && /^\w+\.[!-~]+$/.test(address.secret.trim()),
      'secret is missing, or does not have the form ID.SECRET',
      'join the access key id and the secret access key of `ecdsa-mpc clients add` with a dot',
    );
    return address.secret.trim();
  }
  const { accessKeyId, secretAccessKey } = address;
  for (const [name, value] of Object.entries({ accessKeyId, secretAccessKey }))
    checkArgument(
      typeof value === 'string' && /^[!-~]+$/.test(value.trim()),
      `${name} is missing, or has invalid characters`,
      'give the value as `ecdsa-mpc clients add` has shown it',
    );
  return `${accessKeyId.trim()}.${secretAccessKey.trim()}`;
}

const bodyOf = ({ items, ...order }: SignOrder): object => ({
  ...order,
  items: items.map((item) => ({ ...item, message: Buffer.from(item.message).toString('base64') })),
});

/** One request and its reply. Throws the system's error. */
function exchange(url: string, options: RequestOptions, body: string | undefined): Promise<Reply> {
  return new Promise((resolve, reject) => {
    let isAnswered = false;
    const sent = (url.startsWith('http:') ? plainRequest : request)(url, options, (response) => {
      isAnswered = true;
      resolve(replyOf(response));
    });
    sent.on('timeout', () => sent.destroy(new Error(`silent for ${SILENCE_MILLIS / 1000} seconds`)));
    sent.on('error', (error: NodeJS.ErrnoException) => {
      // A server may close a kept connection just as it is used again. All orders of the package are safe to repeat.
      if (!isAnswered && sent.reusedSocket && error.code === 'ECONNRESET')
        resolve(exchange(url, options, body));
      else reject(error);
    });
    sent.end(body);
  });
}

async function replyOf(response: IncomingMessage): Promise<Reply> {
  const { statusCode: status = 0, headers } = response;
  const body = new CollectedBytes();
  for await (const chunk of response) {
    if (body.length + chunk.length > MAX_ANSWER_BYTES) return { status, headers, text: '' };
    body.add(chunk);
  }
  return { status, headers, text: new TextDecoder().decode(body.take()) };
}

/** The error for a reply that no daemon gives. A redirection is not followed: the secret would go along. */
function strangeReply(base: string, { status, headers }: Reply): MpcError {
  const { location, 'content-type': type = 'no content type' } = headers;
  if (status >= 300 && status < 400 && location !== undefined)
    return lostAnswer(
      `${base} redirects to ${printable(location, 200)} (status ${status})`,
      'give the url at which the daemon itself answers',
    );
  return lostAnswer(
    `the answer from ${base} is not that of a daemon (status ${status}, ${printable(type, 60)})`,
    status === 413
      ? 'let the proxy take bodies of 1.5 MB'
      : 'check the url with its path, and that a proxy there reaches the daemon',
  );
}
