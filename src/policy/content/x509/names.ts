/**
 * Converts X.509 names to text (RFC 5280 §4.1.2.4, §4.2.1.6). There are two kinds of names:
 *
 * - A distinguished name is a list of attributes, such as `O=Example, CN=Ann`. Each item of the list is a
 *   "level" (a relative distinguished name). A level usually has one attribute, but can have several.
 * - A general name is a name with a type, such as a DNS name or a URI.
 *
 * Approval rules see the names of a certificate's subject as strings, in the decoded field `names`.
 */
import type { AttributeTypeAndValue, GeneralName, Name, OtherName } from '@peculiar/asn1-x509';
import { visible } from '../../../core/untrusted.js';
import { type DisplayField, excerpt, refusal } from '../message-type.js';
import { ATTRIBUTES, LOCATION_ATTRIBUTES, OTHER_NAMES } from './identifiers.js';
import { derText, elementOf, stringOf, textIn } from './values.js';

interface NameAttribute {
  /**
   * The attribute's usual name, or its object identifier if it has none. `;DER` is appended if the value is
   * not a string.
   */
  readonly type: string;
  readonly value: string;
  /** The ASN.1 string type, if it is an uncommon one. */
  readonly rareString?: string | undefined;
  /** Whether the attribute is in the same level as the previous attribute. */
  readonly isJoined: boolean;
}

/**
 * Matches characters that make a name ambiguous. Some verifiers cut a name at a control character, and they
 * differ in how they read an unpaired surrogate.
 */
const AMBIGUOUS_CHARACTERS = /[\p{Cc}\p{Cs}]/u;

/** The known attributes whose value may be something other than a string. */
const STRUCTURED = ['postalAddress', 'x500UniqueIdentifier'];

function attributeOf({ type: id, value: given }: AttributeTypeAndValue, at: number): NameAttribute {
  const type = ATTRIBUTES.get(id) ?? id;
  const isJoined = at > 0;
  const what = `the part ${excerpt(id)} of a name`;
  const { utf8String, printableString, ia5String, teletexString, bmpString, universalString, anyValue } =
    given;
  const ascii = printableString ?? ia5String;
  const [rareString, rare] =
    Object.entries({ teletexString, bmpString, universalString }).find(([, text]) => text !== undefined) ??
    [];
  const value =
    utf8String ?? ascii ?? rare ?? (anyValue && stringOf(elementOf(new Uint8Array(anyValue), what)));
  if (typeof value !== 'string' && anyValue && (type === id || STRUCTURED.includes(type)))
    return { type: `${type};DER`, value: derText(anyValue, what), isJoined };
  if (typeof value !== 'string' || AMBIGUOUS_CHARACTERS.test(value) || /[^ -~]/.test(ascii ?? ''))
    throw refusal(`${what} cannot be read`, 'write the part as UTF-8 without control characters');
  return { type, value, rareString, isJoined };
}

const EMPTY_LEVEL: NameAttribute = { type: 'emptyLevel', value: '', isJoined: false };

const attributesOf = (name: Name): readonly NameAttribute[] =>
  Array.from(name).flatMap((level) => (level.length === 0 ? EMPTY_LEVEL : Array.from(level, attributeOf)));

/**
 * Returns the fields that show a name to approvers, one field for each attribute. A `+` in a field's label
 * means that the attribute is in the same level as the previous attribute.
 */
export const nameFields = (title: string, name: Name): readonly DisplayField[] =>
  attributesOf(name).map(({ type, value, rareString, isJoined }) => ({
    name: `${title} ${isJoined ? '+ ' : ''}${type}${rareString === undefined ? '' : ` (${rareString})`}`,
    value: visible(value),
  }));

/**
 * Formats a name like `O=Example, CN=Ann + UID=7`. Commas, plus signs and backslashes in values are escaped
 * with a backslash.
 */
export const plainName = (name: Name): string =>
  attributesOf(name)
    .map(({ type, value, isJoined }, at) => {
      const mark = at === 0 ? '' : isJoined ? ' + ' : ', ';
      return `${mark}${type}=${value.replace(/[,+\\]/g, '\\$&')}`;
    })
    .join('');

/**
 * Returns the strings that a subject's distinguished name adds to the decoded field `names`. Attributes that
 * only give a location, such as the country, are left out.
 *
 * Each string has the form `O=Example`, but `CN=Ann` is shortened to `Ann`. A common name that contains `=`
 * keeps its `CN=`. Otherwise `CN=O=Example` would become `O=Example`.
 */
export const namesInSubject = (subject: Name): readonly string[] =>
  attributesOf(subject)
    .filter(({ type }) => !LOCATION_ATTRIBUTES.includes(type.replace(';DER', '')))
    .map(({ type, value }) => (type === 'CN' && !value.includes('=') ? value : `${type}=${value}`));

