/**
 * The CommonJS type declarations for src/apps/sdk/ethers.ts. ethers declares its classes once for ES modules
 * and once for CommonJS, and TypeScript treats the two versions as incompatible. So `KeySigner` is declared
 * again here, as a subclass of the CommonJS version. test/apps/sdk/types.test.ts checks that both declarations
 * of `KeySigner` match.
 *
 * This folder contains the type declarations for applications that load the SDK with `require`. Its other
 * files only re-export the types of the ES modules.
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
  /** The key's Ethereum address, like `Wallet.address`. Throws `USAGE` if the key is not on secp256k1. */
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
