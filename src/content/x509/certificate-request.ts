/** `certificate-request`: the CertificationRequestInfo (RFC 2986 §4.1) by which this key asks for a certificate of itself. */
import { type Kind, one, refusal, sha256 } from '../kind.js';
import { type Asn1, exactly, loadAsn1 } from './asn1.js';
import { checkUnsigned, formsOf, signedAs } from './forms.js';
import { holderOf } from './holder.js';
import { isSigningKey, keyText, readKey } from './keys.js';
import { namesText } from './names.js';

const EXTENSION_REQUEST = '1.2.840.113549.1.9.14';

export const certificateRequest: Kind = {
  about: 'a request for a certificate without its signature: the DER of a CertificationRequestInfo',
  hash: 'SHA-256',
  forms: formsOf('request'),
  signed: signedAs('CERTIFICATE REQUEST'),
  read: async (message, context) => {
    checkUnsigned(message, 'request');
    const [asn1, { CertificationRequestInfo }] = await Promise.all([
      loadAsn1(),
      import('@peculiar/asn1-csr'),
    ]);
    const content = exactly(asn1, message, CertificationRequestInfo, 'the request');
    if (content.version !== 0)
      throw refusal('the request is not of version 1', 'make a request of version 1');
    const key = readKey(new Uint8Array(asn1.AsnConvert.serialize(content.subjectPKInfo)));
    if (!isSigningKey(key, context))
      throw refusal(
        'the request is for another key than the one that signs it',
        'put the public key of the signing key into the request',
      );
    const { names, ca, purposes, usages, fields } = holderOf(
      asn1,
      content.subject,
      extensionsOf(asn1, content.attributes),
    );
    return {
      summary: `a request for a certificate ${ca ? 'of a CA, ' : ''}for ${namesText(names)}`,
      fields: [...fields, { name: 'key', value: `${keyText(key)} (the key that signs)` }],
      // A request that names no purpose leaves the choice to the CA.
      facts: { names, ca, purposes: [...purposes, ...usages] },
      digests: one(sha256(message), context),
    };
  },
};

/** The extensions that are asked for: the one attribute that can be read. */
function extensionsOf(asn1: Asn1, attributes: Iterable<{ type: string; values: ArrayBuffer[] }>) {
  const [attribute, ...others] = attributes;
  if (attribute === undefined) return undefined;
  const [value, ...more] = attribute.values;
  if (attribute.type !== EXTENSION_REQUEST || value === undefined || others.length + more.length > 0)
    throw refusal(
      'the request has attributes that cannot be read',
      'ask for extensions only, in one attribute',
    );
  return exactly(asn1, new Uint8Array(value), asn1.Extensions, 'the list of extensions');
}
