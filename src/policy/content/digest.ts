/**
 * The message type `digest`: 32 bytes that are signed without hashing (blind signing). Approvers cannot see
 * the message behind the digest.
 */
import { toHex } from '../../core/bytes.js';
import { HEX } from './forms.js';
import { countOf, type MessageType, refusal, singleDigest } from './message-type.js';

export const digest: MessageType = {
  hash: 'none',
  anything: true,
  // Base64 is not accepted. A hex digest that was accidentally cut to 43 digits is also valid base64 for 32
  // bytes, so the wrong bytes would be signed.
  forms: { fits: (message) => message.length === 32, texts: [HEX] },
  signed: undefined,
  read: (message, context) => {
    if (message.length !== 32)
      throw refusal(
        `a digest has 32 bytes, this message ${countOf(message.length, 'byte')}`,
        'give the 32 bytes that the hash function made, or their 64 hex digits',
      );
    return {
      summary: `the bare digest ${toHex(message)}; nobody can show you what it stands for`,
      fields: [
        { name: 'digest', value: toHex(message) },
        { name: 'stands for', value: 'unknown: whoever approves it trusts whoever asks for it' },
      ],
      facts: {},
      digests: singleDigest(Uint8Array.from(message), context),
    };
  },
};
