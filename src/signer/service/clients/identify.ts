/**
 * Detects the type of a message, such as an X.509 certificate or a JWT. This is needed for APIs such as AWS
 * KMS. In such an API, the client does not state the type: it only sends the message, and asks for a
 * signature of the message's SHA-256 hash.
 */

import { toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { messageDigest } from '../../../mpc/crypto/curve/digest.js';
import {
  guessMessageType,
  isMessageTypeName,
  MESSAGE_TYPES,
  type MessageTypeName,
} from '../../../policy/content/content.js';
import { type MessageType, refusal, utf8 } from '../../../policy/content/message-type.js';

/**
 * Decodes the message as the type `kind`, and returns the hashes that would be signed for it, in hex. Throws
 * `CONTENT` if the decoder rejects the message.
 */
type DecodeDigests = (kind: MessageTypeName) => Promise<readonly string[]>;

/**
 * Returns the first message type among `kinds` that fits `message`. A type fits if `read` returns exactly one
 * hash for it: the SHA-256 of the message.
 *
 * Throws `CONTENT` if no type fits. If the message resembles one of the types, the error explains why that
 * type does not fit. Otherwise the error gives the reason for each type.
 */
export async function identifyKind(
  message: Uint8Array,
  kinds: readonly string[],
  read: DecodeDigests,
): Promise<MessageTypeName> {
  const sha256 = toHex(messageDigest(message));
  const refusals = new Map<MessageTypeName, MpcError>();
  for (const kind of kinds.filter(isMessageTypeName).filter((each) => MESSAGE_TYPES[each].hash === 'SHA-256'))
    try {
      if ((await read(kind)).join() === sha256) return kind;
      refusals.set(kind, inOtherForm(kind));
    } catch (error) {
      if (!(error instanceof MpcError && error.code === 'CONTENT')) throw error;
      refusals.set(kind, error);
    }
  if (refusals.size === 0)
    throw refusal(
      `the key signs ${kinds.join(', ')}, and so never the SHA-256 of a message`,
      'send the message to /v1/messages, and have its digest signed',
    );
  const meant = refusals.size === 1 ? [...refusals.keys()][0] : likelyKind(message, kinds);
  throw (
    (meant && refusals.get(meant)) ??
    refusal(
      `the message matches no type that the key signs: ${[...refusals].map(([kind, error]) => `as ${kind}, ${error.message}`).join('; ')}`,
      'correct the message, or use a key that signs its message type',
    )
  );
}

const inOtherForm = (kind: MessageTypeName): MpcError =>
  refusal(
    `the message has the type ${kind} but is not in the exact form that is signed: it may be PEM, or end in a newline`,
    'send exactly the bytes whose SHA-256 is to be signed',
  );

/**
 * Matches the first bytes, in hex, of a message that SSH signs. A login begins with the 4-byte length of a
 * session id, and a file signature begins with `SSHSIG`.
 */
const SSH = /^(?:000000|535348534947)/;

/**
 * Guesses which of `kinds` the message was meant to be. The guess only selects the error to report. It never
 * affects what is signed.
 */
function likelyKind(message: Uint8Array, kinds: readonly string[]): MessageTypeName | undefined {
  const guessedKind = guessMessageType(message);
  const kind =
    kinds
      .filter(isMessageTypeName)
      .find((each) => (MESSAGE_TYPES[each] as MessageType).resembles?.(message)) ??
    (guessedKind !== 'ssh-certificate' && SSH.test(toHex(message.subarray(0, 6))) ? 'ssh' : guessedKind);
  if (kind !== undefined && kinds.includes(kind)) return kind;
  return utf8(message) === undefined ? undefined : 'text';
}
