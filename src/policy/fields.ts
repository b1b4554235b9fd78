/** The schemas of single values in `approvals.json`. */

import { z } from 'zod';
import { isDisplayText } from '../core/display-name.js';
import { rule } from '../core/json-file.js';
import { isPartyName } from '../mpc/crypto/access/policy.js';
import { MAX_DECIMALS } from './content/amount.js';
import { isMessageTypeName } from './content/message-type-names.js';
import { isPurpose, PURPOSE_NAMES } from './content/x509/purposes.js';
import { isKeyName } from './key-attributes.js';

export const textField = (isValid: (text: string) => boolean, error: string, hint: string) =>
  z.string().refine(isValid, rule(error, hint));

export const approverName = textField(
  (text) => /^[a-z][a-z0-9-]{0,39}$/.test(text),
  'is not a name',
  'use up to 40 lower-case letters, digits and hyphens, a letter first',
);
export const title = textField(
  (text) => isDisplayText(text, 80) && text === text.trim(),
  'is not a title',
  'use up to 80 visible characters, without spaces around them',
);
export const partyName = textField(isPartyName, 'is not the name of a party', 'use a name from cluster.json');
export const kindName = textField(
  isMessageTypeName,
  'is not a message type',
  'use a message type from docs/reference/message-types.md',
);
export const keyName = textField(
  (text) => isKeyName(text) || /^[0-9a-f]{32}$/.test(text),
  'is neither the name nor the whole id of a key',
  'use a name or id that `ecdsa-mpc keys` lists',
);
export const purpose = textField(
  isPurpose,
  'is not a purpose of certificates',
  `use ${PURPOSE_NAMES.join(', ')}, or an object identifier`,
);
export const hexHash = textField(
  (text) => /^[0-9a-f]{64}$/.test(text),
  'is not the hash of a file',
  'write the 64 hex digits that `ecdsa-mpc approvals show` prints',
);
export const base64url = textField(
  (text) => text !== '' && Buffer.from(text, 'base64url').toString('base64url') === text,
  'is not base64url',
  'copy the value as the console shows it',
);
const time = textField(
  (text) => /^([01]\d|2[0-3]):[0-5]\d$|^24:00$/.test(text),
  'is not a time of the day',
  'write for example "08:00"',
);
export const amount = textField(
  (text) =>
    /^(0|[1-9]\d*)(\.\d+)?$/.test(text) && text.split('.').every(({ length }) => length <= MAX_DECIMALS),
  'is not an amount',
  'write a decimal number in quotes, such as "250000" or "0.05"',
);
export const count = (least: number) =>
  z
    .number()
    .refine(
      (value) => Number.isInteger(value) && value >= least && value <= 100,
      rule('is not possible', `use a whole number from ${least} to 100`),
    );
export const text = z.string().min(1).max(1000);

/** Returns the schema of a list of alternatives. A single string is accepted as a list with one item. */
export const oneOf = <T extends z.ZodType<string>>(item: T, maxItems = 1000) =>
  z.preprocess((value) => (typeof value === 'string' ? [value] : value), z.array(item).min(1).max(maxItems));

/** The fields of a rule that do not allow anything if they are omitted. See rules/defaults.ts. */
export const DEFAULTED_FIELDS = [
  'asset',
  'function',
  'value',
  'fee',
  'names',
  'subject',
  'user',
  'days',
  'extensions',
  'statuses',
] as const;
export type DefaultedField = (typeof DEFAULTED_FIELDS)[number];

export const timeZone = textField(isZone, 'is not a time zone', 'write for example "Europe/Zurich" or "UTC"');

export const hoursSchema = z.strictObject({
  days: z
    .array(z.enum(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']))
    .min(1)
    .default(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'])
    .describe('days of the week'),
  from: time.describe('start time (inclusive)'),
  to: time.describe('end time (exclusive), up to `24:00`'),
  zone: timeZone.describe('time zone, such as `Europe/Zurich`'),
});

export type Hours = Readonly<z.output<typeof hoursSchema>>;

function isZone(zone: string): boolean {
  try {
    return Boolean(new Intl.DateTimeFormat('en', { timeZone: zone }));
  } catch {
    return false;
  }
}
