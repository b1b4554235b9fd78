/** A signer for @solana/kit. Approvers read the whole transaction. */
import { checkArgument, checkOptions } from './arguments.js';
import type { Key, OrderOptions } from './connect.js';

/** The kit marks its types so. They are spelt out here, so that this package needs no library of Solana. */
type Branded<T, Name> = T & { readonly '__brand:@solana/kit': Name };
type Address = Branded<string & { readonly '__stringEncoding:@solana/kit': 'base58' }, 'Address'>;
type SignatureBytes = Branded<Uint8Array, 'SignatureBytes'>;

/** A `TransactionPartialSigner`. */
export interface SolanaSigner {
  readonly address: Address;
  /** Asks for up to 64 transactions in one request. */
  signTransactions(
    transactions: readonly { readonly messageBytes: ArrayLike<number> }[],
    config?: { readonly abortSignal?: AbortSignal },
  ): Promise<Record<Address, SignatureBytes>[]>;
}

/** `key` signs the kind `solana`, and may be a derived key. A signer with an `idempotencyKey` is for one payment. */
export function signerOf(key: Key, options: OrderOptions = {}): SolanaSigner {
  checkOptions(options, ['note', 'idempotencyKey']);
  const address = key.solanaAddress as Address | undefined;
  checkArgument(
    address !== undefined,
    'the key does not sign the message type solana',
    'create a key with `ecdsa-mpc keygen --curve Ed25519 --kinds solana`',
  );
  return {
    address,
    async signTransactions(transactions, { abortSignal: signal } = {}) {
      const signatures = await key.signAll(
        transactions.map(({ messageBytes }) => ({ kind: 'solana', message: Uint8Array.from(messageBytes) })),
        { note: options.note, idempotencyKey: options.idempotencyKey, signal },
      );
      return signatures.map(({ compact }) => ({ [address]: compact as SignatureBytes }));
    },
  };
}
