/** Certificates and requests as tools write them: before the signature, and with it (RFC 5280 §4.1, RFC 2986 §4). */
import { element, sequenceOf } from '../../core/der.js';
import { armored, BASE64, HEX, PEM } from '../forms.js';
import { type Forms, refusal, type SignedForm } from '../kind.js';
import { ECDSA_WITH_SHA256, loadAsn1, MAX_BYTES } from './asn1.js';

type Subject = 'certificate' | 'request';

const [INTEGER, BIT_STRING, OBJECT_IDENTIFIER, SEQUENCE, VERSION] = [0x02, 0x03, 0x06, 0x30, 0xa0];

/** The elements of a SEQUENCE. Some room is left for a signature. */
const elementsOf = (der: Uint8Array) => (der.length > MAX_BYTES + 2048 ? undefined : sequenceOf(der)) ?? [];

/** What `der` is the signed part of, by its tags. */
function subjectOf(der: Uint8Array): Subject | undefined {
  const [first, second, third] = elementsOf(der);
  if (first?.tag === VERSION) return 'certificate';
  if (first?.tag !== INTEGER || second?.tag !== SEQUENCE || third?.tag !== SEQUENCE) return undefined;
  // A certificate of version 1 has its algorithm where a request has a name.
  return second.content[0] === OBJECT_IDENTIFIER ? 'certificate' : 'request';
}

/** The subject of a whole certificate or request, with algorithm and signature. */
function signedSubjectOf(der: Uint8Array): Subject | undefined {
  const [content, , signature] = elementsOf(der);
  return content !== undefined && signature?.tag === BIT_STRING ? subjectOf(content.whole) : undefined;
}

export const formsOf = (subject: Subject): Forms => ({
  fits: (message) => (subjectOf(message) ?? signedSubjectOf(message)) === subject,
  texts: [HEX, PEM, BASE64],
});

/** Throws `CONTENT` for a whole certificate or request: it may be a draft, or the wrong file. */
export function checkUnsigned(message: Uint8Array, subject: Subject): void {
  if (signedSubjectOf(message) !== subject) return;
  const offset = elementsOf(message).reduce((rest, { whole }) => rest - whole.length, message.length);
  throw refusal(
    `the message is not encoded in DER as the content of a ${subject}: the ${subject} is signed already`,
    `to sign its content anew, extract the content: openssl asn1parse -in FILE.pem -strparse ${offset} -noout -out content.der`,
  );
}

/** PEM with that label. A certificate and a request wrap their content alike. */
export const signedAs = (label: string): SignedForm => ({
  write: async (message, { next }) => {
    const { AlgorithmIdentifier, AsnConvert } = await loadAsn1();
    const algorithm = AsnConvert.serialize(new AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 }));
    const signature = element(BIT_STRING, Uint8Array.of(0), next().der);
    return armored(label, element(SEQUENCE, message, new Uint8Array(algorithm), signature));
  },
});
