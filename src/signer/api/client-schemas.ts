/** The schemas of the commands for API clients. */
import { z } from 'zod';
import { DAY_MILLIS, MAX_KEEP_DAYS, MAX_PERIOD_DAYS } from '../../core/duration.js';
import { oneOf } from '../../policy/fields.js';
import { pathPattern } from '../../policy/rules/paths.js';
import { clientNameField, kindsField } from '../party/request-fields.js';

/** The permissions that can be granted to a client. A client needs no permission to list its own keys. */
export const PERMISSIONS = [
  'sign',
  'read',
  'keygen',
  'refresh',
  'backup',
  'status',
  'requests',
  'approve',
  'reject',
] as const;
export type Permission = (typeof PERMISSIONS)[number];

/** How long a replaced secret can stay valid. */
export const MAX_KEEP_MILLIS = MAX_KEEP_DAYS * DAY_MILLIS;

/** The client name under which the daemon's built-in ssh-agent makes its requests. */
export const SSH_AGENT = 'ssh-agent';

/** How long a secret is valid, in milliseconds. Null means for ever. */
export const lifetimeField = z
  .int()
  .min(1)
  .max(MAX_PERIOD_DAYS * DAY_MILLIS)
  .nullable();

/** A JSON Web Key Set. */
export const jwksField = z.string().max(32_000, 'has more than 32,000 characters');

const asciiText = z
  .string()
  .regex(/^[ -~]{1,255}$/, 'cannot be used: take 1 to 255 printable ASCII characters');

export const identityDescription = z.strictObject({
  issuer: asciiText,
  audience: asciiText,
  /** Each is `NAME=PATTERN`. Several patterns for one name are alternatives. */
  claims: z.array(asciiText.regex(/^[^= ]+=./, 'is not of the form NAME=VALUE')).max(32),
});

const newIdentity = identityDescription.extend({
  jwks: jwksField.optional(),
  /** CA certificates, in PEM. */
  ca: z.string().max(16_000).optional(),
});
export type NewIdentity = z.output<typeof newIdentity>;

export const newClient = z.strictObject({
  name: clientNameField.refine((name) => name !== SSH_AGENT, 'is the name of the ssh-agent'),
  /** The keys to grant, each given by its name or by the first digits of its id. */
  keys: z.array(z.string().max(80)),
  /**
   * The message types that the client may sign. If omitted, the client may sign all types that the granted
   * keys allow. A key that the client creates later can then be used for all of that key's types.
   */
  kinds: kindsField.optional(),
  may: z.array(z.enum(PERMISSIONS)).max(PERMISSIONS.length),
  /**
   * Patterns of derivation paths, such as `7/*`. By default, the client can use the keys themselves and all
   * keys derived from them.
   */
  path: oneOf(pathPattern).optional(),
  lifetime: lifetimeField.optional(),
  webhook: z.string().max(2_000).optional(),
  /** CA certificates, in PEM. */
  webhookCa: z.string().max(16_000).optional(),
});

/** A client that has no secret, and authenticates with OIDC tokens. */
export const newOidcClient = newClient.omit({ lifetime: true }).extend({ identity: newIdentity });

export type NewClient = z.output<typeof newClient> & { readonly identity?: NewIdentity };
