/**
 * What a certificate, or the request for one, says of its holder. Each program believes another part. So the facts have every
 * name and every right that any part gives.
 */
import type { Name } from '@peculiar/asn1-x509';
import { toHex } from '../../core/bytes.js';
import type { GraveReading } from '../grave.js';
import { type Field, sha256 } from '../kind.js';
import type { Asn1 } from './asn1.js';
import type { Statement } from './extension.js';
import { ALTERNATIVE_NAMES, BY_CONSTRAINTS, POISON, readExtensions } from './extensions.js';
import { nameFields, namesInSubject, namesText } from './names.js';

export interface Holder {
  /** See `Facts.names`. */
  readonly names: readonly string[];
  /** The first names, for a summary. */
  readonly title: string;
  /** Whether any program lets the holder issue certificates. */
  readonly ca: boolean;
  /** The purposes of the extended key usage; see `Facts.purposes`. Empty where it names none. */
  readonly purposes: readonly string[];
  /** What other extensions add to them. */
  readonly usages: readonly string[];
  /** Microsoft's templates. */
  readonly templates: readonly string[];
  readonly isPrecertificate: boolean;
  readonly grave: readonly GraveReading[];
  readonly fields: readonly Field[];
}

/** `extensions` is the DER of their list. `others` is what the message says outside its subject and extensions. Throws `CONTENT` for what cannot be read. */
export function holderOf(
  asn1: Asn1,
  subject: Name,
  extensions: Uint8Array | undefined,
  others: readonly Statement[],
): Holder {
  const read = extensions === undefined ? [] : readExtensions(asn1, extensions);
  const statements: readonly Statement[] = [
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
    grave: statements.some(({ isOther }) => isOther) ? ['other-extensions'] : [],
    fields,
  };
}

/** The hash tells apart what differs only in its encoding, in the order of its parts, or in a secret. */
export const hashField = (message: Uint8Array): Field => ({ name: 'SHA-256', value: toHex(sha256(message)) });
