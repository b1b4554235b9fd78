/** Asks a daemon over HTTPS, as one of its clients. A proxy may stand between, and may answer in the daemon's place. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { CollectedBytes } from '../core/collected-bytes.js';
import { ERROR_CODES, type ErrorCode, MpcError } from '../core/errors.js';
import { jsonOf } from '../core/json.js';
import { printable } from '../core/untrusted.js';
import { checkArgument } from './arguments.js';
import type { Door, HttpsAddress, KeyFacts, Signed, SignOrder } from './door.js';

/** Longest answer that is read. That with 64 signatures has 30 KiB. */
const MAX_ANSWER_BYTES = 1024 * 1024;
/** How long the daemon may hold back an answer to wait for approvals. The short time is for proxies that give up early. */
const WAIT_SECONDS = { usual: 30, short: 5 };
/** A connection that is silent for so long is dead. */
const SILENCE_MILLIS = 90_000;
/** The pauses after each of several failures in a row to ask for an open request. */
const PAUSES_MILLIS = [250, 500, 1000, 2000];

// A later daemon may answer with more fields.
const scalar = z.string().regex(/^[0-9a-f]{64}$/);
const keyFacts = z.looseObject({
  keyId: z.string(),
  curve: z.enum(['P-256', 'secp256k1']),
  publicKey: z.string().regex(/^04[0-9a-f]{128}$/),
  pem: z.string(),
  path: z.string().optional(),
  ethereum: z.string().optional(),
});
const signatures = z.array(z.looseObject({ r: scalar, s: scalar, recovery: z.int().min(0).max(3) })).min(1);
const progress = z.union([
  z.object({ signatures }),
  z.object({ event: z.literal('result'), signatures: z.undefined().optional() }),
  z.object({ request: z.string().regex(/^[\w-]{1,100}$/) }),
]);
const failure = z.looseObject({
  code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
  message: z.string(),
  hint: z.string().optional(),
  culprits: z.array(z.string()).default([]),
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

function lostAnswer(message: string, hint: string, cause?: unknown): MpcError {
  const error = new MpcError('UNREACHABLE', message, { hint, cause });
  lostAnswers.add(error);
  return error;
}

/** All methods throw the daemon's error, `UNREACHABLE` when no answer of a daemon comes, or the reason of the signal. */
export class HttpsDoor implements Door {
  /** Origin and path, without a slash at the end. Errors show it, so it has no password. */
  readonly #base: string;
  readonly #authorization: string;
  readonly #ca: string | undefined;

  /** Throws `USAGE` for an address that cannot work. */
  constructor({ url, accessKeyId, secretAccessKey, ca }: HttpsAddress) {
    const parsed = URL.canParse(url) ? new URL(url) : undefined;
    checkArgument(
      parsed?.protocol === 'https:',
      'the url of the daemon is missing, or does not begin with https://',
      'give a url such as https://localhost:8443, or the socket of a daemon on this machine',
    );
    for (const [name, value] of Object.entries({ accessKeyId, secretAccessKey }))
      checkArgument(
        typeof value === 'string' && /^[!-~]+$/.test(value.trim()),
        `${name} is missing, or has invalid characters`,
        'give the value as `ecdsa-mpc clients add` has shown it',
      );
    const path = parsed.pathname.replace(/\/+$/, '');
    // `/v1` alone is the beginning of the daemon's own routes, and no place behind a proxy.
    this.#base = parsed.origin + (path === '/v1' ? '' : path);
    this.#authorization = `Bearer ${accessKeyId.trim()}.${secretAccessKey.trim()}`;
    this.#ca = ca;
  }

  publicKey(key: string | undefined, path: string | undefined): Promise<KeyFacts> {
    return this.#ask(keyFacts, { method: 'POST', path: '/v1/public-key', body: { key, path } });
  }

  async sign({ key, items }: SignOrder, signal: AbortSignal | undefined): Promise<Signed> {
    const encoded = items.map((item) => ({ ...item, message: Buffer.from(item.message).toString('base64') }));
    const body = { key, items: encoded };
    const answer = await this.#ask(progress, { method: 'POST', path: '/v1/sign', body, signal });
    return 'request' in answer ? await this.#waitFor(answer.request, signal) : answer;
  }

  /** Asks until the request has ended. People may take hours, and one lost answer must not end the waiting. */
  async #waitFor(id: string, signal: AbortSignal | undefined): Promise<Signed> {
    let seconds = WAIT_SECONDS.usual;
    for (let failures = 0; ; )
      try {
        const path = `/v1/requests/${id}?wait=${seconds}`;
        const answer = await this.#ask(progress, { method: 'GET', path, signal });
        if (!('request' in answer)) return answer;
        failures = 0;
      } catch (cause) {
        if (!(cause instanceof MpcError && lostAnswers.has(cause))) throw cause;
        const pause = PAUSES_MILLIS[failures];
        if (pause === undefined)
          throw new MpcError('UNREACHABLE', `the request ${id} may still be signed: ${cause.message}`, {
            hint: 'repeat the call: within ten minutes of its end, the daemon answers with that request',
            cause,
          });
        failures += 1;
        seconds = WAIT_SECONDS.short;
        await sleep(pause, undefined, { signal }).catch(() => signal?.throwIfAborted());
      }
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
    throw new MpcError(error.code, error.message, { hint: error.hint, culprits: error.culprits });
  }
}

/** One request and its reply. Throws the system's error. */
function exchange(url: string, options: RequestOptions, body: string | undefined): Promise<Reply> {
  return new Promise((resolve, reject) => {
    let isAnswered = false;
    const sent = request(url, options, (response) => {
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
