/**
 * Posts one message to a webhook, without following redirects. If the webhook has a secret, the message is
 * signed according to Standard Webhooks (https://www.standardwebhooks.com, scheme `v1`).
 */
import { createHmac } from 'node:crypto';
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { Clock } from '../../core/clock.js';
import { agentFor, type HttpProxy } from '../../network/http-proxy.js';
import { validSecrets } from '../../service/clients/rotation.js';
import type { Webhook } from '../../service/clients/webhook.js';

/** The time limit of one attempt, from the DNS lookup to the end of the response. */
export const ATTEMPT_MILLIS = 15_000;
/**
 * The maximum number of response bytes that are read. They are discarded, because only the status matters.
 */
const MAX_ANSWER_BYTES = 64 * 1024;

export interface WebhookMessage {
  /** The message id, which is the same in all attempts. */
  readonly id: string;
  readonly body: string;
}

/**
 * Posts the message. Resolves to the HTTP status. If there was no response, resolves to a text that says why.
 * This text never contains any part of the URL.
 */
export function post(
  { url, secret, oldSecrets = [], ca }: Pick<Webhook, 'url' | 'ca'> & Partial<Webhook>,
  { id, body }: WebhookMessage,
  clock: Clock,
  signal: AbortSignal,
  proxy?: HttpProxy,
): Promise<number | string> {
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
    let outcome: number | string | undefined;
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
      outcome ??= 'no answer in time';
      request.destroy();
    });
    request.on('response', (response) => {
      outcome = response.statusCode;
      response.resume();
    });
    // Count all bytes on the socket and not only the body, because a receiver could send interim responses,
    // such as status 102, forever.
    request.on('socket', (socket) => {
      let bytes = 0;
      socket.on('data', ({ length }: Buffer) => {
        bytes += length;
        if (bytes <= MAX_ANSWER_BYTES) return;
        outcome ??= 'too long an answer';
        request.destroy();
      });
    });
    request.on('error', ({ code }: NodeJS.ErrnoException) => {
      outcome ??= code;
    });
    request.on('close', () => {
      timer[Symbol.dispose]();
      resolve(outcome ?? 'no answer');
    });
    request.end(body);
  });
}