export interface DecodedGeneralName {
  /** The display name of its type, such as "DNS name". */
  readonly title: string;
  /** The raw value. It must be escaped before it is shown. */
  readonly value: string;
  /**
   * If set, the name appears in the decoded field `names` as `prefix=value`. Well-formed DNS names, IP
   * addresses, email addresses and URIs normally have no prefix.
   */
  readonly prefix?: string | undefined;
  /** True if the value violates the syntax of its type, so that verifiers may interpret it differently. */
  readonly isIrregular?: true;
}

/**
 * The four common types of general names. Each has a display name, the prefix for its malformed values, and a
 * pattern that its well-formed values match.
 */
const GENERAL_NAME_TYPES = {
  dNSName: [
    'DNS name',
    'DNS',
    /^(?:\*\.)?[a-z\d_](?:[-a-z\d_]*[a-z\d_])?(?:\.[a-z\d_](?:[-a-z\d_]*[a-z\d_])?)*$/i,
  ],
  iPAddress: ['IP address', 'IP', /^(?:\d+(?:\.\d+){3}|[\da-f]*(?::[\da-f]*){2,7})$/],
  rfc822Name: ['email address', 'email', /^[!-~]+@[-.\w]+$/],
  uniformResourceIdentifier: ['URI', 'URI', /^[a-z][-+.\da-z]*:[!-~]+$/i],
} as const;

/**
 * Matches a value that seems to begin with a prefix such as `UPN=`. The well-formed email address
 * `UPN=ann@example.com` could pass for a Windows user name (UPN). So it is written as
 * `email=UPN=ann@example.com`.
 */
const PREFIXED = /^[\w.;]+=/;

/**
 * Decodes `der`, which must be exactly one string, as a name. Throws `CONTENT` if it has characters that
 * verifiers interpret differently.
 */
export function nameIn(der: Uint8Array, what: string): string {
  const text = textIn(der, what);
  if (AMBIGUOUS_CHARACTERS.test(text))
    throw refusal(`${what} cannot be read`, 'write the name without control characters');
  return text;
}

function otherNameOf({ typeId, value }: OtherName): DecodedGeneralName {
  const prefix = OTHER_NAMES.get(typeId);
  const what = `the alternative name of type ${excerpt(prefix ?? typeId)}`;
  if (prefix === undefined)
    return { title: 'other name', prefix: 'otherName', value: `${typeId}:${derText(value, what)}` };
  return { title: prefix, prefix, value: nameIn(new Uint8Array(value), what) };
}

/** Decodes a general name. Throws `CONTENT` if it cannot be decoded. */
export function decodeGeneralName(name: GeneralName): DecodedGeneralName {
  const { otherName, directoryName, registeredID } = name;
  if (otherName !== undefined) return otherNameOf(otherName);
  if (directoryName !== undefined)
    return { title: 'directory name', prefix: 'directoryName', value: plainName(directoryName) };
  if (registeredID !== undefined)
    return { title: 'registered id', prefix: 'registeredID', value: registeredID };
  for (const [form, [title, prefix, regular]] of Object.entries(GENERAL_NAME_TYPES)) {
    const value = name[form as keyof typeof GENERAL_NAME_TYPES];
    if (value === undefined) continue;
    if (regular.test(value)) return { title, value, prefix: PREFIXED.test(value) ? prefix : undefined };
    if (!AMBIGUOUS_CHARACTERS.test(value))
      return { title: `irregular ${title}`, value, prefix, isIrregular: true };
  }
  throw refusal(
    `the alternative name ${excerpt(JSON.stringify(name))} cannot be read`,
    'use DNS names, IP addresses, email addresses and URIs without control characters, directory names, or other names such as a UPN',
  );
}

/**
 * Formats a general name and its type as one line of printable ASCII. Throws `CONTENT` if it cannot be
 * decoded.
 */
export function generalNameText(name: GeneralName): string {
  const { title, value } = decodeGeneralName(name);
  return `${title} ${visible(value)}`;
}

/**
 * Formats up to three names for a summary. Names of user accounts come first, such as the Windows identifiers
 * UPN and SID. A name is quoted if it could otherwise look like several names, or like part of the summary's
 * sentence.
 */
export function namesText(names: readonly string[], subject: Name): string {
  if (names.length === 0) return 'no name';
  const attributes = attributesOf(subject);
  // A subject with `DC` attributes is an entry in a directory, such as Active Directory. Its last common name
  // is the user account. The other common names and the `DC` attributes only give the account's location in
  // the directory.
  const account = attributes.some(({ type }) => type === 'DC')
    ? attributes.findLast(({ type }) => type === 'CN')?.value
    : undefined;
  const rank = (name: string): number =>
    name === account || /^(?:UPN|SID)=/.test(name) ? 0 : name.startsWith('DC=') ? 2 : 1;
  const shown = names
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, 3)
    .map((name) => (/^[-\w.*:@/=]{1,100}$/.test(name) ? name : excerpt(name)));
  return names.length > shown.length
    ? `${shown.join(', ')} and ${names.length - shown.length} more`
    : shown.join(', ');
}
