/** `certificate`: the TBSCertificate (RFC 5280 §4.1) that a CA signs with ECDSA and SHA-256. */
import { toHex } from '../../core/bytes.js';
import { type Kind, one, refusal, sha256, timeText } from '../kind.js';
import { ECDSA_WITH_SHA256, exactly, loadAsn1 } from './asn1.js';
import { checkUnsigned, formsOf, signedAs } from './forms.js';
import { holderOf } from './holder.js';
import { isSigningKey, keyText, readKey } from './keys.js';
import { nameFields, namesText } from './names.js';
import { ANY_PURPOSE } from './purposes.js';

const V3 = 2;
const DAY_MILLIS = 24 * 60 * 60 * 1000;

export const certificate: Kind = {
  about: 'a certificate without its signature: the DER of a TBSCertificate',
  hash: 'SHA-256',
  forms: formsOf('certificate'),
  signed: signedAs('CERTIFICATE'),
  read: async (message, context) => {
    checkUnsigned(message, 'certificate');
    const asn1 = await loadAsn1();
    const content = exactly(asn1, message, asn1.TBSCertificate, 'the certificate');
    const { version, signature, issuer, subject, extensions } = content;
    // Some take a certificate of version 1, which has no extensions, for that of a CA.
    if (version !== V3)
      throw refusal('the certificate is not of version 3', 'make a certificate with extensions');
    if (signature.algorithm !== ECDSA_WITH_SHA256 || signature.parameters !== undefined)
      throw refusal('the certificate is not to be signed with ECDSA and SHA-256', 'set ecdsa-with-SHA256');
    if (content.issuerUniqueID !== undefined || content.subjectUniqueID !== undefined)
      throw refusal('the certificate has unique identifiers beside its names', 'leave the identifiers out');
    const serial = new Uint8Array(content.serialNumber);
    const [first = 0, second = 0] = serial;
    if (serial.length > 20 || first >= 0x80 || (first === 0 && second < 0x80))
      throw refusal(
        'the serial number is not positive, or too long',
        'use a positive number of at most 20 bytes, without leading zeros',
      );
    const { names, ca, purposes, usages, fields } = holderOf(asn1, subject, extensions);
    const from = content.validity.notBefore.getTime().getTime();
    const until = content.validity.notAfter.getTime().getTime();
    if (until < from) throw refusal('the certificate ends before it begins', 'correct its dates');
    const days = Math.ceil((until - from) / DAY_MILLIS);
    const key = readKey(new Uint8Array(asn1.AsnConvert.serialize(content.subjectPublicKeyInfo)));
    return {
      summary: `a certificate ${ca ? 'of a CA, ' : ''}for ${namesText(names)}, for ${days} days`,
      fields: [
        ...fields,
        { name: 'valid from', value: timeText(from / 1000) },
        { name: 'valid until', value: `${timeText(until / 1000)} (${days} days)` },
        { name: 'key', value: `${keyText(key)}${isSigningKey(key, context) ? ' (the key that signs)' : ''}` },
        ...nameFields('issuer', issuer),
        { name: 'serial number', value: toHex(serial) },
      ],
      facts: {
        names,
        days,
        expires: until / 1000,
        ca,
        purposes: [...(purposes.length > 0 ? purposes : [ANY_PURPOSE]), ...usages],
      },
      digests: one(sha256(message), context),
    };
  },
};
