/** What the holder of a certificate may use it for: the extended key usage of RFC 5280 §4.2.1.12. */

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

export const PURPOSE_NAMES: readonly string[] = [
  ...Array.from(PURPOSES.values(), ([name]) => name),
  CRL_PURPOSE,
];

/** Whether `text` is the name or the object identifier of a purpose. */
export const isPurpose = (text: string): boolean =>
  PURPOSE_NAMES.includes(text) || /^[0-2](\.(0|[1-9]\d{0,39})){1,30}$/.test(text);

/** The name of the purpose with this object identifier. Any other text stays as it is. */
export const purposeName = (id: string): string => PURPOSES.get(id)?.[0] ?? id;

export const purposeWords = (id: string): string => PURPOSES.get(id)?.[1] ?? id;
