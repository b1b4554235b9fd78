/**
 * The purposes for which a certificate may be used. Most of them come from the extension "extended key usage"
 * (RFC 5280 §4.2.1.12).
 */
import { excerpt } from '../message-type.js';

/**
 * The named purposes, by object identifier. Each has a name and a description. Approval rules use the name,
 * which is the same as in OpenSSL. Approvers see the description.
 */
const PURPOSES: ReadonlyMap<string, readonly [name: string, words: string]> = new Map([
  ['2.5.29.37.0', ['any', 'any']],
  ['1.3.6.1.5.5.7.3.1', ['serverAuth', 'TLS server']],
  ['1.3.6.1.5.5.7.3.2', ['clientAuth', 'TLS client']],
  ['1.3.6.1.5.5.7.3.3', ['codeSigning', 'signing programs']],
  ['1.3.6.1.5.5.7.3.4', ['emailProtection', 'email']],
  ['1.3.6.1.5.5.7.3.8', ['timeStamping', 'time stamps']],
  ['1.3.6.1.5.5.7.3.9', ['OCSPSigning', 'answers about revocation']],
]);

/** The purpose that a certificate gets if it does not name any purpose. */
export const ANY_PURPOSE = 'any';
export const TLS_PURPOSES: readonly string[] = ['serverAuth', 'clientAuth'];
/**
 * The key usage `cRLSign`. It counts as a purpose, because it lets the subject sign revocation lists on
 * behalf of a CA.
 */
export const CRL_PURPOSE = 'cRLSign';

/**
 * Returns the purpose for a Microsoft certificate template. A template counts as a purpose, because it
 * determines what the certificate can be used for.
 */
export const templatePurpose = (template: string): string => `template=${template}`;

/**
 * Descriptions of further purposes, for approvers. These purposes have no name, so approval rules refer to
 * them by object identifier.
 */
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

/** Returns the name of the purpose with this object identifier. Any other text is returned unchanged. */
export const purposeName = (id: string): string => PURPOSES.get(id)?.[0] ?? id;

export const purposeWords = (id: string): string =>
  PURPOSES.get(id)?.[1] ?? (OTHER_WORDS.has(id) ? `${id} (${OTHER_WORDS.get(id)})` : id);

/**
 * The wording of each purpose in the one-line summary of a certificate, by the purpose's name or object
 * identifier. Summaries list purposes in this order.
 */
const SUMMARY_WORDS: ReadonlyMap<string, string> = new Map([
  ...[...PURPOSES.values()].filter(([name]) => !TLS_PURPOSES.includes(name)),
  [ANY_PURPOSE, 'any purpose'],
  [CRL_PURPOSE, 'signing revocation lists'],
  ...OTHER_WORDS,
]);

/**
 * Returns the part of a summary that lists the purposes, or an empty string if all of them are ordinary. The
 * TLS purposes are ordinary. For a CA certificate, so are `cRLSign` and `any`.
 */
export function purposesText(purposes: ReadonlySet<string>, ca: boolean): string {
  const ordinaryPurposes = ca ? [...TLS_PURPOSES, ANY_PURPOSE, CRL_PURPOSE] : TLS_PURPOSES;
  const others = [...purposes].filter((name) => !ordinaryPurposes.includes(name));
  if (others.length === 0) return '';
  const words = [
    ...[...SUMMARY_WORDS].filter(([name]) => others.includes(name)).map(([, text]) => text),
    ...others.filter((name) => !SUMMARY_WORDS.has(name)).map(excerpt),
    ...(TLS_PURPOSES.some((name) => purposes.has(name)) ? ['TLS'] : []),
  ];
  const more = words.length > 3 ? ` and ${words.length - 3} more` : '';
  return `, to be used for ${words.slice(0, 3).join(', ')}${more}`;
}
