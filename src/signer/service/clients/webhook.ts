/**
 * A client's webhook: the URL to which the daemon posts the results of the client's durable requests. Only
 * the operator can set it.
 */
import { X509Certificate } from 'node:crypto';
import { base64 } from '@scure/base';
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { bytesField } from '../../../core/codec.js';
import { MpcError } from '../../../core/errors.js';
import { oldSecretsField } from './rotation.js';

const SECRET_BYTES = 32;

const secretField = z.codec(bytesField(SECRET_BYTES), z.custom<Secret>(), {
  decode: (bytes) => Secret.own(bytes),
  encode: ({ bytes }) => bytes,
});

export const newWebhookSecret = (): Secret => Secret.random(SECRET_BYTES);

export const webhookSchema = z.strictObject({
  url: z.string(),
  /** The key with which the daemon signs its webhook messages. */
  secret: secretField,
  oldSecrets: oldSecretsField(secretField).default([]),
  /**
   * The CA certificates, in PEM, that are trusted for the TLS connection to `url`. They replace the default
   * CAs of Node.js. If null, those default CAs are trusted.
   */
  ca: z.string().nullable(),
});
export type Webhook = z.output<typeof webhookSchema>;

/** Returns all secrets that a webhook has in memory, including expired ones. */
export const secretsOf = (webhook: Webhook | null): Secret[] =>
  webhook === null ? [] : [webhook.secret, ...webhook.oldSecrets.map(({ secret }) => secret)];

/** Returns the secret in the format that libraries for the "Standard Webhooks" specification expect. */
export const webhookSecretText = ({ secret }: Webhook): string => `whsec_${base64.encode(secret.bytes)}`;

/**
 * Creates the webhook of a new client. The caller must dispose of the webhook's secret. Throws `USAGE` for
 * invalid input. The error omits the URL, because a URL may contain an access token.
 */
export function newWebhook(text: string | undefined, ca: string | undefined): Webhook | null {
  const url = text === undefined ? undefined : checkedUrl(text);
  if (ca !== undefined && url?.protocol !== 'https:')
    throw new MpcError('USAGE', 'an authority is given for a webhook, and no https URL', {
      hint: 'give --webhook https://…, or leave out --webhook-ca',
    });
  if (url === undefined) return null;
  return {
    url: url.href,
    ca: ca === undefined ? null : certificatesIn(ca),
    secret: newWebhookSecret(),
    oldSecrets: [],
  };
}

export function checkedUrl(text: string): URL {
  const refused = (what: string, hint: string): MpcError =>
    new MpcError('USAGE', `the webhook ${what}`, { hint });
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !['https:', 'http:'].includes(url.protocol) || url.port === '0')
    throw refused('is not a URL of HTTP', 'write for example https://shop.example.com/signed');
  if (url.protocol === 'http:' && !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(url.hostname))
    throw refused('would get results without TLS on another machine', 'use https, or a loopback address');
  if (url.username !== '' || url.password !== '')
    throw refused(
      'has a user or a password',
      'leave them out: the receiver knows the daemon by its signature',
    );
  return url;
}

/** Extracts the certificates from a PEM text, so that a private key in the same text is never stored. */
export function certificatesIn(pem: string, server = 'webhook'): string {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [pem];
  try {
    return blocks.map((block) => new X509Certificate(block).toString()).join('');
  } catch (cause) {
    throw new MpcError('USAGE', `the authority of the ${server} is not a certificate in PEM`, {
      hint: `name the certificate of the CA that has signed the ${server}'s certificate`,
      cause,
    });
  }
}
