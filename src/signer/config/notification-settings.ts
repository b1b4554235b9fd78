/**
 * The settings for notifications. The URL of a chat webhook is a secret, so it is kept in a separate file,
 * and no error message quotes it.
 */
import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { CHAT_FORMATS } from './chat-formats.js';
import { pathField, type SchemaOutput } from './setting-fields.js';

export const EVENTS = [
  'waiting',
  'held',
  'rejected',
  'denied',
  'done',
  'expired',
  'cancelled',
  'failed',
  'undecided',
  'frozen',
  'unfrozen',
  'suspended',
  'suspension-lifted',
  'policy-installed',
  'backup-failed',
  'limit-problem',
  'paid',
  'payment-failed',
  'payment-undecided',
  'gas-low',
  'gas-restored',
  'nodes-down',
  'nodes-restored',
  'key-locked',
  'key-unlocked',
  'pin-changed',
  'two-machines',
] as const;
export type NotificationEvent = (typeof EVENTS)[number];

export const eventsField = z.array(z.enum(EVENTS)).optional();

export const notificationsSchema = (folder: string) =>
  z.strictObject({
    urlFile: pathField(folder).describe('the file with the URL of the webhook, mode 0600'),
    events: eventsField.describe(
      `the events to post; by default all: ${EVENTS.map((name) => `\`${name}\``).join(', ')}`,
    ),
    format: z
      .enum(CHAT_FORMATS)
      .optional()
      .describe(
        'the form of the body: `slack` (also for Mattermost and your own programs), `teams`, `google-chat` or `discord`; by default chosen by the host of the URL',
      ),
    ca: pathField(folder)
      .optional()
      .describe('the CA certificates to trust for the webhook, PEM; by default those of Node.js'),
  });
export type NotificationSettings = SchemaOutput<typeof notificationsSchema>;

/**
 * Whether `text`, which should be a file name, looks like a URL. Webhook URLs are recognised even without
 * `https://`.
 */
export const looksLikeUrl = (text: string): boolean =>
  /:\/\/|\w\.[a-z]+(:\d+)?\/((services|hooks|api\/webhooks)\/\w{8}|\S+[?&](sig|token)=)/i.test(text);

const hasUrl = (value: unknown, depth = 3): boolean =>
  typeof value === 'string'
    ? looksLikeUrl(value)
    : depth > 0 &&
      Object.entries(value ?? {})
        .flat()
        .some((each) => hasUrl(each, depth - 1));

/**
 * Throws `CONFIG` if a notification setting contains a URL. Call this before the schema validation, whose
 * error would quote the URL. For `notify`, only the script's path is checked, because its arguments may
 * contain URLs.
 */
export function refuseInlineUrl(json: unknown, shown: string): void {
  const { notifications, notifyEvents, notify } = Object(json) as Record<string, unknown>;
  const fields = { notifications, notifyEvents, notify: Array.isArray(notify) ? notify[0] : notify };
  for (const [field, value] of Object.entries(fields))
    if (hasUrl(value))
      throw new MpcError(
        'CONFIG',
        `${shown}: ${field} contains a URL, which is a secret and needs its own file`,
        {
          hint: 'remove the field, and run: ecdsa-mpc notifications setup',
        },
      );
}
