/**
 * Certificates, requests, revocation lists and OCSP answers as tools write them: before the signature, and with it (RFC 5280 §4.1
 * and §5.1, RFC 2986 §4, RFC 6960 §4.2.1).
 */
import { type DerElement, element, firstElement } from '../../core/der.js';
import { armored, BASE64, HEX, PEM } from '../forms.js';
import { type Forms, refusal, type SignedForm, type Signer } from '../kind.js';

export type Subject = 'certificate' | 'request' | 'revocation list' | 'OCSP response';

const [INTEGER, BIT_STRING, OCTET_STRING, OBJECT_IDENTIFIER, ENUMERATED] = [0x02, 0x03, 0x04, 0x06, 0x0a];
const [UTC_TIME, GENERALIZED_TIME, SEQUENCE, TAG_0, TAG_1, TAG_2] = [0x17, 0x18, 0x30, 0xa0, 0xa1, 0xa2];

const identifier = (hex: string): Uint8Array => element(OBJECT_IDENTIFIER, Buffer.from(hex, 'hex'));

/** The AlgorithmIdentifier of ecdsa-with-SHA256. */
export const ALGORITHM = element(SEQUENCE, identifier('2a8648ce3d040302'));
const BASIC_RESPONSE = identifier('2b0601050507300101');

/** The first four elements of the SEQUENCE that is all of `der`. */
function elementsOf(der: Uint8Array): readonly DerElement[] {
  const sequence = firstElement(der);
  const elements: DerElement[] = [];
  if (sequence?.tag !== SEQUENCE || sequence.whole.length !== der.length) return elements;
  for (let rest = sequence.content; elements.length < 4; ) {
    const next = firstElement(rest);
    if (next === undefined) break;
    elements.push(next);
    rest = rest.subarray(next.whole.length);
  }
  return elements;
}

const isTime = (each?: DerElement): boolean => each?.tag === UTC_TIME || each?.tag === GENERALIZED_TIME;
const isResponder = (each?: DerElement): boolean => each?.tag === TAG_1 || each?.tag === TAG_2;

/** What `der` is the signed part of, by its tags. docs/reference/message-types.md has the table. */
export function subjectOf(der: Uint8Array): Subject | undefined {
  const [first, second, third, fourth] = elementsOf(der);
  if (isResponder(first?.tag === TAG_0 ? second : first)) return 'OCSP response';
  if (first?.tag === TAG_0) return 'certificate';
  if (first?.tag === SEQUENCE && second?.tag === SEQUENCE && isTime(third)) return 'revocation list';
  if (first?.tag !== INTEGER || second?.tag !== SEQUENCE || third?.tag !== SEQUENCE) return undefined;
  if (isTime(fourth)) return 'revocation list';
  // A certificate of version 1 has its algorithm where a request has a name.
  return second.content[0] === OBJECT_IDENTIFIER ? 'certificate' : 'request';
}

/** The signed part of something whole, which has an algorithm and a signature. */
function signedPartOf(der: Uint8Array): Uint8Array | undefined {
  const [status, bytes] = elementsOf(der);
  // An OCSPResponse wraps what is signed once more.
  const basic = status?.tag === ENUMERATED && bytes !== undefined ? elementsOf(bytes.content)[1] : undefined;
  const [content, , signature] = elementsOf(basic?.content ?? der);
  return signature?.tag === BIT_STRING ? content?.whole : undefined;
}

export const formsOf = (subject: Subject): Forms => ({
  fits: (message) => subjectOf(signedPartOf(message) ?? message) === subject,
  texts: [HEX, PEM, BASE64],
});

/** Throws `CONTENT` for a message that has its signature: it may be a draft, or the wrong file. */
export function checkUnsigned(message: Uint8Array, subject: Subject): void {
  const content = signedPartOf(message);
  if (content === undefined || subjectOf(content) !== subject) return;
  const file = subject === 'OCSP response' ? 'FILE.der -inform DER' : 'FILE.pem';
  throw refusal(
    `the ${subject} is signed already`,
    `to re-sign its content, extract the content: openssl asn1parse -in ${file} -strparse ${content.byteOffset - message.byteOffset} -noout -out content.der`,
  );
}

/** All four wrap their content alike. */
const withSignature = (message: Uint8Array, { next }: Signer): Uint8Array =>
  element(SEQUENCE, message, ALGORITHM, element(BIT_STRING, Uint8Array.of(0), next().der));

/** PEM with that label. */
export const signedAs = (label: string): SignedForm => ({
  write: (message, signer) => armored(label, withSignature(message, signer)),
});

/** A successful OCSPResponse without certificates. Its readers take no PEM. */
export const signedAnswer: SignedForm = {
  isBinary: true,
  write: (message, signer) => {
    const bytes = element(SEQUENCE, BASIC_RESPONSE, element(OCTET_STRING, withSignature(message, signer)));
    const response = element(SEQUENCE, element(ENUMERATED, Uint8Array.of(0)), element(TAG_0, bytes));
    return Buffer.from(response).toString('base64');
  },
};
