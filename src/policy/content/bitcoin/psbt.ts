/**
 * The message type `bitcoin`: a partially signed Bitcoin transaction (PSBT; BIP-174, BIP-370).
 *
 * The transaction may spend the coins of the signing key and of its derived keys. Or it may spend the coins
 * of one configured multisig wallet in which the key is a cosigner. The signature of each input covers the
 * whole transaction (SIGHASH_ALL). A BIP-340 key signs only Taproot inputs that are spent with a key, and not
 * with a script.
 *
 * This folder decodes and signs Bitcoin transactions and messages.
 */

import { equalBytes } from '../../../core/bytes.js';
import { onDemand } from '../../../core/on-demand.js';
import { BASE64, HEX } from '../forms.js';
import type { MessageType } from '../message-type.js';
import { PSBT_MAGIC } from './entries.js';

const loadSigned = onDemand('chains', () => import('./signed.js'));
const loadDecoder = onDemand('chains', () => import('./decode.js'));

export const bitcoin: MessageType = {
  hash: 'double SHA-256',
  curves: ['secp256k1', 'BIP-340'],
  forms: {
    fits: (message) => equalBytes(message.subarray(0, PSBT_MAGIC.length), PSBT_MAGIC),
    texts: [HEX, BASE64],
  },
  signed: { write: async (message, signer) => (await loadSigned()).signedPsbt(message, signer) },
  read: async (message, context) => (await loadDecoder()).decodePsbt(message, context),
};
