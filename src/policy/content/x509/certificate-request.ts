/**
 * The message type `certificate-request`: an unsigned certificate signing request (CSR), as a
 * CertificationRequestInfo (RFC 2986 §4.1). The CSR must contain the public key of the key that signs it.
 */

import { element } from '../../../core/der.js';
import { countOf, type MessageType, refusal, sha256, singleDigest } from '../message-type.js';
import { loadAsn1Csr } from '../packages.js';
import { type Asn1, checkSize, loadAsn1, parseExactly } from './asn1.js';
import {
  asName,
  asText,
  asUnknown,
  asValue,
  displayOnly,
  type ExtensionContent,
  type ExtensionDecoder,
  type ExtensionDecoders,
} from './extension.js';
import { checkUnsigned, inputFormatsOf, signedAs } from './forms.js';
import { hashField, holderOf } from './holder.js';
import { holderKeyOf } from './keys.js';
import { purposesText, templatePurpose } from './purposes.js';
import { elementOf, elementsIn, identifierOf, membersOf, notDerError, TAGS, textIn } from './values.js';

const REQUEST = 'the request';
const ATTRIBUTES_TAG = 0xa0;
const MAX_VALUES = 1000;

/** The attributes that request extensions: the one from PKCS #9, and Microsoft's older one. */
const EXTENSION_REQUESTS = ['1.2.840.113549.1.9.14', '1.3.6.1.4.1.311.2.1.14'];

/**
 * Hides the challenge password, because anyone who knows it can enrol with the CA or revoke the certificate.
 * Approvers only need to know that the CSR has one.
 */
const password: ExtensionDecoder = (given) =>
  displayOnly(
    given,
    `a secret of ${countOf([...textIn(given.der, given.what)].length, 'character')}, not shown`,
  );

/**
 * The known attributes, apart from `EXTENSION_REQUESTS`. An unknown attribute makes a CSR high-risk.
 * Microsoft's attribute for name-value pairs is left unknown on purpose, because it can request a certificate
 * for any name.
 */
const ATTRIBUTES: ExtensionDecoders = {
  '1.2.840.113549.1.9.2': ['unstructured name', asName('unstructuredName')],
  '1.2.840.113549.1.9.7': ['challenge password', password],
  '1.2.840.113549.1.9.8': ['unstructured address', asName('unstructuredAddress')],
  '1.2.840.113549.1.9.20': ['friendly name', asText],
  '1.3.6.1.4.1.311.13.2.2': ['key provider', asValue(TAGS.sequence)],
  '1.3.6.1.4.1.311.13.2.3': ['version of Windows', asText],
  '1.3.6.1.4.1.311.21.20': ['made by', asValue(TAGS.sequence)],
};

export const certificateRequest: MessageType = {
  hash: 'SHA-256',
  forms: inputFormatsOf('request'),
  signed: signedAs('CERTIFICATE REQUEST'),
  read: async (message, context) => {
    checkUnsigned(message, 'request');
    const [asn1, { CertificationRequestInfo }] = await Promise.all([loadAsn1(), loadAsn1Csr()]);
    checkSize(message, REQUEST);
    const parts = membersOf(elementOf(message, REQUEST), REQUEST);
    const attributes = parts[3];
    if (parts.length !== 4 || attributes?.tag !== ATTRIBUTES_TAG) throw notDerError(REQUEST);
    // Let the library parse everything except the attributes, which are decoded separately below.
    const rest = element(
      TAGS.sequence,
      ...parts.slice(0, 3).map(({ whole }) => whole),
      element(ATTRIBUTES_TAG),
    );
    const content = parseExactly(asn1, rest, CertificationRequestInfo, REQUEST);
    if (content.version !== 0) throw refusal('the request is not of version 1', 'create a CSR of version 1');
    const key = holderKeyOf(asn1, content.subjectPKInfo, context);
    if (!key.isSigning)
      throw refusal(
        'the CSR is for a key other than the one that signs it',
        'put the public key of the signing key into the request',
      );
    const { extensions, statements } = decodeAttributes(asn1, attributes.content);
    const holder = holderOf(asn1, content.subject, extensions, statements);
    const { names, ca, riskFlags } = holder;
    // The purposes say what the certificate may be used for. If the CSR names none, the list stays empty, and
    // the CA chooses them. A Microsoft certificate template tells the CA what to choose, so it counts as a
    // purpose too.
    const purposes = new Set([
      ...holder.purposes,
      ...holder.usages,
      ...holder.templates.map(templatePurpose),
    ]);
    return {
      summary: `a request for a certificate ${ca ? 'of a CA, ' : ''}for ${holder.title}${purposesText(purposes, ca)}`,
      fields: [...holder.fields, { name: 'key', value: key.text }, hashField(message)],
      facts: { names, ca, purposes: [...purposes] },
      riskFlags,
      digests: singleDigest(sha256(message), context),
    };
  },
};

/**
 * Decodes the attributes of a CSR. Returns the DER of the requested extensions, and the decoded form of all
 * other attributes.
 */
function decodeAttributes(asn1: Asn1, attributes: Uint8Array) {
  const values = elementsIn(attributes, REQUEST).flatMap((attribute) => {
    const [id, set, ...others] = membersOf(attribute, REQUEST);
    if (id === undefined || set?.tag !== TAGS.set || others.length > 0) throw notDerError(REQUEST);
    const type = identifierOf(id, REQUEST);
    if (set.content.length === 0)
      throw refusal(`the attribute ${type} of the request has no value`, 'leave the attribute out');
    return elementsIn(set.content, REQUEST).map(({ whole: der }) => ({ type, der }));
  });
  if (values.length > MAX_VALUES)
    throw refusal(
      `the attributes of the request have more than ${MAX_VALUES} values`,
      'use fewer attributes',
    );
  const [list, ...otherLists] = values.filter(({ type }) => EXTENSION_REQUESTS.includes(type));
  // Reject a second list of extensions. A CA uses only one list, so the other list could show approvers a
  // restriction that the CA ignores.
  if (otherLists.length > 0)
    throw refusal('the request has two lists of extensions', 'ask for all extensions in one attribute');
  const statements = values
    .filter((value) => value !== list)
    .map(({ type, der }): ExtensionContent => {
      const [title, read] = ATTRIBUTES[type] ?? [`attribute ${type}`, asUnknown];
      return read({ asn1, der, title, what: `the attribute "${title}"` });
    });
  return { extensions: list?.der, statements };
}
