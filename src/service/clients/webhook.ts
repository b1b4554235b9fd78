/** The webhook of a client: where the ends of its lasting requests are posted. Only the operator sets it. */
import { X509Certificate } from 'node:crypto';
import { z } from 'zod';
import { Secret } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';

const SECRET_BYTES = 32;

export const webhookSchema = z.strictObject({
  url: z.string(),
  /** The key of the signatures of its messages. */
  secret: z.codec(bytesField(SECRET_BYTES), z.custom<Secret>(), {
    decode: (bytes) => Secret.own(bytes),
    encode: ({ bytes }) => bytes,
  }),
  /** The only authorities that are trusted for the receiver, PEM. With `null`, those of Node.js. */
  ca: z.string().nullable(),
});
export type Webhook = z.output<typeof webhookSchema>;

/** The fields of a new client that give it a webhook. */
export const webhookFields = {
  webhook: z.string().max(2_000).optional(),
  /** Certificates of authorities, PEM. */
  webhookCa: z.string().max(16_000).optional(),
};

/** The secret as the libraries of Standard Webhooks take it. */
export const webhookSecretText = ({ secret }: Webhook): string =>
  `whsec_${Buffer.from(secret.bytes).toString('base64')}`;

/** The webhook of a new client, with a secret that the caller disposes. Throws `USAGE`, without the URL, which may hold a token. */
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
    secret: Secret.random(SECRET_BYTES),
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

/** Only the certificates of a text in PEM: a private key beside them is not stored. */
export function certificatesIn(pem: string): string {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [pem];
  try {
    return blocks.map((block) => new X509Certificate(block).toString()).join('');
  } catch (cause) {
    throw new MpcError('USAGE', 'the authority of the webhook is not a certificate in PEM', {
      hint: "name the certificate of the CA that has signed the receiver's certificate",
      cause,
    });
  }
}
