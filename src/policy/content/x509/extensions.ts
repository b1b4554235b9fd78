/**
 * The decoders for the known certificate extensions (RFC 5280 §4.2 and others). Any other extension is shown
 * in hex, and sets the risk flag `other-extensions`.
 */
import { toHex } from '../../../core/bytes.js';
import { visible } from '../../../core/untrusted.js';
import { refusal } from '../message-type.js';
import type { Asn1 } from './asn1.js';
import {
  asName,
  asType,
  asUnknown,
  asValue,
  displayOnly,
  type ExtensionContent,
  type ExtensionDecoder,
  type ExtensionDecoders,
  parsed,
} from './extension.js';
import { access, constraints, distributionPoints, issuerNames } from './name-extensions.js';
import { decodeGeneralName } from './names.js';
import { policies, policyConstraints } from './policies.js';
import { CRL_PURPOSE, purposeName, purposeWords } from './purposes.js';
import { timestamps } from './timestamps.js';
import { derText, elementOf, flagsIn, identifierOf, membersOf, notDerError, TAGS } from './values.js';
import { VENDOR_EXTENSIONS } from './vendors.js';

export const ALTERNATIVE_NAMES = '2.5.29.17';
export const POISON = '1.3.6.1.4.1.11129.2.4.3';
export const BY_CONSTRAINTS = 'the basic constraints';

/** The tags of the name types x400Address and ediPartyName, which the ASN.1 library cannot parse. */
const UNSUPPORTED_NAME_TAGS = [0xa3, 0xa5];

const alternativeNames: ExtensionDecoder = (given) => {
  if (
    membersOf(elementOf(given.der, given.what), given.what).some(({ tag }) =>
      UNSUPPORTED_NAME_TAGS.includes(tag),
    )
  )
    throw refusal('an alternative name of X.400 or EDI cannot be read', 'leave the name out');
  const names = Array.from(parsed(given, given.asn1.SubjectAlternativeName), decodeGeneralName);
  if (names.length === 0) return displayOnly(given, 'none');
  return {
    fields: names.map(({ title, value }) => ({ name: title, value: visible(value) })),
    names: names.map(({ prefix, value }) => (prefix === undefined ? value : `${prefix}=${value}`)),
    isOther: names.some(({ isIrregular }) => isIrregular),
  };
};

const basicConstraints: ExtensionDecoder = (given) => {
  const { cA, pathLenConstraint: below } = parsed(given, given.asn1.BasicConstraints);
  if (below !== undefined && !(cA && below >= 0))
    throw refusal(
      'the basic constraints have an invalid path length',
      'give pathLenConstraint to a CA only, from 0',
    );
  const value = cA ? `certificates (levels of issuers below: ${below ?? 'any number'})` : 'nothing';
  return { fields: [{ name: 'may issue', value }], caBy: cA ? BY_CONSTRAINTS : undefined };
};

const USAGES = [
  ...['digitalSignature', 'nonRepudiation', 'keyEncipherment', 'dataEncipherment', 'keyAgreement'],
  ...['keyCertSign', 'crlSign', 'encipherOnly', 'decipherOnly'],
];

const keyUsage: ExtensionDecoder = (given) => {
  const usage = flagsIn(given.der, USAGES, 'the key usage');
  return {
    ...displayOnly(given, JSON.stringify(usage)),
    caBy: usage.includes('keyCertSign') ? 'the key usage' : undefined,
    usages: usage.includes('crlSign') ? [CRL_PURPOSE] : [],
  };
};

const extendedKeyUsage: ExtensionDecoder = (given) => {
  const ids = membersOf(elementOf(given.der, given.what), given.what).map((id) =>
    identifierOf(id, given.what),
  );
  // Some verifiers allow every purpose if the list is empty. So an empty `purposes` does not mean "none":
  // `certificate.ts` turns it into the purpose `any`.
  const text = ids.length > 0 ? JSON.stringify(ids.map(purposeWords)) : 'an empty list';
  return { ...displayOnly(given, text), purposes: ids.map(purposeName) };
};

/**
 * Decodes name constraints. The ASN.1 library cannot parse X.400 names, EDI names, or an IP mask whose
 * one-bits are not contiguous. If the extension has such a value but is valid DER, it is treated as unknown
 * and shown in hex.
 */
const nameConstraints: ExtensionDecoder = (given) => {
  try {
    return constraints(given);
  } catch {
    derText(given.der, given.what, TAGS.sequence);
    return asUnknown(given);
  }
};

/** Creates a decoder for an extension whose value is NULL. `words` describes what its presence means. */
const asNullExtension =
  (words: string, usages: readonly string[] = []): ExtensionDecoder =>
  (given) => {
    derText(given.der, given.what, TAGS.null);
    return { ...displayOnly(given, words), usages };
  };

