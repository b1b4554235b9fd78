/**
 * Parses the parameters of the Ethereum JSON-RPC signing methods. Unknown or contradictory fields are
 * rejected with `USAGE`.
 */

import { fromHex } from '../../../../core/bytes.js';
import { MpcError } from '../../../../core/errors.js';
import { jsonOf } from '../../../../core/json.js';
import { valueIn } from '../../../../core/json-parts.js';
import { quoted } from '../../../../core/untrusted.js';
import { hasWrongChecksum } from '../../../../policy/content/checksums.js';
import type { AccessListItem, SignedAuthorization } from '../../../../policy/content/ethereum/unsigned.js';
import type { TransactionParams } from '../../../../treasury/ethereum/fill.js';

const invalidParams = (what: string, hint = 'see docs/integrations/json-rpc.md'): MpcError =>
  new MpcError('USAGE', what, { hint });

type ValueParser<T> = (value: unknown, name: string) => T;

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isAddress = (value: unknown): value is string =>
  typeof value === 'string' && /^0x[0-9a-fA-F]{40}$/.test(value);

const address: ValueParser<string> = (value, name) => {
  if (!isAddress(value)) throw invalidParams(`${name} is not an address`, 'write 0x and 40 hex digits');
  if (hasWrongChecksum(value))
    throw invalidParams(
      `${name} has a wrong checksum`,
      'compare the address with its source: it may be mistyped',
    );
  return value.toLowerCase();
};

/**
 * Parses a JSON-RPC quantity. A string must start with `0x`, because tools disagree on whether "10" is
 * decimal or hex.
 */
const quantity: ValueParser<bigint> = (value, name) => {
  if (typeof value === 'string' && /^0x[0-9a-fA-F]{1,64}$/.test(value)) return BigInt(value);
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return BigInt(value);
  throw invalidParams(
    `${name} is not a number of JSON-RPC`,
    'write a text with 0x and up to 64 hex digits, such as "0x1a"',
  );
};

const bytes: ValueParser<string> = (value, name) => {
  if (typeof value === 'string' && /^0x[0-9a-fA-F]*$/.test(value) && value.length % 2 === 0)
    return value.toLowerCase();
  throw invalidParams(`${name} is not bytes in hex`, 'write 0x and two hex digits for each byte');
};

const word: ValueParser<string> = (value, name) => {
  const hex = bytes(value, name);
  if (hex.length !== 66) throw invalidParams(`${name} does not have 32 bytes`);
  return hex;
};

const listOf =
  <T>(read: ValueParser<T>): ValueParser<T[]> =>
  (value, name) => {
    if (!Array.isArray(value)) throw invalidParams(`${name} is not a list`);
    return value.map((each, at) => read(each, `${name}[${at}]`));
  };

/**
 * Parses the fields of a JSON object, and tracks which fields have not been parsed. A `null` field counts as
 * missing.
 */
class ObjectParser {
  readonly #object: Readonly<Record<string, unknown>>;
  readonly #name: string;
  readonly #unread: Set<string>;

  constructor(value: unknown, name: string) {
    if (!isObject(value)) throw invalidParams(`${name} is not an object`);
    this.#object = value;
    this.#name = name;
    this.#unread = new Set(Object.keys(value).filter((field) => value[field] !== null));
  }

