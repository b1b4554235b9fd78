/** Distinguished names and general names (RFC 5280 §4.1.2.4, §4.2.1.6), as text. */
import type { GeneralName, Name } from '@peculiar/asn1-x509';
import { visible } from '../../core/untrusted.js';
import { excerpt, type Field, refusal } from '../kind.js';

/** Attributes of names by their object identifiers. */
const ATTRIBUTES: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.4': 'SN',
  '2.5.4.5': 'serialNumber',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'street',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '2.5.4.12': 'title',
  '2.5.4.42': 'GN',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
  '1.2.840.113549.1.9.1': 'emailAddress',
};

/** The attributes of a name, in their order. */
export function attributesOf(name: Name): readonly (readonly [attribute: string, value: string])[] {
  return name.map((level) => {
    const [item, ...others] = level;
    const attribute = ATTRIBUTES[item?.type ?? ''];
    const { utf8String, printableString, ia5String } = item?.value ?? {};
    const value = utf8String ?? printableString ?? ia5String;
    // Only the first of these types has characters beyond ASCII.
    const strange = utf8String === undefined ? /[^ -~]/ : /\p{Cc}/u;
    if (attribute === undefined || value === undefined || others.length > 0 || strange.test(value))
      throw refusal(
        `the part ${excerpt(item?.type ?? '')} of a name cannot be read`,
        `use ${Object.values(ATTRIBUTES).join(', ')}, one at a level, as UTF-8 without control characters`,
      );
    return [attribute, value];
  });
}

export const nameFields = (title: string, name: Name): readonly Field[] =>
  attributesOf(name).map(([attribute, value]) => ({ name: `${title} ${attribute}`, value: visible(value) }));

/** Alternative names: what each kind is called, and what all of its names look like. */
const ALTERNATIVES = {
  dNSName: ['DNS name', /^(?:\*\.)?[a-z\d_](?:[-a-z\d_]*[a-z\d_])?(?:\.[a-z\d_](?:[-a-z\d_]*[a-z\d_])?)*$/i],
  iPAddress: ['IP address', /^(?:\d+(?:\.\d+){3}|[\da-f]*(?::[\da-f]*){2,7})$/],
  rfc822Name: ['email address', /^[!-~]+@[-.\w]+$/],
  uniformResourceIdentifier: ['URI', /^[a-z][-+.\da-z]*:[!-~]+$/i],
} as const;

export function alternativeOf(name: GeneralName): Field {
  for (const [kind, [title, form]] of Object.entries(ALTERNATIVES)) {
    const value = name[kind as keyof typeof ALTERNATIVES];
    if (value !== undefined && form.test(value)) return { name: title, value };
  }
  throw refusal(
    `the alternative name ${excerpt(JSON.stringify(name))} cannot be read`,
    'use DNS names, IP addresses, email addresses and URIs',
  );
}

/** The first names, for a summary; those that could be more than one, or hold other words, in quotes. */
export function namesText(names: readonly string[]): string {
  const shown = names.slice(0, 3).map((name) => (/^[-\w.*:@/=]{1,100}$/.test(name) ? name : excerpt(name)));
  return names.length > shown.length
    ? `${shown.join(', ')} and ${names.length - shown.length} more`
    : shown.join(', ');
}

/** A distinguished name on one line of printable ASCII. Throws `CONTENT` if it cannot be read. */
export const nameText = (name: Name): string =>
  attributesOf(name)
    .map(([attribute, value]) => `${attribute}=${visible(JSON.stringify(value))}`)
    .join(', ');

/** A general name with its form, on one line of printable ASCII. Throws `CONTENT` if it cannot be read. */
export function generalNameText(name: GeneralName): string {
  if (name.directoryName !== undefined) return `directory name ${nameText(name.directoryName)}`;
  const { name: form, value } = alternativeOf(name);
  return `${form} ${value}`;
}
