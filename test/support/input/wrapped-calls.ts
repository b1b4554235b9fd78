/** Nested contract calls, encoded with viem, and a catalog that lists their contracts. */
import {
  type Address,
  concatHex,
  encodeFunctionData,
  encodePacked,
  getAddress,
  type Hex,
  hexToBytes,
  parseAbiItem,
  serializeTransaction,
  size,
  type TransactionSerializable,
  zeroAddress,
} from 'viem';
import { getUserOperationTypedData, type UserOperation } from 'viem/account-abstraction';
import { privateKeyToAccount } from 'viem/accounts';
import { decodeMessage } from '#src/policy/content/content.js';
import type { DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import { keyOn, utf8 } from './content.js';

const at = (byte: string): Address => getAddress(`0x${byte.repeat(20)}`);

export const WALLET = privateKeyToAccount(`0x${'7'.padStart(64, '0')}`);
export const KEY = WALLET.address;
export const [BOB, STRANGER, USDC, SAFE, OTHER_SAFE] = [at('35'), at('66'), at('c0'), at('5a'), at('5b')];
export const [MULTI_SEND, LIBRARY, ROUTER, MULTICALL3] = [at('a1'), at('a2'), at('b1'), at('ca')];
export const [ENTRY_POINT, ACCOUNT, FACTORY, DELEGATE] = [at('e1'), at('ac'), at('fa'), at('de')];
export const ETHER = 10n ** 18n;

const listed = (address: Address, name: string, abis: readonly string[] = [], delegate = false) => ({
  chain: 1,
  address,
  name,
  delegate,
  functions: abis.map((abi) => ({ abi: `function ${abi}` })),
});

export const CONTRACTS = [
  listed(SAFE, 'Treasury'),
  listed(OTHER_SAFE, 'Payroll'),
  listed(MULTI_SEND, 'MultiSend', [], true),
  listed(LIBRARY, 'Migration', ['migrate(address to)'], true),
  listed(ROUTER, 'Router', ['swap(address receiver)', 'refund()', 'multicall(bytes[] data)']),
  listed(MULTICALL3, 'Multicall3'),
  listed(ENTRY_POINT, 'EntryPoint'),
  listed(ACCOUNT, 'Account'),
  listed(FACTORY, 'Factory', ['createAccount(address owner, uint256 salt)']),
  listed(DELEGATE, 'Simple7702Account', ['setLimit(uint256 limit)'], true),
];

export const CONTEXT = {
  key: keyOn('secp256k1'),
  tokens: [{ chain: 1, address: USDC, symbol: 'USDC', decimals: 6 }],
  contracts: CONTRACTS,
} satisfies DecoderContext;

export const without = (...addresses: readonly Address[]): DecoderContext => ({
  ...CONTEXT,
  contracts: CONTRACTS.filter(({ address }) => !addresses.includes(address)),
});

export interface Sent {
  readonly to: Address;
  readonly value?: bigint;
  readonly data?: Hex;
  readonly operation?: number;
  readonly gasPrice?: bigint;
}

export const call = (to: Address, abi: string, ...args: readonly unknown[]): Sent & { data: Hex } => ({
  to,
  data: encodeFunctionData({ abi: [parseAbiItem(`function ${abi}` as string)], args } as never),
});

export const usdc = (whole: bigint, to = BOB): Sent =>
  call(USDC, 'transfer(address,uint256)', to, whole * 10n ** 6n);
export const ether = (whole: bigint, to = BOB): Sent => ({ to, value: whole * ETHER });
export const swap = (receiver = KEY): Sent => call(ROUTER, 'swap(address)', receiver);
export const addOwner = (safe = SAFE): Sent =>
  call(safe, 'addOwnerWithThreshold(address,uint256)', STRANGER, 1n);
export const TAKEOVER: Sent = { ...usdc(1n), to: STRANGER, operation: 1 };
export const UNKNOWN: Sent = call(STRANGER, 'unknown()');

export const multicall = (...calls: readonly Sent[]): Sent =>
  call(
    ROUTER,
    'multicall(bytes[])',
    calls.map(({ data }) => data),
  );

export const packed = (...calls: readonly Sent[]): Hex =>
  concatHex(
    calls.map(({ to, value = 0n, data = '0x', operation = 0 }) =>
      encodePacked(
        ['uint8', 'address', 'uint256', 'uint256', 'bytes'],
        [operation, to, value, BigInt(size(data)), data],
      ),
    ),
  );

export const multiSend = (...calls: readonly Sent[]): Sent => ({
  ...call(MULTI_SEND, 'multiSend(bytes)', packed(...calls)),
  operation: 1,
});

export const SIGNATURES: Hex = `0x${'ab'.repeat(65)}`;

export const exec = (
  { to, value = 0n, data = '0x', operation = 0, gasPrice = 0n }: Sent,
  safe = SAFE,
): Sent =>
  call(
    safe,
    'execTransaction(address,uint256,bytes,uint8,uint256,uint256,uint256,address,address,bytes)',
    ...[to, value, data, operation, 0n, 0n, gasPrice, zeroAddress, zeroAddress, SIGNATURES],
  );

const triple = ({ to, value = 0n, data = '0x' }: Sent) => [to, value, data];

export const execute = (account: Address, sent: Sent): Sent =>
  call(account, 'execute(address,uint256,bytes)', ...triple(sent));

export const executeBatch = (account: Address, ...calls: readonly Sent[]): Sent =>
  call(account, 'executeBatch((address,uint256,bytes)[])', calls.map(triple));

/** Returns a transaction whose maximum fee is 0.001 ETH. */
export function transaction({ to, value, data }: Partial<Sent>, more: object = {}): Uint8Array {
  const frame = { chainId: 1, nonce: 3, gas: 100_000n, maxFeePerGas: 10n ** 10n, maxPriorityFeePerGas: 1n };
  return hexToBytes(serializeTransaction({ ...frame, to, value, data, ...more } as TransactionSerializable));
}

export const readSent = (
  sent: Partial<Sent>,
  context: DecoderContext = CONTEXT,
  more: object = {},
): Promise<DecodedMessage> => decodeMessage('ethereum', transaction(sent, more), context);

const SAFE_TX =
  'address to,uint256 value,bytes data,uint8 operation,uint256 safeTxGas,uint256 baseGas,uint256 gasPrice,address gasToken,address refundReceiver,uint256 nonce';

export function safeTx(sent: Sent, domain: object = { chainId: 1, verifyingContract: SAFE }) {
  const members = SAFE_TX.split(',').map((member) => member.split(' ') as [string, string]);
  const rest = { safeTxGas: 0, baseGas: 0, gasToken: zeroAddress, refundReceiver: zeroAddress, nonce: 5 };
  return {
    types: { SafeTx: members.map(([type, name]) => ({ name, type })) },
    primaryType: 'SafeTx',
    domain,
    message: { value: 0n, data: '0x', operation: 0, gasPrice: 0n, ...rest, ...sent },
  } as const;
}

/** Returns a user operation. Without a paymaster, its maximum fee is 0.006 ETH. */
export const userOperation = ({ to, data = '0x' }: Sent, more: object = {}): UserOperation<'0.8'> => ({
  sender: to,
  nonce: 1n,
  callData: data,
  callGasLimit: 100_000n,
  verificationGasLimit: 200_000n,
  preVerificationGas: 300_000n,
  maxFeePerGas: 10n ** 10n,
  maxPriorityFeePerGas: 1n,
  signature: SIGNATURES,
  ...more,
});

export const typedOperation = (sent: Sent, more: object = {}) =>
  getUserOperationTypedData({
    chainId: 1,
    entryPointAddress: ENTRY_POINT,
    userOperation: userOperation(sent, more),
  });

export const json = (data: unknown): Uint8Array =>
  utf8(JSON.stringify(data, (_, value) => (typeof value === 'bigint' ? String(value) : value)));

export const readTyped = (data: unknown, context: DecoderContext = CONTEXT): Promise<DecodedMessage> =>
  decodeMessage('ethereum-typed-data', json(data), context);

export const fieldOf = ({ fields }: DecodedMessage, name: string): string | undefined =>
  fields.find((field) => field.name === name)?.value;

/**
 * Returns one line for each inner call, with the paying account, the function, the amount or the contract,
 * and the risk flags.
 */
export const outline = ({ calls }: DecodedMessage): readonly string[] | undefined =>
  calls?.map(({ facts, riskFlags }) => {
    const object = facts.amount === undefined ? facts.contract : `${facts.amount} ${facts.asset}`;
    return `${facts.account ?? 'key'} ${facts.function ?? '-'} ${object} [${riskFlags}]`;
  });
