/**
 * Collects what a certificate or CSR states about its subject. This code calls the subject the "holder",
 * which is unrelated to the holders of key shares.
 *
 * Different verifiers trust different parts of a certificate, so names and permissions are collected from all
 * parts.
 */
import type { Name } from '@peculiar/asn1-x509';
import { toHex } from '../../../core/bytes.js';
import { type DisplayField, sha256 } from '../message-type.js';
import type { RiskFlag } from '../risk-flags.js';
import type { Asn1 } from './asn1.js';
import type { ExtensionContent } from './extension.js';
import { ALTERNATIVE_NAMES, BY_CONSTRAINTS, decodeExtensions, POISON } from './extensions.js';
import { nameFields, namesInSubject, namesText } from './names.js';

export interface CertificateHolder {
  /** All names of the subject. See `DecodedFields.names`. */
  readonly names: readonly string[];
  /** Up to three of the subject's names, formatted for a one-line summary. */
  readonly title: string;
  /** Whether at least some verifiers would let the subject issue certificates. */
  readonly ca: boolean;
  /**
   * The purposes in the extended key usage, or an empty list if it names none. See `DecodedFields.purposes`.
   */
  readonly purposes: readonly string[];
  /** Additional purposes from other extensions. */
  readonly usages: readonly string[];
  /** The Microsoft certificate templates. */
  readonly templates: readonly string[];
  readonly isPrecertificate: boolean;
  readonly riskFlags: readonly RiskFlag[];
  readonly fields: readonly DisplayField[];
}

/**
 * Decodes the subject and the extensions. `extensions` is the DER of the extension list. `others` are further
 * parts that the caller has already decoded, such as the attributes of a CSR. Throws `CONTENT` if any part
 * cannot be decoded.
 */
export function holderOf(
  asn1: Asn1,
  subject: Name,
  extensions: Uint8Array | undefined,
  others: readonly ExtensionContent[],
): CertificateHolder {
  const decodedExtensions = extensions === undefined ? [] : decodeExtensions(asn1, extensions);
  const contents: readonly ExtensionContent[] = [
    ...decodedExtensions.filter(({ id }) => id === ALTERNATIVE_NAMES),
    { fields: nameFields('holder', subject), names: namesInSubject(subject) },
    ...decodedExtensions.filter(({ id }) => id !== ALTERNATIVE_NAMES),
    ...others,
  ];
  const names = [...new Set(contents.flatMap(({ names = [] }) => names))];
  const caBy = contents.flatMap(({ caBy = [] }) => caBy);
  const purposes = contents.flatMap(({ purposes = [] }) => purposes);
  const critical = decodedExtensions.filter(({ critical }) => critical);
  const fields = contents.flatMap(({ fields }) => fields);
  if (caBy.length > 0 && !caBy.includes(BY_CONSTRAINTS))
    fields.unshift({
      name: 'warning',
      value: `some programs take the holder for a CA, by ${caBy.join(' and ')}`,
    });
  if (purposes.length === 0) fields.push({ name: 'purposes', value: 'any: none is named' });
  if (critical.length > 0)
    fields.push({ name: 'critical', value: critical.map(({ title }) => title).join(', ') });
  return {
    names,
    title: namesText(names, subject),
    ca: caBy.length > 0,
    purposes,
    usages: contents.flatMap(({ usages = [] }) => usages),
    templates: contents.flatMap(({ template = [] }) => template),
    isPrecertificate: critical.some(({ id }) => id === POISON),
    riskFlags: contents.some(({ isOther }) => isOther) ? ['other-extensions'] : [],
    fields,
  };
}

/**
 * Returns a field that shows approvers the hash of the message. Without the hash, two different messages
 * could look the same. They might differ only in their encoding, in the order of their parts, or in a value
 * that is not shown, such as the challenge password of a CSR.
 */
export const hashField = (message: Uint8Array): DisplayField => ({
  name: 'SHA-256',
  value: toHex(sha256(message)),
});
