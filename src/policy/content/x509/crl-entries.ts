/**
 * Decodes the entries of a certificate revocation list (CRL; RFC 5280 §5.1.2.6, §5.3), and formats them for
 * approvers. A CRL can have thousands of entries.
 */
import { equalBytes, toHex } from '../../../core/bytes.js';
import { element } from '../../../core/der.js';
import { countOf, type DisplayField, refusal, timeText } from '../message-type.js';
import { type Asn1, MAX_BYTES, parseExactly } from './asn1.js';
import { DerCursor, secondsOf, TIMES, tagged } from './cursor.js';
import { displayOnly, type ExtensionDecoders } from './extension.js';
import { generalNameText } from './names.js';
import {
  ENTRY_EXTENSIONS,
  extensionsIn,
  fieldsOf,
  hasUnknown,
  isPostdated,
  isUnusable,
  POSTDATED_WARNING,
  REASON_CODE,
  reasonIn,
  type UpdatePeriod,
} from './revocation.js';
import { REMOVAL } from './statuses.js';
import { TAGS } from './values.js';

const CERTIFICATE_ISSUER = '2.5.29.29';

export interface CrlEntry {
  readonly serial: string;
  readonly at: number;
  readonly reason: string | undefined;
  /** Whether the revocation is dated in the future. Some verifiers accept the certificate until then. */
  readonly isPostdated: boolean;
  /**
   * Whether the entry belongs to an issuer other than the CA that issues the CRL. Such an entry does not
   * revoke a certificate of that CA.
   */
  readonly isForeign: boolean;
  /** Whether the entry has an unknown critical extension. */
  readonly isUnusable: boolean;
  /** The whole entry, formatted as one line. */
  readonly text: string;
}

export interface CrlEntries {
  /**
   * The entries, sorted into three groups:
   *
   * - entries that cancel a revocation (`removeFromCRL`),
   * - revocations that are dated in the future,
   * - all other entries.
   *
   * The first two groups leave a certificate valid, so approvers should see them first. Within each group,
   * the latest entries come first.
   */
  readonly entries: readonly CrlEntry[];
  /**
   * The full names of the issuers that the entries mention, for approvers. The `text` of an entry refers to
   * these issuers only by number, as in "other issuer 1".
   */
  readonly issuers: readonly DisplayField[];
  readonly hasExtensions: boolean;
  /** Whether any entry has an unknown extension. */
  readonly isOther: boolean;
}

/**
 * Assigns numbers to the issuers in an indirect CRL, which is a CRL that also lists certificates of other
 * CAs. Each issuer's name is parsed only once, because the ASN.1 library is slow.
 */
class IndirectIssuers {
  readonly fields: DisplayField[] = [];
  readonly #titles = new Map<string, string>();
  #bytes = 0;

  constructor(private readonly asn1: Asn1) {}

  titleOf(der: Uint8Array): string {
    const hex = toHex(der);
    const known = this.#titles.get(hex);
    if (known !== undefined) return known;
    this.#bytes += der.length;
    if (this.#bytes > MAX_BYTES)
      throw refusal(`the names of other issuers have more than ${MAX_BYTES} bytes`, 'divide the list');
    const names = parseExactly(this.asn1, der, this.asn1.GeneralNames, 'the issuer of an entry');
    const name = `other issuer ${this.fields.length + 1}`;
    this.fields.push({ name, value: Array.from(names, generalNameText).join('; ') || 'no name' });
    this.#titles.set(hex, name);
    return name;
  }
}

/**
 * Decodes the entries of a CRL. `list` is the content of the CRL's member `revokedCertificates`. `own` is the
 * name of the CA that issues the CRL, in DER.
 */
export function decodeEntries(
  asn1: Asn1,
  list: Uint8Array,
  period: UpdatePeriod,
  own: Uint8Array,
): CrlEntries {
  const ownNames = element(TAGS.sequence, element(tagged(4), own));
  const issuers = new IndirectIssuers(asn1);
  /** The current issuer. An issuer that one entry names also applies to the following entries. */
  let issuer: string | undefined;
  let isForeign = false;
  const decoders: ExtensionDecoders = {
    ...ENTRY_EXTENSIONS,
    [CERTIFICATE_ISSUER]: ['issued by', (given) => displayOnly(given, issuers.titleOf(given.der))],
  };
  const entries: CrlEntry[] = [];
  let hasExtensions = false;
  let isOther = false;
  for (const members = new DerCursor(list, 'the list of revoked certificates'); !members.isAtEnd;) {
    const member = members.enter(TAGS.sequence, `entry ${entries.length + 1} of the revocation list`);
    const serial = member.serial();
    const at = secondsOf(member.take(...TIMES), member.what);
    const extensions = extensionsIn(asn1, member.last(member.optional(TAGS.sequence))?.whole, decoders);
    const code = extensions.find(({ id }) => id === REASON_CODE);
    const named = extensions.find(({ id }) => id === CERTIFICATE_ISSUER);
    if (named !== undefined)
      [issuer, isForeign] = [issuers.titleOf(named.der), !equalBytes(named.der, ownNames)];
    const isLater = isPostdated(at, period);
    const words = [
      `${serial} on ${timeText(at)}`,
      ...(isLater ? [POSTDATED_WARNING] : []),
      ...fieldsOf(extensions).map(({ name, value }) => (name === 'reason' ? value : `${name} ${value}`)),
      ...(issuer !== undefined && named === undefined ? [`issued by ${issuer}`] : []),
    ];
    const text = words.join(', ');
    entries.push({
      serial,
      at,
      reason: code && reasonIn(code.der),
      isPostdated: isLater,
      isForeign,
      isUnusable: isUnusable(extensions),
      text,
    });
    hasExtensions ||= extensions.length > 0;
    isOther ||= hasUnknown(extensions);
  }
  const rank = ({ reason, isPostdated }: CrlEntry): number => (reason === REMOVAL ? 2 : Number(isPostdated));
  entries.sort((one, other) => rank(other) - rank(one) || other.at - one.at);
  return { entries, issuers: issuers.fields, hasExtensions, isOther };
}

/**
 * The number of entries that approvers see as separate fields. All further entries share one field, so that
 * the console does not have to render thousands of fields.
 */
const SINGLE_FIELDS = 20;

/**
 * Formats the entries as fields for approvers. The first `SINGLE_FIELDS` entries each get a field labelled
 * `name`, and are returned in `first`. All further entries share one field in `rest`.
 */
export function entryFields(
  name: string,
  entries: readonly CrlEntry[],
): { first: DisplayField[]; rest: DisplayField[] } {
  const first = entries.slice(0, SINGLE_FIELDS).map(({ text }) => ({ name, value: text }));
  const others = entries.slice(SINGLE_FIELDS).map(({ text }) => text);
  if (others.length === 0) return { first, rest: [] };
  return {
    first: [...first, { name, value: `${others.length} more, which are listed at the end` }],
    rest: [{ name: `also ${name}`, value: others.join('\n') }],
  };
}

/** Formats the number of entries, in total and for each revocation reason. */
export function countsText(entries: readonly CrlEntry[]): string {
  const counts = new Map<string, number>();
  for (const { reason = 'without a reason' } of entries) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  const each = Array.from(counts, ([reason, count]) => `${count} ${reason}`);
  return entries.length === 0 ? 'none' : `${countOf(entries.length, 'certificate')}: ${each.join(', ')}`;
}
