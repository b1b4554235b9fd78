/** `solana`: the message of a transaction, legacy or of version 0, which Ed25519 signs whole. docs/integrations/solana.md says what is read. */
import { onDemand } from '../../core/on-demand.js';
import { unwrapped } from '../../core/saved-text.js';
import { BASE64, HEX } from '../forms.js';
import type { Kind, TextForm } from '../kind.js';
import { addressOf, bytesOf } from './address.js';
import { fits, transactionOf, withoutEmptySignatures } from './message.js';

const loadReading = onDemand('always', () => import('./reading.js'));

/** Decoding takes quadratic time. The longest transaction has fewer than 1,700 digits. */
const BASE58: TextForm = {
  name: 'base58',
  decode: (text) => {
    const digits = unwrapped(text);
    return /^[1-9A-HJ-NP-Za-km-z]{1,2000}$/.test(digits) ? bytesOf(digits) : undefined;
  },
};

export const solana: Kind = {
  about: 'the message of a Solana transaction, legacy or version 0',
  hash: 'SHA-256',
  curves: ['Ed25519'],
  alone: true,
  // Most texts in base58 are base64, too.
  forms: { fits, texts: [HEX, BASE58, BASE64], inner: withoutEmptySignatures },
  signed: {
    write: (message, { next, publicKey }) => {
      const transaction = transactionOf(message, addressOf(publicKey.subarray(1)), next().compact);
      return Buffer.from(transaction).toString('base64');
    },
  },
  read: async (message, context) => (await loadReading()).readMessage(message, context),
};
