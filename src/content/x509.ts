/**
 * What certificates and the requests for them have in common: names, extensions and keys. Whatever stands in one is
 * shown, or the whole is refused: of a certificate, each program believes another part.
 */
import { createHash, createPublicKey, type KeyObject } from 'node:crypto';
import type {
  BasicConstraints,
  Extension,
  Extensions,
  GeneralName,
  KeyUsage,
  Name,
} from '@peculiar/asn1-x509';
import { equalBytes, toHex } from '../core/bytes.js';
import { visible } from '../core/untrusted.js';
import { type Context, excerpt, type Field, publicKeyOf, refusal } from './kind.js';
import { CRL_PURPOSE, purposeName, purposeWords } from './purposes.js';

export const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';

/** The library for ASN.1 and X.509. */
export type Asn1 = typeof import('@peculiar/asn1-schema') & typeof import('@peculiar/asn1-x509');

/** Loads the ASN.1 library when it is first needed: loading takes a quarter of a second. */
export const loadAsn1 = async (): Promise<Asn1> => ({
  ...(await import('@peculiar/asn1-schema')),
  ...(await import('@peculiar/asn1-x509')),
});

/** Enough for thousands of names. The library can take 350 bytes of memory for each byte. */
export const MAX_BYTES = 128 * 1024;

/**
 * `der` as a value of `type`. Throws `CONTENT` unless it is the one encoding of it: what the library has overlooked is
 * missing when it writes the value again.
 */
export function exactly<T>({ AsnConvert }: Asn1, der: Uint8Array, type: new () => T, what: string): T {
  if (der.length > MAX_BYTES)
    throw refusal(`${what} has more than ${MAX_BYTES} bytes`, 'use fewer names and extensions');
  try {
    const value = AsnConvert.parse(der, type);
    if (equalBytes(new Uint8Array(AsnConvert.serialize(value)), der)) return value;
  } catch {
    // Told below.
  }
  throw refusal(
    `${what} is not encoded in DER as X.509 describes it`,
    'use an X.509 library for the encoding',
  );
}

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

function alternativeOf(name: GeneralName): Field {
  for (const [kind, [title, form]] of Object.entries(ALTERNATIVES)) {
    const value = name[kind as keyof typeof ALTERNATIVES];
    if (value !== undefined && form.test(value)) return { name: title, value };
  }
  throw refusal(
    `the alternative name ${excerpt(JSON.stringify(name))} cannot be read`,
    'use DNS names, IP addresses, email addresses and URIs',
  );
}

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

/** The first names, for a summary; those that could be more than one, or hold other words, in quotes. */
export function namesText(names: readonly string[]): string {
  const shown = names.slice(0, 3).map((name) => (/^[-\w.*:@/=]{1,100}$/.test(name) ? name : excerpt(name)));
  return names.length > shown.length
    ? `${shown.join(', ')} and ${names.length - shown.length} more`
    : shown.join(', ');
}

/** The key of a SubjectPublicKeyInfo. */
export function readKey(der: Uint8Array): KeyObject {
  try {
    return createPublicKey({ key: Buffer.from(der), type: 'spki', format: 'der' });
  } catch (error) {
    throw refusal("the holder's key cannot be read", 'make a key on P-256, or of RSA', error);
  }
}

/** The kind and size of a key, and its fingerprint, as `certs request` prints it. */
export function keyText(key: KeyObject): string {
  const { namedCurve, modulusLength } = key.asymmetricKeyDetails ?? {};
  const size = namedCurve ?? (modulusLength === undefined ? '' : `${modulusLength} bits`);
  const hash = createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('hex');
  return `${[key.asymmetricKeyType, size].filter(Boolean).join(' ')}, SHA-256 ${hash}`;
}

/** Whether `key` is the one that is asked to sign. */
export function isSigningKey(key: KeyObject, context: Context): boolean {
  const names: Readonly<Record<string, string>> = { prime256v1: 'P-256', secp256k1: 'secp256k1' };
  if (names[key.asymmetricKeyDetails?.namedCurve ?? ''] !== context.key.curve) return false;
  const { x = '', y = '' } = key.export({ format: 'jwk' });
  const sign = 2 + (Buffer.from(y, 'base64url').at(-1)! & 1);
  return equalBytes(Uint8Array.of(sign, ...Buffer.from(x, 'base64url')), publicKeyOf(context));
}
