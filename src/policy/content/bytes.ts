/**
 * The message type `bytes`: any message. Approvers see it as text if it is valid UTF-8, and in hex otherwise.
 */
import { toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { countOf, excerpt, type MessageType, sha256, singleDigest, utf8 } from './message-type.js';

/** The maximum size of a message that is shown in hex. No approver would compare a longer hex string. */
const MAX_HEX_BYTES = 1024;
const MAX_TEXT_BYTES = 1024 * 1024;

export const bytes: MessageType = {
  hash: 'SHA-256',
  curves: ['P-256', 'secp256k1', 'Ed25519'],
  anything: true,
  forms: undefined,
  signed: undefined,
  read: (message, context) => {
    const digest = sha256(message);
    const text = message.length <= MAX_TEXT_BYTES ? utf8(message) : undefined;
    const size = countOf(message.length, 'byte');
    return {
      summary: text === undefined ? `${size} with SHA-256 ${toHex(digest)}` : `${size}: ${excerpt(text)}`,
      fields: [
        { name: 'size', value: size },
        { name: 'SHA-256', value: toHex(digest) },
        text === undefined ? hexField(message) : { name: 'as text', value: visible(text) },
      ],
      facts: {},
      digests: singleDigest(digest, context),
    };
  },
};

const hexField = (message: Uint8Array) => ({
  name: 'in hex',
  value:
    message.length <= MAX_HEX_BYTES
      ? toHex(message)
      : 'too long to read: compare the SHA-256 with that of the file that you expect',
});
