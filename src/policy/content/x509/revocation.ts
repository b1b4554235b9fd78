/**
 * The parts that CRLs (RFC 5280 §5) and OCSP responses (RFC 6960 §4.2) have in common: revocation reasons,
 * validity periods and extensions.
 */
import { DAY, lifetimeDays, periodText } from '../duration.js';
import { type DecodedFields, type DisplayField, refusal, timeText } from '../message-type.js';
import type { Asn1 } from './asn1.js';
import { DerCursor, ENUMERATED, secondsIn } from './cursor.js';
import {
  asUnknown,
  asValue,
  displayOnly,
  type ExtensionContent,
  type ExtensionDecoder,
  type ExtensionDecoders,
} from './extension.js';
import { REMOVAL } from './statuses.js';
import { identifierOf, TAGS } from './values.js';

export const REASON_CODE = '2.5.29.21';

/** The revocation reasons, indexed by their codes (RFC 5280 §5.3.1). */
const REASONS = [
  ...['unspecified', 'keyCompromise', 'cACompromise', 'affiliationChanged', 'superseded'],
  ...['cessationOfOperation', 'certificateHold', undefined, REMOVAL, 'privilegeWithdrawn', 'aACompromise'],
];

/** Decodes `der`, which must be exactly one reason code. */
export function reasonIn(der: Uint8Array): string {
  const [tag, length, code = -1] = der;
  const reason = tag === ENUMERATED && length === 1 && der.length === 3 ? REASONS[code] : undefined;
  if (reason === undefined)
    throw refusal('the reason of a revocation cannot be read', 'use a code from 0 to 10, but not 7');
  return reason;
}

export const asTime: ExtensionDecoder = (given) =>
  displayOnly(given, timeText(secondsIn(given.der, given.what)));

/** The extensions that apply to a single certificate, in a CRL entry or in an OCSP response. */
export const ENTRY_EXTENSIONS: ExtensionDecoders = {
  [REASON_CODE]: ['reason', (given) => displayOnly(given, reasonIn(given.der))],
  '2.5.29.23': ['hold instruction', asValue(TAGS.identifier)],
  '2.5.29.24': ['invalid since', asTime],
};

/**
 * The extension in which Microsoft's CAs and responders state when they will publish the next CRL or
 * response.
 */
export const NEXT_PUBLICATION: ExtensionDecoders = { '1.3.6.1.4.1.311.21.4': ['next publication', asTime] };

export interface RevocationExtension extends ExtensionContent {
  readonly id: string;
  readonly der: Uint8Array;
  readonly isCritical: boolean;
}

/** The maximum number of extensions in one list, which is far more than the standards define. */
const MAX_EXTENSIONS = 100;

/**
 * Decodes the extensions in the SEQUENCE `list`. An extension without a decoder in `decoders` is shown in
 * hex.
 */
export function extensionsIn(
  asn1: Asn1,
  list: Uint8Array | undefined,
  decoders: ExtensionDecoders,
): RevocationExtension[] {
  const extensions: RevocationExtension[] = [];
  const members = list && DerCursor.of(list, 'a list of extensions');
  while (members?.isAtEnd === false) {
    if (extensions.length === MAX_EXTENSIONS)
      throw refusal(`more than ${MAX_EXTENSIONS} extensions appear in one place`, 'use fewer extensions');
    const member = members.enter(TAGS.sequence, 'an extension');
    const id = identifierOf(member.take(TAGS.identifier), member.what);
    const isCritical = member.flag(TAGS.boolean);
    const der = member.last(member.take(TAGS.octets).content);
    if (extensions.some((other) => other.id === id))
      throw refusal(`the extension ${id.slice(0, 100)} appears twice`, 'give each extension once');
    const [name, read] = decoders[id] ?? [`extension ${id}`, asUnknown];
    const title = isCritical ? `${name} (critical)` : name;
    const { fields, isOther = false } = read({ asn1, der, title, what: `the extension "${name}"` });
    extensions.push({ id, der, isCritical, fields, isOther });
  }
  return extensions;
}

