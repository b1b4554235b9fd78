/**
 * An account for viem. It sends the whole transaction, message, typed data or delegation to the daemon, so
 * approvers can review it.
 */
import {
  bytesToHex,
  concatBytes,
  getTypesForEIP712Domain,
  type Hex,
  hashMessage,
  hashTypedData,
  hexToBytes,
  keccak256,
  numberToHex,
  type SignableMessage,
  serializeTransaction,
  stringToBytes,
  type TransactionSerializable,
  type TypedData,
  type TypedDataDefinition,
  type TypedDataParameter,
  toRlp,
} from 'viem';
import { type LocalAccount, toAccount } from 'viem/accounts';
import { checkOptions } from '../../core/arguments.js';
import type { Key, Signature } from './connect.js';
import {
  type EthereumOptions,
  ethereumAddressOf,
  type Signable,
  signDelegation,
  signWith,
} from './ethereum.js';

export interface AccountOptions extends EthereumOptions {
  /** viem's `nonceManager`. Set it if you send several transactions concurrently. */
  readonly nonceManager?: LocalAccount['nonceManager'];
}

/** Returns a viem account that signs with `key`. Throws `USAGE` if the key is not on secp256k1. */
export function accountOf(key: Key, options: AccountOptions = {}): LocalAccount {
  checkOptions(options, ['blind', 'nonceManager', 'note', 'idempotencyKey']);
  const signInHex = async (signable: Signable): Promise<Hex> =>
    bytesToHex((await signWith(key, options, signable)).ethereum);
  const account = toAccount({
    address: ethereumAddressOf(key),
    nonceManager: options.nonceManager,
    async signAuthorization({ chainId, nonce, ...named }) {
      const address = named.contractAddress ?? named.address;
      const message = concatBytes([
        Uint8Array.of(5),
        toRlp([integer(chainId), address, integer(nonce)], 'bytes'),
      ]);
      return { address, chainId, nonce, ...partsOf(await signDelegation(key, options, message)) };
    },
    async signMessage({ message }) {
      const hash = hashMessage(message, 'bytes');
      return await signInHex({ kind: 'ethereum-message', message: bytesOf(message), hash });
    },
    async signTransaction(transaction, { serializer = serializeTransaction } = {}) {
      const message = hexToBytes((await serializer(unsigned(transaction))) as Hex);
      const hash = keccak256(message, 'bytes');
      const signature = partsOf(await signWith(key, options, { kind: 'ethereum', message, hash }));
      return (await serializer(transaction, signature)) as Hex;
    },
    async signTypedData(data) {
      const hash = hexToBytes(hashTypedData(data));
      return await signInHex({
        kind: 'ethereum-typed-data',
        message: jsonOf(data as AnyTypedDataDefinition),
        hash,
      });
    },
  });
  return { ...account, publicKey: bytesToHex(key.point) };
}

/** Converts an integer to hex for RLP, which encodes 0 as an empty byte string. */
const integer = (value: number): Hex => (value ? numberToHex(value) : '0x');

/**
 * Converts a signature to viem's format. Both `v` and `yParity` are set, because viem uses `v` for legacy
 * transactions and `yParity` for all others.
 */
const partsOf = ({ r, s, recovery }: Signature) => ({
  r: word(r),
  s: word(s),
  v: BigInt(27 + recovery),
  yParity: recovery,
});

const word = (value: bigint): Hex => numberToHex(value, { size: 32 });

function bytesOf(message: SignableMessage): Uint8Array {
  if (typeof message === 'string') return stringToBytes(message);
  return typeof message.raw === 'string' ? hexToBytes(message.raw) : message.raw;
}

/**
 * Returns the part of a transaction that the signature covers. This excludes any earlier signature, and the
 * blobs (EIP-4844, "Networking").
 */
function unsigned(transaction: TransactionSerializable): TransactionSerializable {
  const { r: _r, s: _s, v: _v, yParity: _yParity, ...fields } = transaction;
  const hasBlobs = fields.blobs !== undefined || fields.sidecars !== undefined;
  return (hasBlobs ? { ...fields, sidecars: false } : fields) as TransactionSerializable;
}

type AnyTypedDataDefinition = TypedDataDefinition<TypedData, string>;
type TypedDataTypes = Readonly<Record<string, readonly TypedDataParameter[]>>;

/**
 * Converts typed data (EIP-712) to the JSON format that wallets receive. The JSON contains only the types and
 * values that viem hashes. viem ignores unused types and values, but the daemon would refuse a message that
 * has them.
 */
function jsonOf({ types, primaryType, domain = {}, message }: AnyTypedDataDefinition): string {
  const all = { EIP712Domain: getTypesForEIP712Domain({ domain }), ...types } as TypedDataTypes;
  const used = new Map<string, readonly TypedDataParameter[]>();
  const use = (type: string): void => {
    if (used.has(type) || !Object.hasOwn(all, type)) return;
    used.set(
      type,
      all[type]!.map(({ name, type }) => ({ name, type })),
    );
    for (const member of all[type]!) use(member.type.replace(/\[.*/, ''));
  };
  const hashed = (type: string, value: unknown): unknown => {
    if (type.endsWith(']'))
      return (value as unknown[]).map((entry) => hashed(type.slice(0, type.lastIndexOf('[')), entry));
    const fields = value as Readonly<Record<string, unknown>>;
    const members = used.get(type)?.map((member) => [member.name, hashed(member.type, fields[member.name])]);
    if (members !== undefined) return Object.fromEntries(members);
    if (value instanceof Uint8Array) return bytesToHex(value);
    if (type === 'address') return (value as string).toLowerCase();
    // Keep a safe integer as a JSON number, because approval hooks may compare it with a number.
    return /^u?int/.test(type) && !Number.isSafeInteger(value) ? String(BigInt(value as bigint)) : value;
  };
  use('EIP712Domain');
  use(primaryType);
  return JSON.stringify({
    domain: hashed('EIP712Domain', domain),
    message: hashed(primaryType, message ?? domain),
    primaryType,
    types: Object.fromEntries(used),
  });
}
