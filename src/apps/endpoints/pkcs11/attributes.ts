/**
 * The attributes of the PKCS#11 objects that the daemon offers: private keys, public keys and certificates.
 * Also parses templates, the lists of attributes with which applications search for objects or ask for
 * values.
 *
 * Applications see the daemon as a "token", the PKCS#11 word for a security device. They connect through the
 * library p11-kit, which defines the wire format.
 */
import { equalBytes } from '../../../core/bytes.js';
import { element, sequenceOf } from '../../../core/der.js';
import type { TokenCertificate } from './certificates.js';
import { CKA, CKO, CKR, Pkcs11Error } from './constants.js';
import {
  attributeArray,
  malformed,
  type Pkcs11AttributeValue,
  type Pkcs11FieldReader,
  type Pkcs11ResponseField,
  sizeOf,
  ulong,
} from './wire.js';

export const MAX_ATTRIBUTES = 64;

type AttributeName = keyof typeof CKA;
export type ObjectAttributes = { readonly [N in AttributeName]?: Pkcs11AttributeValue };
/** The attribute values that an object must have to match a search. */
export type SearchTemplate = readonly (readonly [AttributeName, Pkcs11AttributeValue])[];

const NAMES = new Map<number, AttributeName>(
  Object.entries(CKA).map(([name, type]) => [type, name as AttributeName]),
);

/**
 * The attributes whose values are numbers. The wire format does not say which type a value has, so the type
 * must be looked up by attribute. Attributes that are in neither `NUMBERS` nor `BYTES` are booleans.
 */
const NUMBERS: readonly AttributeName[] = ['CLASS', 'CERTIFICATE_TYPE', 'CERTIFICATE_CATEGORY', 'KEY_TYPE'];
const BYTES: readonly AttributeName[] = [
  'LABEL',
  'VALUE',
  'ISSUER',
  'SERIAL_NUMBER',
  'SUBJECT',
  'ID',
  'PUBLIC_KEY_INFO',
  'EC_PARAMS',
  'EC_POINT',
];
/**
 * The attributes whose values are themselves templates. A call that asks for such a value fails as a whole.
 * The daemon cannot parse the rest of that call, because releases of p11-kit encode it differently.
 */
const NESTED = [0x40000211, 0x40000212, 0x40000213];

const CKK_EC = 3;
const CKC_X_509 = 0;
const OCTET_STRING = 0x04;

/**
 * The label and id of an object. The three objects of one key (private key, public key and certificate) have
 * the same label and id. Both fields are empty for a certificate that belongs to none of the token's keys.
 */
export interface ObjectLabelAndId {
  readonly label: string;
  readonly id: Uint8Array;
}

const ofObject = (
  { label, id }: ObjectLabelAndId,
  { subject, publicKeyInfo }: TokenCertificate,
): ObjectAttributes => ({
  TOKEN: true,
  PRIVATE: false,
  MODIFIABLE: false,
  LABEL: Buffer.from(label),
  ID: id,
  SUBJECT: subject,
  PUBLIC_KEY_INFO: publicKeyInfo,
});

function ofKey(naming: ObjectLabelAndId, certificate: TokenCertificate): ObjectAttributes {
  const [algorithm, point] = sequenceOf(certificate.publicKeyInfo)!;
  return {
    ...ofObject(naming, certificate),
    KEY_TYPE: CKK_EC,
    EC_PARAMS: sequenceOf(algorithm!.whole)![1]!.whole,
    EC_POINT: element(OCTET_STRING, point!.content.subarray(1)),
    DERIVE: false,
    // The token does not claim that the key was generated locally, because it may have been imported or
    // recovered from backups.
    LOCAL: false,
  };
}

