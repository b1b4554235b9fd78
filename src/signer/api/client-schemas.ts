/** The schemas of the commands for API clients. */
import { z } from 'zod';
import { DAY_MILLIS, MAX_KEEP_DAYS } from '../../core/duration.js';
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
  webhook: z.string().max(2_000).optional(),
  /** CA certificates, in PEM. */
  webhookCa: z.string().max(16_000).optional(),
});
