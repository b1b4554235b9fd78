/**
 * The message type `solana`: the part of a Solana transaction that is signed, which Solana calls its message.
 * The formats "legacy" and "version 0" are supported. Ed25519 signs the whole message, and not a hash of it.
 * docs/integrations/solana.md lists the supported instructions.
 *
 * This folder decodes Solana messages.
 */
import { onDemand } from '../../../core/on-demand.js';
import { unwrapped } from '../../../core/saved-text.js';
import { BASE64, HEX } from '../forms.js';
import type { MessageType, TextFormat } from '../message-type.js';
import { addressOf, bytesOf } from './address.js';
import { fits, transactionOf, withoutEmptySignatures } from './message.js';

const loadDecoder = onDemand('always', () => import('./decode.js'));

/**
 * The base58 input format. The length is limited because decoding base58 takes quadratic time. The longest
 * possible transaction needs fewer than 1,700 base58 digits.
 */
const BASE58: TextFormat = {
  name: 'base58',
  decode: (text) => {
    const digits = unwrapped(text);
    return /^[1-9A-HJ-NP-Za-km-z]{1,2000}$/.test(digits) ? bytesOf(digits) : undefined;
  },
};

export const solana: MessageType = {
  hash: 'SHA-256',
  curves: ['Ed25519'],
  alone: true,
  // Try base58 before base64, because most base58 texts are also valid base64.
  forms: { fits, texts: [HEX, BASE58, BASE64], inner: withoutEmptySignatures },
  signed: {
    write: (message, { next, publicKey }) => {
      const transaction = transactionOf(message, addressOf(publicKey.subarray(1)), next().compact);
      return Buffer.from(transaction).toString('base64');
    },
  },
  read: async (message, context) => (await loadDecoder()).decodeSolanaMessage(message, context),
};