export const ofPrivateKey = (naming: ObjectLabelAndId, certificate: TokenCertificate): ObjectAttributes => ({
  ...ofKey(naming, certificate),
  CLASS: CKO.PRIVATE_KEY,
  // The certificate authority software step-ca searches for keys that have `PRIVATE` set. This attribute
  // normally hides an object until the application has logged in. Here the key is also visible without a
  // login.
  PRIVATE: true,
  SIGN: true,
  SIGN_RECOVER: false,
  DECRYPT: false,
  UNWRAP: false,
  SENSITIVE: true,
  EXTRACTABLE: false,
  ALWAYS_SENSITIVE: false,
  NEVER_EXTRACTABLE: false,
  ALWAYS_AUTHENTICATE: false,
});

export const ofPublicKey = (naming: ObjectLabelAndId, certificate: TokenCertificate): ObjectAttributes => ({
  ...ofKey(naming, certificate),
  CLASS: CKO.PUBLIC_KEY,
  VERIFY: true,
  VERIFY_RECOVER: false,
  ENCRYPT: false,
  WRAP: false,
  TRUSTED: false,
});

export const ofCertificate = (naming: ObjectLabelAndId, certificate: TokenCertificate): ObjectAttributes => ({
  ...ofObject(naming, certificate),
  CLASS: CKO.CERTIFICATE,
  CERTIFICATE_TYPE: CKC_X_509,
  CERTIFICATE_CATEGORY: 0,
  TRUSTED: false,
  ISSUER: certificate.issuer,
  SERIAL_NUMBER: certificate.serialNumber,
  VALUE: certificate.der,
});

function countIn(fields: Pkcs11FieldReader): number {
  const count = fields.uint32();
  if (count > MAX_ATTRIBUTES) throw malformed(`has more than ${MAX_ATTRIBUTES} attributes`);
  return count;
}

/** Reads a search template. Returns undefined if the template requires an attribute that no object has. */
export function readTemplate(fields: Pkcs11FieldReader): SearchTemplate | undefined {
  const template: [AttributeName, Pkcs11AttributeValue][] = [];
  for (let count = countIn(fields); count > 0; count -= 1) {
    const name = NAMES.get(fields.uint32());
    if (name === undefined || fields.byte() === 0) return undefined;
    fields.uint32(); // Skip the size of the value in the client's memory.
    if (NUMBERS.includes(name)) template.push([name, fields.ulong()]);
    else template.push([name, BYTES.includes(name) ? fields.sized() : fields.byte() !== 0]);
  }
  fields.end();
  return template;
}

export const matchesTemplate = (attributes: ObjectAttributes, template: SearchTemplate): boolean =>
  template.every(([name, wanted]) => {
    const value = attributes[name];
    return typeof value === 'object' && typeof wanted === 'object'
      ? equalBytes(value, wanted)
      : value === wanted;
  });

/**
 * Builds the `C_GetAttributeValue` response for the attributes that `fields` requests. It contains all values
 * that can be returned, followed by a PKCS#11 return code.
 */
export function valuesOf(
  attributes: ObjectAttributes,
  fields: Pkcs11FieldReader,
): readonly Pkcs11ResponseField[] {
  let code: number = CKR.OK;
  const values = Array.from({ length: countIn(fields) }, (): [number, Pkcs11AttributeValue | undefined] => {
    const type = fields.uint32();
    const capacity = fields.uint32();
    if (NESTED.includes(type) && capacity > 0) throw new Pkcs11Error(CKR.ATTRIBUTE_TYPE_INVALID);
    const name = NAMES.get(type);
    const value = name && attributes[name];
    if (value !== undefined && (capacity === 0 || capacity >= sizeOf(value))) return [type, value];
    if (value !== undefined) code = CKR.BUFFER_TOO_SMALL;
    else if (name === 'VALUE' && attributes.SENSITIVE) code = CKR.ATTRIBUTE_SENSITIVE;
    else code = CKR.ATTRIBUTE_TYPE_INVALID;
    return [type, undefined];
  });
  fields.end();
  return [attributeArray(values), ulong(code)];
}