const tlsFeatures: ExtensionDecoder = (given) => {
  const text = derText(given.der, given.what, TAGS.sequence);
  return displayOnly(given, text === '(5)' ? 'status_request (OCSP must-staple)' : text);
};

/**
 * Decodes an extension that can let the subject issue certificates. The subject counts as a CA, and the
 * content is shown in hex as an unknown value.
 */
const asIssuing: ExtensionDecoder = (given) => ({ ...asUnknown(given), caBy: given.what });

const EXTENSIONS: ExtensionDecoders = {
  '2.5.29.1': ['old issuer key identifier', asValue(TAGS.sequence)],
  '2.5.29.10': ['old basic constraints', asIssuing],
  '2.5.29.14': ['key identifier', asType((asn1) => asn1.SubjectKeyIdentifier)],
  '2.5.29.15': ['key usage', keyUsage],
  '2.5.29.16': ['private key usage period', asValue(TAGS.sequence)],
  [ALTERNATIVE_NAMES]: ['alternative names', alternativeNames],
  '2.5.29.18': ['issuer alternative names', issuerNames],
  '2.5.29.19': ['basic constraints', basicConstraints],
  '2.5.29.30': ['name constraints', nameConstraints],
  '2.5.29.31': ['revocation lists', distributionPoints],
  '2.5.29.32': ['policies', policies],
  '2.5.29.33': ['policy mappings', asValue(TAGS.sequence)],
  '2.5.29.35': ['issuer key identifier', asType((asn1) => asn1.AuthorityKeyIdentifier)],
  '2.5.29.36': ['policy constraints', policyConstraints],
  '2.5.29.37': ['purposes', extendedKeyUsage],
  '2.5.29.46': ['delta revocation lists', distributionPoints],
  '2.5.29.54': ['inhibit any policy', asValue(TAGS.integer)],
  '1.3.6.1.5.5.7.1.1': ['about the issuer', access],
  '1.3.6.1.5.5.7.1.3': ['qualified statements', asValue(TAGS.sequence)],
  '1.3.6.1.5.5.7.1.11': ['about the holder', access],
  '1.3.6.1.5.5.7.1.14': ['proxy certificate', asIssuing],
  '1.3.6.1.4.1.3536.1.222': ['Globus proxy certificate', asIssuing],
  '1.3.6.1.5.5.7.1.24': ['TLS features', tlsFeatures],
  // This extension exempts the certificate from revocation checks. Only the certificate of an OCSP responder
  // should be exempt. So the extension counts as the purpose `OCSPSigning`, and an approval rule must allow
  // that purpose.
  '1.3.6.1.5.5.7.48.1.5': [
    'ocsp-nocheck',
    asNullExtension('nobody asks whether the certificate is revoked', ['OCSPSigning']),
  ],
  '1.3.6.1.4.1.11129.2.4.2': ['log timestamp (SCT)', timestamps],
  [POISON]: ['poison', asNullExtension('marks a precertificate for logs, if it is critical')],
  '1.2.840.113549.1.9.15': ['S/MIME capabilities', asValue(TAGS.sequence)],
  '2.23.140.3.1': [
    'organization identifier',
    asName('cabfOrganizationIdentifier', ({ der, what }) => derText(der, what, TAGS.sequence)),
  ],
  ...VENDOR_EXTENSIONS,
};

export interface DecodedExtension extends ExtensionContent {
  readonly id: string;
  readonly title: string;
  readonly critical: boolean;
}

/** The maximum number of extensions, which is enough for any real certificate. */
const MAX_EXTENSIONS = 1000;

/**
 * Decodes a DER list of extensions. Throws `CONTENT` if a known extension is malformed, or if any extension
 * appears twice. The list is parsed by hand, because the ASN.1 library rejects long object identifiers, such
 * as those built from a UUID.
 */
export function decodeExtensions(asn1: Asn1, list: Uint8Array): readonly DecodedExtension[] {
  const what = 'the list of extensions';
  const extensions = membersOf(elementOf(list, what), what);
  if (extensions.length > MAX_EXTENSIONS)
    throw refusal(`there are more than ${MAX_EXTENSIONS} extensions`, 'use fewer extensions');
  const seen = new Set<string>();
  return extensions.map((extension) => {
    const [first, ...others] = membersOf(extension, what);
    const value = others.pop();
    // The critical flag must be true or absent, because DER omits the default value false.
    const flags = others.map(({ whole }) => toHex(whole)).join('');
    if (first === undefined || value?.tag !== TAGS.octets || !['', '0101ff'].includes(flags))
      throw notDerError(what);
    const id = identifierOf(first, what);
    if (seen.has(id)) throw refusal(`the extension ${id} appears twice`, 'give each extension once');
    seen.add(id);
    const [title, read] = EXTENSIONS[id] ?? [`extension ${id}`, asUnknown];
    const content = read({ asn1, der: value.content, title, what: `the extension "${title}"` });
    return { ...content, id, title, critical: flags !== '' };
  });
}
