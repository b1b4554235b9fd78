/** Takes a signed Ethereum transaction apart. */
import { equalBytes } from '../../core/bytes.js';
import { loadEthSigner } from '../packages.js';
import type { SignedOriginal } from '../signed-original.js';
import { limitsOf } from './unsigned.js';

export interface SignedTransaction {
  readonly hash: string;
  readonly unsigned: Uint8Array;
  /** The chain, the sender whom the signature proves, and the nonce, as in `DecodedMessage.consumes`. */
  readonly consumes: string;
  readonly original: SignedOriginal;
}

/** Returns undefined unless `bytes` are a transaction in its canonical encoding, with a valid signature. */
export async function parseSignedTransaction(bytes: Uint8Array): Promise<SignedTransaction | undefined> {
  const { Transaction } = await loadEthSigner();
  try {
    const transaction = Transaction.fromBytes(bytes);
    if (!equalBytes(transaction.toBytes(), bytes)) return undefined;
    const { chainId, nonce, r, s } = transaction.raw;
    return {
      hash: transaction.hash,
      unsigned: transaction.toBytes({ includeSignature: false }),
      consumes: `${chainId} ${transaction.sender} ${nonce}`,
      original: {
        fees: (await limitsOf(bytes)).join(' '),
        signature: [r!, s!].map((word) => word.toString(16).padStart(64, '0')).join(''),
      },
    };
  } catch {
    return undefined;
  }
}