  /**
   * Parses an optional field. `other` is an alternative name for it. If both names are present, their values
   * must be equal.
   */
  optional<T>(field: string, read: ValueParser<T>, other?: string): T | undefined {
    const value = this.#unread.delete(field)
      ? read(this.#object[field], `${this.#name}.${field}`)
      : undefined;
    const second = other === undefined ? undefined : this.optional(other, read);
    if (value !== undefined && second !== undefined && value !== second)
      throw invalidParams(`${this.#name} has ${field} and ${other}, and they differ`, 'give one of them');
    return value ?? second;
  }

  required<T>(field: string, read: ValueParser<T>, other?: string): T {
    const value = this.optional(field, read, other);
    if (value === undefined) throw invalidParams(`${this.#name} lacks ${field}`);
    return value;
  }

  /** Throws if the object has a field that was not parsed. */
  end(): void {
    const [unknown] = this.#unread;
    if (unknown !== undefined)
      throw invalidParams(
        `${this.#name} has the field ${quoted(unknown, 40)}`,
        'remove the field: it would not be signed',
      );
  }
}

const access: ValueParser<AccessListItem> = (value, name) => {
  const fields = new ObjectParser(value, name);
  const read = {
    address: fields.required('address', address),
    storageKeys: fields.required('storageKeys', listOf(word)),
  };
  fields.end();
  return read;
};

const parity: ValueParser<number> = (value, name) => {
  const number = Number(quantity(value, name));
  if (![0, 1, 27, 28].includes(number)) throw invalidParams(`${name} is neither 0 nor 1`);
  // The older field `v` writes the parities 0 and 1 as 27 and 28.
  return number % 27;
};

const authorization: ValueParser<SignedAuthorization> = (value, name) => {
  const fields = new ObjectParser(value, name);
  const read = {
    chainId: fields.required('chainId', quantity),
    address: fields.required('address', address),
    nonce: fields.required('nonce', quantity),
    yParity: fields.required('yParity', parity, 'v'),
    r: fields.required('r', quantity),
    s: fields.required('s', quantity),
  };
  fields.end();
  return read;
};

function checkChain(what: string, named: bigint | undefined, chain: number): void {
  if (named !== undefined && named !== BigInt(chain))
    throw invalidParams(
      `${what} is for chain ${named}, and this URL is for chain ${chain}`,
      'use the URL of that chain',
    );
}

function valuesOf(params: readonly string[], ...names: readonly string[]): unknown[] {
  if (params.length !== names.length)
    throw invalidParams(`the method takes [${names.join(', ')}], and params has ${params.length} entries`);
  return params.map(valueIn);
}

/** For each transaction type, the fields that it must not have. */
const NOT_IN_TYPE = {
  0: ['maxFeePerGas', 'maxPriorityFeePerGas', 'accessList', 'authorizationList'],
  1: ['maxFeePerGas', 'maxPriorityFeePerGas', 'authorizationList'],
  2: ['gasPrice', 'authorizationList'],
  4: ['gasPrice'],
} as const;

const transactionType: ValueParser<0 | 1 | 2 | 4> = (value, name) => {
  const type = Number(quantity(value, name));
  if (type === 0 || type === 1 || type === 2 || type === 4) return type;
  throw invalidParams(`the transaction is of type ${type}`, 'use type 0, 1, 2 or 4: blobs are not signed');
};

/** Parses the parameters `[transaction]` of `eth_sendTransaction` and `eth_signTransaction`. */
export function parseTransactionParams(
  params: readonly string[],
  chain: number,
): { readonly from: string; readonly order: TransactionParams } {
  const fields = new ObjectParser(valuesOf(params, 'transaction')[0], 'transaction');
  const nonEmpty = <T>(list: T[] | undefined): T[] | undefined => (list?.length ? list : undefined);
  const from = fields.required('from', address);
  checkChain('the transaction', fields.optional('chainId', quantity), chain);
  const named = fields.optional('type', transactionType);
  const given = {
    chain,
    to: fields.optional('to', address),
    value: fields.optional('value', quantity) ?? 0n,
    data: fields.optional('data', bytes, 'input') ?? '0x',
    nonce: fields.optional('nonce', quantity),
    gas: fields.optional('gas', quantity, 'gasLimit'),
    gasPrice: fields.optional('gasPrice', quantity),
    maxFeePerGas: fields.optional('maxFeePerGas', quantity),
    maxPriorityFeePerGas: fields.optional('maxPriorityFeePerGas', quantity),
    accessList: nonEmpty(fields.optional('accessList', listOf(access))),
    authorizationList: nonEmpty(fields.optional('authorizationList', listOf(authorization))),
  };
  fields.end();
  const type = named ?? typeOf(given);
  const forbiddenField =
    type === undefined ? undefined : NOT_IN_TYPE[type].find((field) => given[field] !== undefined);
  if (forbiddenField !== undefined)
    throw invalidParams(
      `the transaction has ${forbiddenField}, and its other fields make it one of type ${type}`,
      'give the fields of one type',
    );
  if (given.to === undefined && given.data === '0x')
    throw invalidParams(
      'the transaction has neither to nor data',
      'name the receiver, or give the code of a new contract',
    );
  if (type === 4 && given.authorizationList === undefined)
    throw invalidParams('a transaction of type 4 needs an authorizationList', 'give the list, or use type 2');
  // Each entry is an EIP-7702 delegation. Chain id 0 means "valid on all chains". It passes here, and is
  // examined later, when the transaction is decoded for approval.
  for (const { chainId } of given.authorizationList ?? [])
    checkChain('a delegation', chainId || undefined, chain);
  return { from, order: { ...given, type, accessList: given.accessList ?? (type === 1 ? [] : undefined) } };
}

function typeOf(given: Omit<TransactionParams, 'type'>): TransactionParams['type'] {
  if (given.authorizationList !== undefined) return 4;
  if ((given.maxFeePerGas ?? given.maxPriorityFeePerGas) !== undefined) return 2;
  if (given.gasPrice === undefined) return undefined;
  return given.accessList === undefined ? 0 : 1;
}

export interface AccountMessage {
  readonly from: string;
  readonly message: Uint8Array;
}

function encoded(text: string, name: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text))
    throw invalidParams(`${name} has half a character`, 'remove that character');
  return new TextEncoder().encode(text);
}

