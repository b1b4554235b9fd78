/**
 * Builds an unsigned Ethereum transaction from its fields. The result can be signed as a message of the type
 * `ethereum`.
 */

import { fromHex, toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { printable } from '../../../core/untrusted.js';
import { loadEthSigner, loadSha3 } from '../packages.js';

/**
 * The gas price. Transactions of types 0 and 1 have a single price. The other types have a maximum price and
 * a maximum tip (EIP-1559).
 */
export type Fees =
  { readonly gasPrice: bigint } | { readonly maxFeePerGas: bigint; readonly maxPriorityFeePerGas: bigint };

export interface AccessListItem {
  readonly address: string;
  readonly storageKeys: readonly string[];
}

/**
 * A signed EIP-7702 authorization, which makes the signer's account run the code of the contract at
 * `address`.
 */
export interface SignedAuthorization {
  readonly chainId: bigint;
  readonly address: string;
  readonly nonce: bigint;
  readonly yParity: number;
  readonly r: bigint;
  readonly s: bigint;
}

/**
 * The fields of a transaction. Addresses and `data` are hex with `0x`. The transaction type follows from the
 * form of `fees`, and from whether `accessList` and `authorizationList` are defined.
 */
export interface TransactionFields {
  readonly chain: number;
  readonly nonce: bigint;
  readonly gas: bigint;
  readonly fees: Fees;
  /** The recipient. Undefined for a contract deployment. */
  readonly to: string | undefined;
  readonly value: bigint;
  readonly data: string;
  readonly accessList: readonly AccessListItem[] | undefined;
  readonly authorizationList: readonly SignedAuthorization[] | undefined;
}

/** Serialises an unsigned transaction. Throws `USAGE` if the fields do not form a valid transaction. */
export async function unsignedTransaction(fields: TransactionFields): Promise<Uint8Array> {
  const { Transaction } = await loadEthSigner();
  const { chain, nonce, gas, fees, to = '0x', value, data, accessList, authorizationList } = fields;
  const shared = { chainId: BigInt(chain), nonce, gasLimit: gas, to, value, data, ...fees };
  const withAccessList = { ...shared, accessList: accessList ?? [] };
  const [type, raw] =
    'gasPrice' in fees
      ? accessList === undefined
        ? (['legacy', shared] as const)
        : (['eip2930', withAccessList] as const)
      : authorizationList === undefined
        ? (['eip1559', withAccessList] as const)
        : (['eip7702', { ...withAccessList, authorizationList }] as const);
  try {
    return new Transaction(type, raw as never, { strict: false }).toBytes();
  } catch (cause) {
    const { errors: [first] = [] } = cause as { errors?: { field: string; error: string }[] };
    const why = first === undefined ? '' : `: ${printable(`${first.field}: ${first.error}`)}`;
    throw new MpcError('USAGE', `no transaction can have these fields${why}`, {
      hint: 'correct the transaction',
      cause,
    });
  }
}

export async function withNonce(message: Uint8Array, nonce: bigint): Promise<Uint8Array> {
  const { Transaction } = await loadEthSigner();
  const { type, raw } = Transaction.fromBytes(message);
  return new Transaction(type, { ...raw, nonce }, { strict: false }).toBytes();
}

/** Returns the gas limit, the maximum gas price and the maximum tip of a signed or unsigned transaction. */
export async function limitsOf(transaction: Uint8Array): Promise<bigint[]> {
  const { Transaction } = await loadEthSigner();
  const { raw } = Transaction.fromBytes(transaction);
  return 'gasPrice' in raw
    ? [raw.gasLimit, raw.gasPrice, raw.gasPrice]
    : [raw.gasLimit, raw.maxFeePerGas, raw.maxPriorityFeePerGas];
}

/** Returns the transaction hash of a signed transaction. The argument and the result are hex with `0x`. */
export async function transactionHash(signed: string): Promise<string> {
  const { keccak_256 } = await loadSha3();
  return `0x${toHex(keccak_256(fromHex(signed.slice(2))!))}`;
}
