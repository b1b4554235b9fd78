/** A signer for `@solana/kit`. It sends the whole transaction to the daemon, so approvers can review it. */
import { checkArgument, checkOptions } from '../../core/arguments.js';
import type { Key, OrderOptions } from './connect.js';

/**
 * Copies of the branded types of `@solana/kit`. They are declared here so that the SDK does not depend on a
 * Solana library.
 */
type Branded<T, Name> = T & { readonly '__brand:@solana/kit': Name };
type Address = Branded<string & { readonly '__stringEncoding:@solana/kit': 'base58' }, 'Address'>;
type SignatureBytes = Branded<Uint8Array, 'SignatureBytes'>;

/** A signer that is compatible with `TransactionPartialSigner` of `@solana/kit`. */
export interface SolanaSigner {
  readonly address: Address;
  /** Signs up to 64 transactions in one request. */
  signTransactions(
    transactions: readonly { readonly messageBytes: ArrayLike<number> }[],
    config?: { readonly abortSignal?: AbortSignal },
  ): Promise<Record<Address, SignatureBytes>[]>;
}

/**
 * Returns a Solana signer for `key`, which may be a derived key. Throws `USAGE` unless the key signs the
 * message type `solana`. If you set `idempotencyKey`, create a new signer for each payment: signing other
 * transactions with the same idempotency key fails with `DISAGREEMENT`.
 */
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
