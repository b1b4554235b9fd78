/**
 * A signer for ethers 6. It sends the whole transaction, message, typed data or delegation to the daemon, so
 * approvers can review it.
 */
import {
  AbstractSigner,
  type Authorization,
  type AuthorizationRequest,
  assertArgument,
  concat,
  copyRequest,
  encodeRlp,
  getBigInt,
  getBytes,
  hashMessage,
  hexlify,
  type Provider,
  resolveAddress,
  resolveProperties,
  Signature,
  Transaction,
  type TransactionLike,
  type TransactionRequest,
  type TypedDataDomain,
  TypedDataEncoder,
  type TypedDataField,
  toBeArray,
  toUtf8Bytes,
} from 'ethers';
import { checkOptions } from '../../core/arguments.js';
import type { Key } from './connect.js';
import {
  type EthereumOptions,
  ethereumAddressOf,
  type Signable,
  signDelegation,
  signWith,
} from './ethereum.js';

export type { EthereumOptions } from './ethereum.js';

export class KeySigner extends AbstractSigner {
  readonly #key: Key;
  readonly #options: EthereumOptions;

  constructor(key: Key, provider: Provider | null = null, options: EthereumOptions = {}) {
    super(provider);
    checkOptions(options, ['blind', 'note', 'idempotencyKey']);
    this.#key = key;
    this.#options = options;
  }

  /** The key's Ethereum address, like `Wallet.address`. Throws `USAGE` if the key is not on secp256k1. */
  get address(): string {
    return ethereumAddressOf(this.#key);
  }

  override async getAddress(): Promise<string> {
    return this.address;
  }

  override connect(provider: Provider | null): KeySigner {
    return new KeySigner(this.#key, provider, this.#options);
  }

  override async signTransaction(request: TransactionRequest): Promise<string> {
    // `sendTransaction` passes a `Transaction` instance, which has only getters and no own properties.
    // `resolveProperties` would return an empty object for it.
    const isPlain = Object.keys(request).length > 0;
    const { from, to, ...fields } = copyRequest(isPlain ? await resolveProperties(request) : request);
    const sender = from ? await resolveAddress(from, this) : this.address;
    assertArgument(
      sender === this.address,
      `the transaction is from ${sender}, not ${this.address}`,
      'tx.from',
      from,
    );
    const receiver = to ? await resolveAddress(to, this) : null;
    const transaction = Transaction.from({ ...fields, to: receiver } as TransactionLike);
    transaction.signature = await this.#sign({
      kind: 'ethereum',
      message: getBytes(transaction.unsignedSerialized),
      hash: getBytes(transaction.unsignedHash),
    });
    return transaction.serialized;
  }

  override async signMessage(message: string | Uint8Array): Promise<string> {
    const bytes = typeof message === 'string' ? toUtf8Bytes(message) : message;
    return await this.#sign({ kind: 'ethereum-message', message: bytes, hash: getBytes(hashMessage(bytes)) });
  }

  override async signTypedData(
    domain: TypedDataDomain,
    types: Record<string, TypedDataField[]>,
    value: Record<string, unknown>,
  ): Promise<string> {
    const data = await TypedDataEncoder.resolveNames(domain, types, value, async (name) =>
      resolveAddress(name, this),
    );
    return await this.#sign({
      kind: 'ethereum-typed-data',
      message: JSON.stringify(TypedDataEncoder.getPayload(data.domain, types, data.value)),
      hash: getBytes(TypedDataEncoder.hash(data.domain, types, data.value)),
    });
  }

  /**
   * Signs a delegation of the account (EIP-7702). As with a `Wallet`, a missing chain id or nonce is fetched
   * from the provider.
   */
  override async authorize(request: AuthorizationRequest): Promise<Authorization> {
    const address = await resolveAddress(request.address, this);
    const filled = await this.populateAuthorization({ ...request, address });
    const chainId = getBigInt(filled.chainId!, 'chainId');
    const nonce = getBigInt(filled.nonce!, 'nonce');
    const message = getBytes(concat(['0x05', encodeRlp([toBeArray(chainId), address, toBeArray(nonce)])]));
    const { ethereum } = await signDelegation(this.#key, this.#options, message);
    return { address, nonce, chainId, signature: Signature.from(hexlify(ethereum)) };
  }

  async #sign(signable: Signable): Promise<string> {
    return hexlify((await signWith(this.#key, this.#options, signable)).ethereum);
  }
}
