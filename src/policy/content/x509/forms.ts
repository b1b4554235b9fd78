/**
 * Recognises certificates, CSRs, CRLs and OCSP responses in their input formats, such as PEM, and combines
 * them with their signatures (RFC 5280 §4.1 and §5.1, RFC 2986 §4, RFC 6960 §4.2.1).
 */
import { type DerElement, element, firstElement } from '../../../core/der.js';
import { armored, BASE64, HEX, PEM } from '../forms.js';
import { type InputFormats, refusal, type SignatureSource, type SignedForm } from '../message-type.js';

export type X509ContentType = 'certificate' | 'request' | 'revocation list' | 'OCSP response';

const INTEGER = 0x02;
const BIT_STRING = 0x03;
const OCTET_STRING = 0x04;
const OBJECT_IDENTIFIER = 0x06;
const ENUMERATED = 0x0a;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const SEQUENCE = 0x30;
const TAG_0 = 0xa0;
const TAG_1 = 0xa1;
const TAG_2 = 0xa2;

const identifier = (hex: string): Uint8Array => element(OBJECT_IDENTIFIER, Buffer.from(hex, 'hex'));

/** The AlgorithmIdentifier of ecdsa-with-SHA256. */
export const ALGORITHM = element(SEQUENCE, identifier('2a8648ce3d040302'));
const BASIC_RESPONSE = identifier('2b0601050507300101');

/** Returns the members of `der`, at most four. Returns an empty list unless `der` is exactly one SEQUENCE. */
function elementsOf(der: Uint8Array): readonly DerElement[] {
  const sequence = firstElement(der);
  const elements: DerElement[] = [];
  if (sequence?.tag !== SEQUENCE || sequence.whole.length !== der.length) return elements;
  for (let rest = sequence.content; elements.length < 4;) {
    const next = firstElement(rest);
    if (next === undefined) break;
    elements.push(next);
    rest = rest.subarray(next.whole.length);
  }
  return elements;
}

const isTime = (each?: DerElement): boolean => each?.tag === UTC_TIME || each?.tag === GENERALIZED_TIME;
const isResponder = (each?: DerElement): boolean => each?.tag === TAG_1 || each?.tag === TAG_2;

/** Determines which kind of unsigned X.509 content `der` is, from the tags of its first members. */
export function contentTypeOf(der: Uint8Array): X509ContentType | undefined {
  const [first, second, third, fourth] = elementsOf(der);
  if (isResponder(first?.tag === TAG_0 ? second : first)) return 'OCSP response';
  if (first?.tag === TAG_0) return 'certificate';
  if (first?.tag === SEQUENCE && second?.tag === SEQUENCE && isTime(third)) return 'revocation list';
  if (first?.tag !== INTEGER || second?.tag !== SEQUENCE || third?.tag !== SEQUENCE) return undefined;
  if (isTime(fourth)) return 'revocation list';
  // A version 1 certificate and a CSR begin with the same tags. The second member tells them apart. In a
  // certificate it is an algorithm, which begins with an object identifier. In a CSR it is a name.
  return second.content[0] === OBJECT_IDENTIFIER ? 'certificate' : 'request';
}

/**
 * Extracts the content from a signed X.509 object, which consists of the content, an algorithm and a
 * signature. Returns undefined if `der` is not such an object.
 */
function signedPartOf(der: Uint8Array): Uint8Array | undefined {
  const [status, bytes] = elementsOf(der);
  // An OCSPResponse begins with a status, and has the signed object nested in its second member.
  const basic = status?.tag === ENUMERATED && bytes !== undefined ? elementsOf(bytes.content)[1] : undefined;
  const [content, , signature] = elementsOf(basic?.content ?? der);
  return signature?.tag === BIT_STRING ? content?.whole : undefined;
}

export const inputFormatsOf = (contentType: X509ContentType): InputFormats => ({
  fits: (message) => contentTypeOf(signedPartOf(message) ?? message) === contentType,
  texts: [HEX, PEM, BASE64],
});

/**
 * Throws `CONTENT` if the message already has a signature. The user may have passed a signed draft, or the
 * wrong file.
 */
export function checkUnsigned(message: Uint8Array, contentType: X509ContentType): void {
  const content = signedPartOf(message);
  if (content === undefined || contentTypeOf(content) !== contentType) return;
  const file = contentType === 'OCSP response' ? 'FILE.der -inform DER' : 'FILE.pem';
  throw refusal(
    `the ${contentType} is signed already`,
    `to re-sign its content, extract the content: openssl asn1parse -in ${file} -strparse ${content.byteOffset - message.byteOffset} -noout -out content.der`,
  );
}

/**
 * Builds the signed object from the content, the algorithm and the signature. Certificates, CSRs, CRLs and
 * OCSP responses all use this structure.
 */
const withSignature = (message: Uint8Array, { next }: SignatureSource): Uint8Array =>
  element(SEQUENCE, message, ALGORITHM, element(BIT_STRING, Uint8Array.of(0), next().der));

/** Returns a writer that outputs the signed object as PEM with the given label. */
export const signedAs = (label: string): SignedForm => ({
  write: (message, signer) => armored(label, withSignature(message, signer)),
});

/**
 * The writer for a signed OCSP response. It outputs an OCSPResponse with the status "successful" and without
 * certificates. The output is binary DER, because OCSP tools do not accept PEM.
 */
export const signedOcspResponse: SignedForm = {
  isBinary: true,
  write: (message, signer) => {
    const bytes = element(SEQUENCE, BASIC_RESPONSE, element(OCTET_STRING, withSignature(message, signer)));
    const response = element(SEQUENCE, element(ENUMERATED, Uint8Array.of(0)), element(TAG_0, bytes));
    return Buffer.from(response).toString('base64');
  },
};
