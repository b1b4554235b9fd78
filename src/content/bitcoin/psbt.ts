/**
 * `bitcoin`: a PSBT (BIP-174, BIP-370) that spends coins of this key and of keys derived from it, or coins of one listed wallet
 * in which the key is a cosigner. Each input gets a digest that covers the whole transaction (SIGHASH_ALL).
 * A key on BIP-340 spends Taproot by key path, and nothing else.
 */

import { equalBytes } from '../../core/bytes.js';
import { onDemand } from '../../core/on-demand.js';
import { BASE64, HEX } from '../forms.js';
import type { Kind } from '../kind.js';
import { PSBT_MAGIC } from './entries.js';

const loadSigned = onDemand('chains', () => import('./signed.js'));
const loadReading = onDemand('chains', () => import('./reading.js'));

export const bitcoin: Kind = {
  about: 'a Bitcoin transaction as a PSBT',
  hash: 'double SHA-256',
  curves: ['secp256k1', 'BIP-340'],
  forms: {
    fits: (message) => equalBytes(message.subarray(0, PSBT_MAGIC.length), PSBT_MAGIC),
    texts: [HEX, BASE64],
  },
  signed: { write: async (message, signer) => (await loadSigned()).signedPsbt(message, signer) },
  read: async (message, context) => (await loadReading()).readPsbt(message, context),
};
