/** What the holder of a certificate may use it for: the extended key usage of RFC 5280 §4.2.1.12. */
import { excerpt } from '../kind.js';

/** By their object identifiers: the name in facts and rules, which is that of OpenSSL, and the words for approvers. */
const PURPOSES: ReadonlyMap<string, readonly [name: string, words: string]> = new Map([
  ['2.5.29.37.0', ['any', 'any']],
  ['1.3.6.1.5.5.7.3.1', ['serverAuth', 'TLS server']],
  ['1.3.6.1.5.5.7.3.2', ['clientAuth', 'TLS client']],
  ['1.3.6.1.5.5.7.3.3', ['codeSigning', 'signing programs']],
  ['1.3.6.1.5.5.7.3.4', ['emailProtection', 'email']],
  ['1.3.6.1.5.5.7.3.8', ['timeStamping', 'time stamps']],
  ['1.3.6.1.5.5.7.3.9', ['OCSPSigning', 'answers about revocation']],
]);

/** The purpose of a certificate that names none. */
export const ANY_PURPOSE = 'any';
export const TLS_PURPOSES: readonly string[] = ['serverAuth', 'clientAuth'];
/** A key usage. It counts as a purpose, because its holder can speak for a CA about revocation. */
export const CRL_PURPOSE = 'cRLSign';

/** Microsoft's template as a purpose: the template chooses what a certificate is good for. */
export const templatePurpose = (template: string): string => `template=${template}`;

/** Words for approvers about purposes that facts and rules know by their object identifiers. */
const OTHER_WORDS: ReadonlyMap<string, string> = new Map([
  ['1.3.6.1.4.1.311.20.2.1', 'asking for certificates of others'],
  ['1.3.6.1.4.1.311.20.2.2', 'login by smart card'],
  ['1.3.6.1.4.1.11129.2.4.4', 'signing precertificates for the CA'],
  ['1.3.6.1.5.2.3.4', 'Kerberos client'],
  ['1.3.6.1.5.2.3.5', 'Kerberos server'],
]);

export const PURPOSE_NAMES: readonly string[] = [
  ...Array.from(PURPOSES.values(), ([name]) => name),
  CRL_PURPOSE,
];

/** Whether `text` is the name or the object identifier of a purpose, or names a template. */
export const isPurpose = (text: string): boolean =>
  PURPOSE_NAMES.includes(text) ||
  /^template=.{1,200}$/.test(text) ||
  /^[0-2](\.(0|[1-9]\d{0,39})){1,30}$/.test(text);

/** The name of the purpose with this object identifier. Any other text stays as it is. */
export const purposeName = (id: string): string => PURPOSES.get(id)?.[0] ?? id;

export const purposeWords = (id: string): string =>
  PURPOSES.get(id)?.[1] ?? (OTHER_WORDS.has(id) ? `${id} (${OTHER_WORDS.get(id)})` : id);

/** By the names in facts, in the order in which a summary tells them. */
const SUMMARY_WORDS: ReadonlyMap<string, string> = new Map([
  ...[...PURPOSES.values()].filter(([name]) => !TLS_PURPOSES.includes(name)),
  [ANY_PURPOSE, 'any purpose'],
  [CRL_PURPOSE, 'signing revocation lists'],
  ...OTHER_WORDS,
]);

/** The end of a summary. Empty for what goes without saying: TLS alone, and that a CA signs lists and has no limit. */
export function purposesText(purposes: ReadonlySet<string>, ca: boolean): string {
  const usual = ca ? [...TLS_PURPOSES, ANY_PURPOSE, CRL_PURPOSE] : TLS_PURPOSES;
  const others = [...purposes].filter((name) => !usual.includes(name));
  if (others.length === 0) return '';
  const words = [
    ...[...SUMMARY_WORDS].filter(([name]) => others.includes(name)).map(([, text]) => text),
    ...others.filter((name) => !SUMMARY_WORDS.has(name)).map(excerpt),
    ...(TLS_PURPOSES.some((name) => purposes.has(name)) ? ['TLS'] : []),
  ];
  const more = words.length > 3 ? ` and ${words.length - 3} more` : '';
  return `, to be used for ${words.slice(0, 3).join(', ')}${more}`;
}
