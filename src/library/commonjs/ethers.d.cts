/**
 * The types of src/library/ethers.ts for CommonJS. ethers declares its classes once for each module system, and TypeScript
 * holds the two incompatible, so the class is declared again here. test/library/types.test.ts compares both declarations.
 */
import {
  AbstractSigner,
  type Provider,
  type TransactionRequest,
  type TypedDataDomain,
  type TypedDataField,
} from 'ethers';
// @ts-ignore Node.js can require an ES module, which TypeScript's "module": "node16" does not know.
import type { EthereumOptions } from '../ethereum.js';
import type { Key } from './connect.cjs';

export type { EthereumOptions };

export declare class KeySigner extends AbstractSigner {
  constructor(key: Key, provider?: Provider | null, options?: EthereumOptions);
  /** The account, as a `Wallet` has it. Throws `USAGE` for a key that is not on secp256k1. */
  get address(): string;
  getAddress(): Promise<string>;
  connect(provider: Provider | null): KeySigner;
  signTransaction(request: TransactionRequest): Promise<string>;
  signMessage(message: string | Uint8Array): Promise<string>;
  signTypedData(
    domain: TypedDataDomain,
    types: Record<string, TypedDataField[]>,
    value: Record<string, unknown>,
  ): Promise<string>;
}
