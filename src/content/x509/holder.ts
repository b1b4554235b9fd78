/**
 * What certificates and the requests for them have in common: names, extensions and keys. Whatever stands in one is
 * shown, or the whole is refused: of a certificate, each program believes another part.
 */
import type { BasicConstraints, Extension, Extensions, KeyUsage, Name } from '@peculiar/asn1-x509';
import { toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { excerpt, type Field, refusal } from '../kind.js';
import { type Asn1, exactly } from './asn1.js';
import { alternativeOf, attributesOf, nameFields } from './names.js';
import { CRL_PURPOSE, purposeName, purposeWords } from './purposes.js';

/** Extensions that can be read, by their object identifiers: what each is called, and its type in the library. */
const EXTENSIONS = {
  '2.5.29.14': ['key identifier', 'SubjectKeyIdentifier'],
  '2.5.29.15': ['key usage', 'KeyUsage'],
  '2.5.29.17': ['alternative names', 'SubjectAlternativeName'],
  '2.5.29.19': ['basic constraints', 'BasicConstraints'],
  '2.5.29.30': ['name constraints', 'NameConstraints'],
  '2.5.29.31': ['revocation lists', 'CRLDistributionPoints'],
  '2.5.29.32': ['policies', 'CertificatePolicies'],
  '2.5.29.35': ['issuer key identifier', 'AuthorityKeyIdentifier'],
  '2.5.29.37': ['purposes', 'ExtendedKeyUsage'],
  '1.3.6.1.5.5.7.1.1': ['about the issuer', 'AuthorityInfoAccessSyntax'],
} as const;

/** What a certificate says of its holder. */
export interface Holder {
  /** See `Facts.names`. */
  readonly names: readonly string[];
  readonly ca: boolean;
  /** The purposes of the extended key usage; see `Facts.purposes`. Empty where it names none. */
  readonly purposes: readonly string[];
  /** What the key usage adds to them. */
  readonly usages: readonly string[];
  readonly fields: readonly Field[];
}

/** Throws `CONTENT` for what cannot be read, and for names of which programs would believe different ones. */
export function holderOf(asn1: Asn1, subject: Name, extensions: Extensions | undefined): Holder {
  const { alternatives, ca, purposes, usages, fields } = readExtensions(asn1, extensions ?? []);
  const attributes = attributesOf(subject);
  checkOnePlace(attributes, alternatives);
  const names = new Set([
    ...alternatives.map(({ value }) => value),
    ...attributes
      .filter(([name]) => !PLACES.includes(name))
      .map(([name, value]) => (name === 'CN' && !value.includes('=') ? value : `${name}=${value}`)),
  ]);
  if (names.size === 0) throw refusal('the certificate names nobody', 'add a name');
  const shown = [...alternatives, ...nameFields('holder', subject), ...fields];
  return { names: [...names], ca, purposes, usages, fields: shown };
}

/** What the extensions say: alternative names, whether the holder is a CA, purposes, and the rest as fields. */
function readExtensions(asn1: Asn1, extensions: Iterable<Extension>) {
  const alternatives: Field[] = [];
  const fields: Field[] = [];
  const seen = new Set<string>();
  let ca = false;
  let usage: readonly string[] | undefined;
  let purposes: readonly string[] = [];
  for (const { extnID, extnValue } of extensions) {
    if (!Object.hasOwn(EXTENSIONS, extnID) || seen.has(extnID))
      throw refusal(
        `the extension ${extnID} ${seen.has(extnID) ? 'stands twice' : 'cannot be read'}`,
        `leave the extension out; known are ${Object.keys(EXTENSIONS).join(', ')}`,
      );
    seen.add(extnID);
    const [title, type] = EXTENSIONS[extnID as keyof typeof EXTENSIONS];
    const der = new Uint8Array(extnValue.buffer);
    const value = exactly<unknown>(asn1, der, asn1[type], `the extension "${title}"`);
    if (value instanceof asn1.SubjectAlternativeName) alternatives.push(...value.map(alternativeOf));
    else if (value instanceof asn1.BasicConstraints) {
      ca = value.cA;
      fields.push({ name: 'may issue', value: issuingText(value) });
    } else if (value instanceof asn1.ExtendedKeyUsage) {
      purposes = Array.from(value, purposeName);
      if (value.length > 0)
        fields.push({ name: title, value: visible(jsonOf(asn1, value.map(purposeWords))) });
    } else {
      if (value instanceof asn1.KeyUsage) usage = usageOf(value);
      fields.push({ name: title, value: visible(jsonOf(asn1, value)) });
    }
  }
  if (usage !== undefined && usage.includes('keyCertSign') !== ca)
    throw refusal(
      'key usage and basic constraints differ in whether the holder is a CA',
      'give a CA both cA and keyCertSign, and others neither',
    );
  // Some programs take an empty list for a missing one.
  if (purposes.length === 0) fields.push({ name: 'purposes', value: 'any: none is named' });
  const usages = usage?.includes('crlSign') ? [CRL_PURPOSE] : [];
  return { alternatives, ca, purposes, usages, fields };
}

/** Throws `CONTENT` unless the last bit that counts is set, and none after it: some read those, too. */
function usageOf(value: KeyUsage): readonly string[] {
  const last = new Uint8Array(value.value).at(-1) ?? 0;
  if (31 - Math.clz32(last & -last) !== value.unusedBits)
    throw refusal('the key usage is not encoded in DER', 'use an X.509 library for the encoding');
  return value.toJSON();
}

function issuingText({ cA, pathLenConstraint: below }: BasicConstraints): string {
  if (below !== undefined && !(cA && below >= 0))
    throw refusal(
      'the basic constraints have an invalid path length',
      'give pathLenConstraint to a CA only, from 0',
    );
  return cA ? `certificates (levels of issuers below: ${below ?? 'any number'})` : 'nothing';
}

/** Attributes that tell where somebody is, and not who. */
const PLACES = ['C', 'L', 'ST', 'street'];

/** Programs that know no alternative names take the common name or the address in the subject: it must be one of them. */
function checkOnePlace(attributes: ReturnType<typeof attributesOf>, alternatives: readonly Field[]): void {
  const known = alternatives.map(({ value }) => value.toLowerCase());
  const other = attributes.find(
    ([name, value]) => ['CN', 'emailAddress'].includes(name) && !known.includes(value.toLowerCase()),
  );
  if (alternatives.length > 0 && other !== undefined)
    throw refusal(
      `the subject names ${excerpt(other[1])}, which is none of the alternative names`,
      'add the name to the alternative names, or remove it from the subject',
    );
}

/** JSON with byte strings in hex. */
const jsonOf = ({ OctetString }: Asn1, value: unknown): string =>
  JSON.stringify(value, (_, item) => {
    const bytes: unknown = item instanceof OctetString ? item.buffer : item;
    return bytes instanceof ArrayBuffer ? toHex(new Uint8Array(bytes)) : item;
  });
