/** The attributes of the token's objects, and the templates by which programs search for objects and ask for values. */
import { equalBytes } from '../../core/bytes.js';
import { element, sequenceOf } from '../../core/der.js';
import type { Certificate } from './certificates.js';
import { CallError, CKA, CKO, CKR } from './constants.js';
import { attributeArray, type Field, type Fields, malformed, sizeOf, ulong, type Value } from './wire.js';

/** Most attributes in one call. */
export const MAX_ATTRIBUTES = 64;

type Name = keyof typeof CKA;
export type Attributes = { readonly [N in Name]?: Value };
/** The values that a search asks for. */
export type Template = readonly (readonly [Name, Value])[];

const NAMES = new Map<number, Name>(Object.entries(CKA).map(([name, type]) => [type, name as Name]));

/** The wire does not tell the form of a value, so each side has a table. Attributes that are in neither list are flags. */
const NUMBERS: readonly Name[] = ['CLASS', 'CERTIFICATE_TYPE', 'CERTIFICATE_CATEGORY', 'KEY_TYPE'];
const BYTES: readonly Name[] = [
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
/** The attributes whose values are templates. Releases of p11-kit differ in how they ask for those. */
const NESTED = [0x40000211, 0x40000212, 0x40000213];

const [CKK_EC, CKC_X_509, OCTET_STRING] = [3, 0, 0x04];

/** What ties the objects of one key together. Both are empty for a certificate of another key. */
export interface Naming {
  readonly label: string;
  readonly id: Uint8Array;
}

const ofObject = ({ label, id }: Naming, { subject, publicKeyInfo }: Certificate): Attributes => ({
  TOKEN: true,
  PRIVATE: false,
  MODIFIABLE: false,
  LABEL: Buffer.from(label),
  ID: id,
  SUBJECT: subject,
  PUBLIC_KEY_INFO: publicKeyInfo,
});

function ofKey(naming: Naming, certificate: Certificate): Attributes {
  const [algorithm, point] = sequenceOf(certificate.publicKeyInfo)!;
  return {
    ...ofObject(naming, certificate),
    KEY_TYPE: CKK_EC,
    EC_PARAMS: sequenceOf(algorithm!.whole)![1]!.whole,
    EC_POINT: element(OCTET_STRING, point!.content.subarray(1)),
    DERIVE: false,
    // A key may have been imported or recovered from backups, so the token claims nothing about its past.
    LOCAL: false,
  };
}

export const ofPrivateKey = (naming: Naming, certificate: Certificate): Attributes => ({
  ...ofKey(naming, certificate),
  CLASS: CKO.PRIVATE_KEY,
  // step-ca searches for this after a login. The key is visible without one, too.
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

export const ofPublicKey = (naming: Naming, certificate: Certificate): Attributes => ({
  ...ofKey(naming, certificate),
  CLASS: CKO.PUBLIC_KEY,
  VERIFY: true,
  VERIFY_RECOVER: false,
  ENCRYPT: false,
  WRAP: false,
  TRUSTED: false,
});

export const ofCertificate = (naming: Naming, certificate: Certificate): Attributes => ({
  ...ofObject(naming, certificate),
  CLASS: CKO.CERTIFICATE,
  CERTIFICATE_TYPE: CKC_X_509,
  CERTIFICATE_CATEGORY: 0,
  TRUSTED: false,
  ISSUER: certificate.issuer,
  SERIAL_NUMBER: certificate.serialNumber,
  VALUE: certificate.der,
});

function countIn(fields: Fields): number {
  const count = fields.uint32();
  if (count > MAX_ATTRIBUTES) throw malformed(`has more than ${MAX_ATTRIBUTES} attributes`);
  return count;
}

/** Reads the template of a search. `undefined` when it asks for an attribute that no object has. */
export function readTemplate(fields: Fields): Template | undefined {
  const template: [Name, Value][] = [];
  for (let count = countIn(fields); count > 0; count -= 1) {
    const name = NAMES.get(fields.uint32());
    if (name === undefined || fields.byte() === 0) return undefined;
    fields.uint32(); // The size in the client's memory.
    if (NUMBERS.includes(name)) template.push([name, fields.ulong()]);
    else template.push([name, BYTES.includes(name) ? fields.sized() : fields.byte() !== 0]);
  }
  fields.end();
  return template;
}

export const fits = (attributes: Attributes, template: Template): boolean =>
  template.every(([name, wanted]) => {
    const value = attributes[name];
    return typeof value === 'object' && typeof wanted === 'object'
      ? equalBytes(value, wanted)
      : value === wanted;
  });

/** The answer of `C_GetAttributeValue` to the attributes that `fields` asks for: all values that can be given, and a return value. */
export function valuesOf(attributes: Attributes, fields: Fields): readonly Field[] {
  let code: number = CKR.OK;
  const values = Array.from({ length: countIn(fields) }, (): [number, Value | undefined] => {
    const [type, room] = [fields.uint32(), fields.uint32()];
    if (NESTED.includes(type) && room > 0) throw new CallError(CKR.ATTRIBUTE_TYPE_INVALID);
    const name = NAMES.get(type);
    const value = name && attributes[name];
    if (value !== undefined && (room === 0 || room >= sizeOf(value))) return [type, value];
    if (value !== undefined) code = CKR.BUFFER_TOO_SMALL;
    else if (name === 'VALUE' && attributes.SENSITIVE) code = CKR.ATTRIBUTE_SENSITIVE;
    else code = CKR.ATTRIBUTE_TYPE_INVALID;
    return [type, undefined];
  });
  fields.end();
  return [attributeArray(values), ulong(code)];
}
