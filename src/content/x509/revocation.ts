/** What revocation lists (RFC 5280 §5) and OCSP answers (RFC 6960 §4.2) have in common: reasons, periods and extensions. */
import { DAY, lifetimeDays, periodText } from '../duration.js';
import { type Facts, type Field, refusal, timeText } from '../kind.js';
import type { Asn1 } from './asn1.js';
import { Cursor, ENUMERATED, secondsIn } from './cursor.js';
import { asOther, asValue, type Reader, type Readers, type Statement, saying } from './extension.js';
import { REMOVAL } from './statuses.js';
import { identifierOf, TAGS } from './values.js';

export const REASON_CODE = '2.5.29.21';

/** By their codes (RFC 5280 §5.3.1). */
const REASONS = [
  ...['unspecified', 'keyCompromise', 'cACompromise', 'affiliationChanged', 'superseded'],
  ...['cessationOfOperation', 'certificateHold', undefined, REMOVAL, 'privilegeWithdrawn', 'aACompromise'],
];

/** The reason that is all of `der`. */
export function reasonIn(der: Uint8Array): string {
  const [tag, length, code = -1] = der;
  const reason = tag === ENUMERATED && length === 1 && der.length === 3 ? REASONS[code] : undefined;
  if (reason === undefined)
    throw refusal('the reason of a revocation cannot be read', 'use a code from 0 to 10, but not 7');
  return reason;
}

export const asTime: Reader = (given) => saying(given, timeText(secondsIn(given.der, given.what)));

/** The extensions about one certificate, in a list or in an answer. */
export const ENTRY_EXTENSIONS: Readers = {
  [REASON_CODE]: ['reason', (given) => saying(given, reasonIn(given.der))],
  '2.5.29.23': ['hold instruction', asValue(TAGS.identifier)],
  '2.5.29.24': ['invalid since', asTime],
};

/** Microsoft's authorities and responders say when they will write the next one. */
export const NEXT_PUBLICATION: Readers = { '1.3.6.1.4.1.311.21.4': ['next publication', asTime] };

export interface Extension extends Statement {
  readonly id: string;
  readonly der: Uint8Array;
  readonly isCritical: boolean;
}

/** Far more than are defined. */
const MAX_EXTENSIONS = 100;

/** The extensions in the SEQUENCE `list`. One that `readers` lacks is shown in hex. */
export function extensionsIn(asn1: Asn1, list: Uint8Array | undefined, readers: Readers): Extension[] {
  const extensions: Extension[] = [];
  const members = list && Cursor.of(list, 'a list of extensions');
  while (members?.isAtEnd === false) {
    if (extensions.length === MAX_EXTENSIONS)
      throw refusal(`more than ${MAX_EXTENSIONS} extensions appear in one place`, 'use fewer extensions');
    const member = members.enter(TAGS.sequence, 'an extension');
    const id = identifierOf(member.take(TAGS.identifier), member.what);
    const isCritical = member.flag(TAGS.boolean);
    const der = member.last(member.take(TAGS.octets).content);
    if (extensions.some((other) => other.id === id))
      throw refusal(`the extension ${id.slice(0, 100)} appears twice`, 'give each extension once');
    const [name, read] = readers[id] ?? [`extension ${id}`, asOther];
    const title = isCritical ? `${name} (critical)` : name;
    const { fields, isOther = false } = read({ asn1, der, title, what: `the extension "${name}"` });
    extensions.push({ id, der, isCritical, fields, isOther });
  }
  return extensions;
}

export const fieldsOf = (extensions: readonly Statement[]): Field[] =>
  extensions.flatMap(({ fields }) => fields);

export const hasOther = (extensions: readonly Statement[]): boolean =>
  extensions.some(({ isOther }) => isOther);

/** A verifier must not use a list with a critical extension that it does not know (RFC 5280 §5.2, §5.3). */
export const isUnusable = (extensions: readonly Extension[]): boolean =>
  extensions.some(({ isOther, isCritical }) => isOther && isCritical);

/** From this update to the next, in seconds since 1970. */
export interface Period {
  readonly from: number;
  readonly until: number | undefined;
}

export function periodOf(from: number, until: number | undefined): Period {
  if (until !== undefined && until < from)
    throw refusal('the next update is before this update', 'correct the dates');
  return { from, until };
}

/** The longest lifetime and the last end. Neither is known if one period has no end. */
export function lifetimeOf(periods: readonly Period[]): Pick<Facts, 'days' | 'expires'> {
  let [days, expires] = [0, Number.NEGATIVE_INFINITY];
  for (const { from, until } of periods) {
    if (until === undefined) return {};
    days = Math.max(days, lifetimeDays(until - from));
    expires = Math.max(expires, Math.ceil(until));
  }
  return { days, expires };
}

export function periodFields(period: Period): Field[] {
  const next =
    period.until === undefined
      ? 'none: programs may believe this for ever'
      : `${timeText(period.until)} (${periodText(period.until - period.from)})`;
  return [
    { name: 'this update', value: timeText(period.from) },
    { name: 'next update', value: next },
  ];
}

/** `subject` and `claim` with the end of the periods. A missing end comes first. */
export function summaryOf(subject: string, claim: string, periods: readonly Period[]): string {
  const { expires } = lifetimeOf(periods);
  const longest = periods.reduce((most, { from, until = from }) => Math.max(most, until - from), 0);
  return expires === undefined
    ? `${subject} with no next update that ${claim}`
    : `${subject} that ${claim}, until ${timeText(expires)} (${periodText(longest)})`;
}

/**
 * Whether a revocation lies in the future. Java and Windows take the certificate for good until then. Authorities date their
 * updates back by up to some hours.
 */
export const isPostdated = (at: number, { from }: Period): boolean => at > from + DAY;

/** The latest time of these revocations, if there is any. */
export function revokedFromOf(
  items: readonly { readonly at: number | undefined }[],
): Pick<Facts, 'revokedFrom'> {
  const latest = items.reduce((most, { at = most }) => Math.max(most, at), Number.NEGATIVE_INFINITY);
  return Number.isFinite(latest) ? { revokedFrom: Math.ceil(latest) } : {};
}

export const POSTDATED = 'which is after this update: some programs take it for good until then';

/** Room for one serial number of 20 bytes, or for several short ones. */
const SUMMARY_CHARACTERS = 24;

/** The first serial numbers, for a summary. */
export function serialsText(items: readonly { readonly serial: string }[]): string {
  const first = items.slice(0, 3).map(({ serial }) => serial);
  while (first.length > 1 && first.join(', ').length > SUMMARY_CHARACTERS) first.pop();
  const more = items.length - first.length;
  return `${first.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
