/**
 * Collects what a certificate or CSR states about its subject (the holder). Different verifiers trust
 * different parts of a certificate, so the decoded fields include every name and every permission from any
 * part.
 */
import type { Name } from '@peculiar/asn1-x509';
import { toHex } from '../../core/bytes.js';
import { type DisplayField, sha256 } from '../message-type.js';
import type { RiskFlag } from '../risk-flags.js';
import type { Asn1 } from './asn1.js';
import type { ExtensionContent } from './extension.js';
import { ALTERNATIVE_NAMES, BY_CONSTRAINTS, decodeExtensions, POISON } from './extensions.js';
import { nameFields, namesInSubject, namesText } from './names.js';

export interface CertificateHolder {
  /** All names of the subject. See `Facts.names`. */
  readonly names: readonly string[];
  /** The first names, for a summary. */
  readonly title: string;
  /** Whether any verifier would let the subject issue certificates. */
  readonly ca: boolean;
  /** The purposes in the extended key usage, or an empty list if it names none. See `Facts.purposes`. */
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
 * Decodes the subject and the extensions. `extensions` is the DER of the extension list. `others` holds the
 * decoded parts of the message outside the subject and the extensions. Throws `CONTENT` if any part cannot be
 * decoded.
 */
export function holderOf(
  asn1: Asn1,
  subject: Name,
  extensions: Uint8Array | undefined,
  others: readonly ExtensionContent[],
): CertificateHolder {
  const read = extensions === undefined ? [] : decodeExtensions(asn1, extensions);
  const statements: readonly ExtensionContent[] = [
    ...read.filter(({ id }) => id === ALTERNATIVE_NAMES),
    { fields: nameFields('holder', subject), names: namesInSubject(subject) },
    ...read.filter(({ id }) => id !== ALTERNATIVE_NAMES),
    ...others,
  ];
  const names = [...new Set(statements.flatMap(({ names = [] }) => names))];
  const caBy = statements.flatMap(({ caBy = [] }) => caBy);
  const purposes = statements.flatMap(({ purposes = [] }) => purposes);
  const critical = read.filter(({ critical }) => critical);
  const fields = statements.flatMap(({ fields }) => fields);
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
    usages: statements.flatMap(({ usages = [] }) => usages),
    templates: statements.flatMap(({ template = [] }) => template),
    isPrecertificate: critical.some(({ id }) => id === POISON),
    riskFlags: statements.some(({ isOther }) => isOther) ? ['other-extensions'] : [],
    fields,
  };
}

/**
 * Returns a display field with the hash of the message. It distinguishes messages whose other fields look the
 * same, because they differ only in encoding, in the order of their parts, or in a hidden secret.
 */
export const hashField = (message: Uint8Array): DisplayField => ({
  name: 'SHA-256',
  value: toHex(sha256(message)),
});
