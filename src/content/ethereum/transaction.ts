/**
 * `ethereum`: an unsigned transaction as its digest covers it: type 2 (EIP-1559), type 1 (EIP-2930), type 4 (EIP-7702), or
 * legacy with a chain id (EIP-155). It makes a contract or one call, and that call may have others inside.
 */

import { bytesToBigint } from '../../core/bytes.js';
import { onDemand } from '../../core/on-demand.js';
import { HEX } from '../forms.js';
import type { Kind } from '../kind.js';
import { loadEthSigner } from '../packages.js';
import { AUTHORIZATION } from './authorization.js';

const loadTransactionReading = onDemand('chains', () => import('./transaction-reading.js'));

export const ethereum: Kind = {
  about: 'an unsigned Ethereum transaction: type 2, 1 or 4, or legacy with chain id',
  hash: 'Keccak-256',
  curves: ['secp256k1'],
  forms: { fits: isEnvelope, texts: [HEX] },
  signed: {
    write: async (message, { next }) => {
      const { Transaction } = await loadEthSigner();
      const { type, raw } = Transaction.fromBytes(message);
      const { r, s, recovery } = next();
      return new Transaction(type, { ...raw, r, s, yParity: recovery }, { strict: false }).toHex();
    },
  },
  read: async (message, context) => (await loadTransactionReading()).readTransaction(message, context),
};

/** Whether `message` is one list of RLP, with or without a type before it (EIP-2718). */
function isEnvelope(message: Uint8Array): boolean {
  if (message[0] === AUTHORIZATION) return false;
  const list = message.subarray(message[0]! < 0x20 ? 1 : 0);
  const [first = 0] = list;
  if (first <= 0xf7) return first > 0xc0 && list.length === 1 + first - 0xc0;
  const start = 1 + first - 0xf7;
  return list.length > start && BigInt(list.length - start) === bytesToBigint(list.subarray(1, start));
}
