/**
 * Posts one message to a webhook, without following redirects. If the webhook has a secret, the message is
 * signed according to Standard Webhooks (https://www.standardwebhooks.com, scheme `v1`).
 */
import { createHmac } from 'node:crypto';
import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { Clock } from '../../../core/clock.js';
import { jsonOf } from '../../../core/json.js';
import { agentFor, type HttpProxy } from '../../../signer/network/http-proxy.js';
import { validSecrets } from '../../../signer/service/clients/rotation.js';
import type { Webhook } from '../../../signer/service/clients/webhook.js';

/** The time limit of one attempt, from the DNS lookup to the end of the response. */
export const ATTEMPT_MILLIS = 15_000;
const MAX_ANSWER_BYTES = 64 * 1024;

export interface WebhookMessage {
  /** The message id, which is the same in all attempts. */
  readonly id: string;
  readonly body: string;
}

export interface WebhookAnswer {
  readonly status: number;
  /** How long the receiver asks to be left alone. */
  readonly retryAfterMillis?: number | undefined;
  /** The start of the body. It may repeat the URL, so it must not be shown. */
  readonly body: string;
}

/** The receiver's answer, or a text that says why there was none. The text has no part of the URL. */
export type PostResult = WebhookAnswer | string;

/** Returns a field of an answer's body, if the body is a JSON object. */
export function fieldOf(body: string, name: string): unknown {
  try {
    return Object(jsonOf(body, 'the answer', 'CONFIG'))[name];
  } catch {
    return undefined;
  }
}

/**
 * Reads `Retry-After`, which is a number of seconds or a date (RFC 9110, 10.2.3), and Discord's `retry_after`
 * in the body. If both are there, the shorter time counts, because Discord is known to give one of the two in
 * milliseconds.
 */
function retryAfterOf({ headers, statusCode }: IncomingMessage, body: string, now: Date): number | undefined {
  const header = headers['retry-after'] ?? '';
  // All dates of HTTP are in GMT, but the oldest of its three forms does not say so.
  const millisOf = (date = ''): number => Date.parse(date.replace(/ \d{4}$/, '$& GMT'));
  // A date is compared with the receiver's own clock, if the answer shows it.
  const fromHeader = /^\d+(\.\d+)?$/.test(header)
    ? 1_000 * Number(header)
    : millisOf(header) - (millisOf(headers.date) || now.getTime());
  const seconds = statusCode === 429 ? fieldOf(body, 'retry_after') : undefined;
  const times = [fromHeader, typeof seconds === 'number' ? 1_000 * seconds : 0].filter((each) => each > 0);
  return times.length === 0 ? undefined : Math.min(...times);
}

export function post(
  { url, secret, oldSecrets = [], ca }: Pick<Webhook, 'url' | 'ca'> & Partial<Webhook>,
  { id, body }: WebhookMessage,
  clock: Clock,
  signal: AbortSignal,
  proxy?: HttpProxy,
): Promise<PostResult> {
  const timestamp = Math.floor(clock.now().getTime() / 1000);
  // During a rotation each valid secret signs, so the receiver can switch at any time.
  const signature =
    secret &&
    validSecrets({ secret, oldSecrets }, clock.now())
      .map(
        ({ bytes }) =>
          `v1,${createHmac('sha256', bytes).update(`${id}.${timestamp}.${body}`).digest('base64')}`,
      )
      .join(' ');
  const headers = {
    'content-type': 'application/json',
    'content-length': Buffer.byteLength(body),
    'user-agent': 'ecdsa-mpc',
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    ...(signature && { 'webhook-signature': signature }),
  };
  return new Promise((resolve) => {
    let failure: string | undefined;
    let response: IncomingMessage | undefined;
    let text = '';
    const request = (url.startsWith('https:') ? requestHttps : requestHttp)(url, {
      method: 'POST',
      headers,
      signal,
      agent: agentFor(new URL(url), proxy, signal),
      ca: ca ?? undefined,
      // Always verify the certificate, even if `NODE_TLS_REJECT_UNAUTHORIZED` is set to 0.
      rejectUnauthorized: true,
    });
    const timer = clock.after(ATTEMPT_MILLIS, () => {
      failure ??= 'no answer in time';
      request.destroy();
    });
    request.on('response', (received) => {
      response = received.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
      });
    });
    // Count all bytes on the socket and not only the body, because a receiver could send interim responses,
    // such as status 102, forever.
    request.on('socket', (socket) => {
      let bytes = 0;
      socket.on('data', ({ length }: Buffer) => {
        bytes += length;
        if (bytes <= MAX_ANSWER_BYTES) return;
        failure ??= 'too long an answer';
        request.destroy();
      });
    });
    request.on('error', ({ code }: NodeJS.ErrnoException) => {
      failure ??= code;
    });
    request.on('close', () => {
      timer[Symbol.dispose]();
      if (response === undefined) return resolve(failure ?? 'no answer');
      const retryAfterMillis = retryAfterOf(response, text, clock.now());
      resolve({ status: response.statusCode!, retryAfterMillis, body: text });
    });
    request.end(body);
  });
}
