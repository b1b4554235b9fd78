/**
 * Posts one message to a webhook. With a secret, it is signed as Standard Webhooks prescribes (https://www.standardwebhooks.com, scheme `v1`). No
 * redirection is followed.
 */
import { createHmac } from 'node:crypto';
import { request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { Clock } from '../../core/clock.js';
import type { Webhook } from '../../service/clients/webhook.js';

/** How long an attempt may take, from the lookup of the host to the end of the answer. */
export const ATTEMPT_MILLIS = 15_000;
/** So much of an answer is read and thrown away. Only its status counts. */
const MAX_ANSWER_BYTES = 64 * 1024;

export interface Message {
  /** The same in all attempts. */
  readonly id: string;
  readonly body: string;
}

/** Resolves with the status of the answer, or with the reason why there is none. The reason quotes nothing of the URL. */
export function post(
  { url, secret, ca }: Omit<Webhook, 'secret'> & Partial<Webhook>,
  { id, body }: Message,
  clock: Clock,
  signal: AbortSignal,
): Promise<number | string> {
  const timestamp = Math.floor(clock.now().getTime() / 1000);
  const signature =
    secret && createHmac('sha256', secret.bytes).update(`${id}.${timestamp}.${body}`).digest('base64');
  const headers = {
    'content-type': 'application/json',
    'content-length': Buffer.byteLength(body),
    'user-agent': 'ecdsa-mpc',
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    ...(signature && { 'webhook-signature': `v1,${signature}` }),
  };
  return new Promise((resolve) => {
    let outcome: number | string | undefined;
    const request = (url.startsWith('https:') ? requestHttps : requestHttp)(url, {
      method: 'POST',
      headers,
      signal,
      agent: false,
      ca: ca ?? undefined,
      // Whatever NODE_TLS_REJECT_UNAUTHORIZED says.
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
    // All bytes count: a receiver could send interim answers, such as status 102, without end.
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