export const fieldsOf = (extensions: readonly ExtensionContent[]): DisplayField[] =>
  extensions.flatMap(({ fields }) => fields);

export const hasUnknown = (extensions: readonly ExtensionContent[]): boolean =>
  extensions.some(({ isOther }) => isOther);

/**
 * Whether there is an unknown critical extension. A verifier must not use a CRL that has a critical extension
 * which it does not know (RFC 5280 §5.2, §5.3).
 */
export const isUnusable = (extensions: readonly RevocationExtension[]): boolean =>
  extensions.some(({ isOther, isCritical }) => isOther && isCritical);

/** The validity period, from `thisUpdate` to `nextUpdate`, in seconds since 1970. */
export interface UpdatePeriod {
  readonly from: number;
  readonly until: number | undefined;
}

export function periodOf(from: number, until: number | undefined): UpdatePeriod {
  if (until !== undefined && until < from)
    throw refusal('the next update is before this update', 'correct the dates');
  return { from, until };
}

/**
 * Returns the values `days` (the longest lifetime) and `expires` (the latest end) for approval rules. Returns
 * neither value if any period has no end.
 */
export function lifetimeOf(periods: readonly UpdatePeriod[]): Pick<DecodedFields, 'days' | 'expires'> {
  let days = 0;
  let expires = Number.NEGATIVE_INFINITY;
  for (const { from, until } of periods) {
    if (until === undefined) return {};
    days = Math.max(days, lifetimeDays(until - from));
    expires = Math.max(expires, Math.ceil(until));
  }
  return { days, expires };
}

export function periodFields(period: UpdatePeriod): DisplayField[] {
  const next =
    period.until === undefined
      ? 'none: programs may believe this for ever'
      : `${timeText(period.until)} (${periodText(period.until - period.from)})`;
  return [
    { name: 'this update', value: timeText(period.from) },
    { name: 'next update', value: next },
  ];
}

/**
 * Builds a one-line summary, such as "a CRL that revokes 01, until …". Here `subject` is "a CRL", and `claim`
 * is "revokes 01". If a period has no end, the summary says so before the claim.
 */
export function summaryOf(subject: string, claim: string, periods: readonly UpdatePeriod[]): string {
  const { expires } = lifetimeOf(periods);
  const longest = periods.reduce((most, { from, until = from }) => Math.max(most, until - from), 0);
  return expires === undefined
    ? `${subject} with no next update that ${claim}`
    : `${subject} that ${claim}, until ${timeText(expires)} (${periodText(longest)})`;
}

/**
 * Whether the revocation time `at` is in the future, which here means more than one day after `thisUpdate`.
 * This matters because Java and Windows accept a revoked certificate until its revocation time. The extra day
 * allows for CAs that backdate `thisUpdate` by several hours.
 */
export const isPostdated = (at: number, { from }: UpdatePeriod): boolean => at > from + DAY;

/**
 * Returns the decoded field `revokedFrom`, which is the latest of these revocation times. The field is
 * omitted if there is no revocation.
 */
export function revokedFromOf(
  items: readonly { readonly at: number | undefined }[],
): Pick<DecodedFields, 'revokedFrom'> {
  const latest = items.reduce((most, { at = most }) => Math.max(most, at), Number.NEGATIVE_INFINITY);
  return Number.isFinite(latest) ? { revokedFrom: Math.ceil(latest) } : {};
}

export const POSTDATED_WARNING = 'which is after this update: some programs take it for good until then';

/**
 * The maximum number of characters for all serial numbers in a summary together. That is enough for several
 * short serial numbers. The first serial number is always shown, even if it is longer.
 */
const SUMMARY_CHARACTERS = 24;

/** Formats up to three serial numbers for a summary, and says how many more there are. */
export function serialsText(items: readonly { readonly serial: string }[]): string {
  const first = items.slice(0, 3).map(({ serial }) => serial);
  while (first.length > 1 && first.join(', ').length > SUMMARY_CHARACTERS) first.pop();
  const more = items.length - first.length;
  return `${first.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
