/**
 * The message type `bitcoin`: a PSBT (BIP-174, BIP-370). It may spend coins of the signing key and its
 * derived keys, or coins of one listed multisig wallet in which the key is a cosigner. The digest of each
 * input covers the whole transaction (SIGHASH_ALL). A BIP-340 key signs only Taproot key-path spends.
 *
 * This folder decodes and signs Bitcoin transactions and messages:
 *
 * - `decode.ts` decodes a PSBT, using `transaction.ts`, `inputs.ts` and `outputs.ts`.
 * - `own-keys.ts` and `multisig.ts` determine which scripts belong to the key or to a listed wallet.
 * - `display.ts` writes the summary and the fields that approvers see.
 * - `signed.ts` inserts the signatures into the PSBT.
 * - `message.ts` is the message type `bitcoin-message`.
 */

import { equalBytes } from '../../core/bytes.js';
import { onDemand } from '../../core/on-demand.js';
import { BASE64, HEX } from '../forms.js';
import type { MessageType } from '../message-type.js';
import { PSBT_MAGIC } from './entries.js';

const loadSigned = onDemand('chains', () => import('./signed.js'));
const loadDecoder = onDemand('chains', () => import('./decode.js'));

export const bitcoin: MessageType = {
  about: 'a Bitcoin transaction as a PSBT',
  hash: 'double SHA-256',
  curves: ['secp256k1', 'BIP-340'],
  forms: {
    fits: (message) => equalBytes(message.subarray(0, PSBT_MAGIC.length), PSBT_MAGIC),
    texts: [HEX, BASE64],
  },
  signed: { write: async (message, signer) => (await loadSigned()).signedPsbt(message, signer) },
  read: async (message, context) => (await loadDecoder()).decodePsbt(message, context),
};