/**
 * Parses an account and a message. The message is normally hex. A string without `0x` is taken as literal
 * text, as wallets do.
 */
function messageOf(from: unknown, message: unknown): AccountMessage {
  const isText = typeof message === 'string' && !/^0x/i.test(message);
  return {
    from: address(from, 'the account'),
    message: isText ? encoded(message, 'the message') : fromHex(bytes(message, 'the message').slice(2))!,
  };
}

/** Parses the parameters `[account, message]` of `eth_sign`. */
export function parseEthSign(params: readonly string[]): AccountMessage {
  const [from, message] = valuesOf(params, 'account', 'message');
  return messageOf(from, message);
}

/**
 * Parses the parameters `[message, account]` of `personal_sign`. Some tools swap the two parameters, and some
 * append an empty password. Both variants are accepted.
 */
export function parsePersonalSign(params: readonly string[]): AccountMessage {
  const given = params.length === 3 && ['""', 'null'].includes(params[2]!) ? params.slice(0, 2) : params;
  const [first, second] = valuesOf(given, 'message', 'account');
  return isAddress(first) && !isAddress(second) ? messageOf(first, second) : messageOf(second, first);
}

/**
 * Puts quotes around the long integers in a valid JSON text, so that parsers do not round them. This is
 * needed because Python tools write a uint256 as an unquoted number.
 */
export const withExactIntegers = (json: string): string =>
  json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-+.\deE]+/g, (token) =>
    /^-?\d{16,}$/.test(token) ? `"${token}"` : token,
  );

/**
 * Parses the parameters `[account, typed data]` of `eth_signTypedData_v4`. The typed data is an object, or a
 * string that contains its JSON.
 */
export function parseTypedDataParams(params: readonly string[], chain: number): AccountMessage {
  const [from, given] = valuesOf(params, 'account', 'typed data');
  const text = typeof given === 'string' ? given : params[1]!;
  const data = jsonOf(text, 'the typed data', 'USAGE');
  if (!isObject(data) || !isObject(data.domain))
    throw invalidParams('the typed data is not a JSON object with a domain', 'see EIP-712');
  const { chainId = null } = data.domain;
  const isDecimal = typeof chainId === 'string' && /^\d{1,78}$/.test(chainId);
  if (chainId !== null)
    checkChain('the typed data', isDecimal ? BigInt(chainId) : quantity(chainId, 'domain.chainId'), chain);
  return { from: address(from, 'the account'), message: encoded(text, 'the typed data') };
}

/**
 * Implements `wallet_switchEthereumChain` (EIP-3326). Each URL serves one chain, so a switch to any other
 * chain is rejected.
 */
export function checkSwitch([first = 'null']: readonly string[], chain: number): null {
  const wanted = valueIn(first);
  const id = quantity(isObject(wanted) ? wanted.chainId : undefined, 'chainId');
  if (id !== BigInt(chain))
    throw invalidParams(
      `this URL is for chain ${chain}, not for chain ${id}`,
      `use the URL of chain ${id}, or ask for chain ${chain}`,
    );
  return null;
}
