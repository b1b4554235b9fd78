/** Distinguished names and general names (RFC 5280 §4.1.2.4, §4.2.1.6), as text. */
import type { AttributeTypeAndValue, GeneralName, Name, OtherName } from '@peculiar/asn1-x509';
import { visible } from '../../core/untrusted.js';
import { excerpt, type Field, refusal } from '../kind.js';
import { ATTRIBUTES, OTHER_NAMES, PLACES } from './identifiers.js';
import { derText, elementOf, stringOf, textIn } from './values.js';

/** One part of a distinguished name. */
interface Attribute {
  /** Its usual name, else its object identifier. `;DER` follows where the value is no text. */
  readonly type: string;
  readonly value: string;
  /** The type of the string, if few programs write that type. */
  readonly rareString?: string | undefined;
  /** Whether the attribute shares its level with the one before. */
  readonly isJoined: boolean;
}

/** Programs end a name at a control character, and read half a surrogate pair each in its own way. */
const STRANGE = /[\p{Cc}\p{Cs}]/u;

/** Attributes with a name whose values need not be text. */
const STRUCTURED = ['postalAddress', 'x500UniqueIdentifier'];

function attributeOf({ type: id, value: given }: AttributeTypeAndValue, at: number): Attribute {
  const [type, isJoined] = [ATTRIBUTES.get(id) ?? id, at > 0];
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
  if (typeof value !== 'string' || STRANGE.test(value) || /[^ -~]/.test(ascii ?? ''))
    throw refusal(`${what} cannot be read`, 'write the part as UTF-8 without control characters');
  return { type, value, rareString, isJoined };
}

const EMPTY_LEVEL: Attribute = { type: 'emptyLevel', value: '', isJoined: false };

/** The attributes of a name, in their order. */
const attributesOf = (name: Name): readonly Attribute[] =>
  Array.from(name).flatMap((level) => (level.length === 0 ? EMPTY_LEVEL : Array.from(level, attributeOf)));

/** A field for each attribute. `+` marks an attribute that shares its level with the one before. */
export const nameFields = (title: string, name: Name): readonly Field[] =>
  attributesOf(name).map(({ type, value, rareString, isJoined }) => ({
    name: `${title} ${isJoined ? '+ ' : ''}${type}${rareString === undefined ? '' : ` (${rareString})`}`,
    value: visible(value),
  }));

/** A name as `O=Example, CN=Ann + UID=7`. A backslash stands before each of these marks in a value. */
export const plainName = (name: Name): string =>
  attributesOf(name)
    .map(({ type, value, isJoined }, at) => {
      const mark = at === 0 ? '' : isJoined ? ' + ' : ', ';
      return `${mark}${type}=${value.replace(/[,+\\]/g, '\\$&')}`;
    })
    .join('');

/** A distinguished name on one line of printable ASCII. Throws `CONTENT` if it cannot be read. */
export const nameText = (name: Name): string => visible(plainName(name));

/** What a subject adds to the fact `names`. Only a common name has no prefix, unless it could pass for a name that has one. */
export const namesInSubject = (subject: Name): readonly string[] =>
  attributesOf(subject)
    .filter(({ type }) => !PLACES.includes(type.replace(';DER', '')))
    .map(({ type, value }) => (type === 'CN' && !value.includes('=') ? value : `${type}=${value}`));

/** A general name, which the fields of a reading show. */
export interface Alternative {
  /** What its form is called. */
  readonly title: string;
  /** Not yet safe to show. */
  readonly value: string;
  /** What stands before it in the fact `names`, with `=`. The four usual forms have nothing there. */
  readonly prefix?: string | undefined;
  /** Whether the value breaks the rules of its form, so that programs differ in what it means. */
  readonly isIrregular?: true;
}

/** The usual forms: what each is called, the prefix of its unusual names, and what its regular names look like. */
const USUAL = {
  dNSName: [
    'DNS name',
    'DNS',
    /^(?:\*\.)?[a-z\d_](?:[-a-z\d_]*[a-z\d_])?(?:\.[a-z\d_](?:[-a-z\d_]*[a-z\d_])?)*$/i,
  ],
  iPAddress: ['IP address', 'IP', /^(?:\d+(?:\.\d+){3}|[\da-f]*(?::[\da-f]*){2,7})$/],
  rfc822Name: ['email address', 'email', /^[!-~]+@[-.\w]+$/],
  uniformResourceIdentifier: ['URI', 'URI', /^[a-z][-+.\da-z]*:[!-~]+$/i],
} as const;

/** The beginning of every name with a prefix. An email address can begin so, too. */
const PREFIXED = /^[\w.;]+=/;

/** The one string that `der` is, as a name. Throws `CONTENT` for a text that programs read differently. */
export function nameIn(der: Uint8Array, what: string): string {
  const text = textIn(der, what);
  if (STRANGE.test(text))
    throw refusal(`${what} cannot be read`, 'write the name without control characters');
  return text;
}

function otherNameOf({ typeId, value }: OtherName): Alternative {
  const prefix = OTHER_NAMES.get(typeId);
  const what = `the alternative name of type ${excerpt(prefix ?? typeId)}`;
  if (prefix === undefined)
    return { title: 'other name', prefix: 'otherName', value: `${typeId}:${derText(value, what)}` };
  return { title: prefix, prefix, value: nameIn(new Uint8Array(value), what) };
}

/** Throws `CONTENT` for a name that cannot be read. */
export function alternativeOf(name: GeneralName): Alternative {
  const { otherName, directoryName, registeredID } = name;
  if (otherName !== undefined) return otherNameOf(otherName);
  if (directoryName !== undefined)
    return { title: 'directory name', prefix: 'directoryName', value: plainName(directoryName) };
  if (registeredID !== undefined)
    return { title: 'registered id', prefix: 'registeredID', value: registeredID };
  for (const [form, [title, prefix, regular]] of Object.entries(USUAL)) {
    const value = name[form as keyof typeof USUAL];
    if (value === undefined) continue;
    if (regular.test(value)) return { title, value, prefix: PREFIXED.test(value) ? prefix : undefined };
    if (!STRANGE.test(value)) return { title: `irregular ${title}`, value, prefix, isIrregular: true };
  }
  throw refusal(
    `the alternative name ${excerpt(JSON.stringify(name))} cannot be read`,
    'use DNS names, IP addresses, email addresses and URIs without control characters, directory names, or other names such as a UPN',
  );
}

/** A general name with its form, on one line of printable ASCII. Throws `CONTENT` if it cannot be read. */
export function generalNameText(name: GeneralName): string {
  const { title, value } = alternativeOf(name);
  return `${title} ${visible(value)}`;
}

/** The first names, for a summary; those that could be more than one, or hold other words, in quotes. Accounts come first. */
export function namesText(names: readonly string[], subject: Name): string {
  if (names.length === 0) return 'no name';
  const attributes = attributesOf(subject);
  // In a directory, the last common name is the account. The domain and the other common names tell where it is kept.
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
