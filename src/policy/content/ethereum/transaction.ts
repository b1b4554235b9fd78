/**
 * The message type `ethereum`: an unsigned transaction, in the encoding that is hashed for signing. The
 * transaction may be of type 2 (EIP-1559), type 1 (EIP-2930), type 4 (EIP-7702), or legacy with a chain id
 * (EIP-155). It either deploys a contract or makes one call. That call may contain inner calls.
 *
 * This folder decodes the four Ethereum message types.
 */

import { bytesToBigint } from '../../../core/bytes.js';
import { onDemand } from '../../../core/on-demand.js';
import { HEX } from '../forms.js';
import type { MessageType } from '../message-type.js';
import { loadEthSigner } from '../packages.js';
import { AUTHORIZATION } from './authorization.js';

const loadTransactionDecoder = onDemand('chains', () => import('./decode-transaction.js'));

export const ethereum: MessageType = {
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
  read: async (message, context) => (await loadTransactionDecoder()).decodeTransaction(message, context),
  withFees: async (message, fees) => {
    const { Transaction } = await loadEthSigner();
    const { type, raw } = Transaction.fromBytes(message);
    const [gasLimit, price, tip] = fees.split(' ').map(BigInt) as [bigint, bigint, bigint];
    const prices =
      'gasPrice' in raw ? { gasPrice: price } : { maxFeePerGas: price, maxPriorityFeePerGas: tip };
    return new Transaction(type, { ...raw, gasLimit, ...prices }, { strict: false }).toBytes();
  },
};

/** Whether `message` is a single RLP list, optionally preceded by a transaction type byte (EIP-2718). */
function isEnvelope(message: Uint8Array): boolean {
  if (message[0] === AUTHORIZATION) return false;
  const list = message.subarray(message[0]! < 0x20 ? 1 : 0);
  const [first = 0] = list;
  // A short RLP list starts with 0xc0 + its length. A long list starts with 0xf7 + n, followed by its length
  // in n bytes.
  if (first <= 0xf7) return first > 0xc0 && list.length === 1 + first - 0xc0;
  const start = 1 + first - 0xf7;
  return list.length > start && BigInt(list.length - start) === bytesToBigint(list.subarray(1, start));
}
