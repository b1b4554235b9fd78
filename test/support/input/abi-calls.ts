/**
 * Contract calls for tests of the decoder: a catalog, transactions that viem encodes, and random functions
 * with arguments.
 */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import {
  type AbiParameter,
  type Address,
  bytesToHex,
  encodeFunctionData,
  getAddress,
  type Hex,
  hexToBytes,
  parseAbiItem,
  serializeTransaction,
} from 'viem';
import { z } from 'zod';
import { catalogProblems, catalogShape } from '#src/policy/catalog/catalog.js';
import { decodeMessage } from '#src/policy/content/content.js';
import type { DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import { keyOn } from './content.js';

/** The address of `keyOn('secp256k1')`. */
export const OWN = '0xd41c057fd1c78805AAC12B0A94a405c0461A6FBb';
export const USDC = '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48';
export const WETH = '0xC02aaA39b223FE8D0A0e5C4F27eAD9083C756Cc2';
export const VAULT = '0x83F20F44975D03b1b09e64809B757c47f942BEeA';
export const BOB = '0x3535353535353535353535353535353535353535';
export const CAROL = '0xdAC17F958D2ee523a2206206994597C13D831ec7';

export const TOKENS = [
  { chain: 1, address: USDC, symbol: 'USDC', decimals: 6 },
  { chain: 1, address: WETH, symbol: 'WETH', decimals: 18 },
];

/** Returns a decoder context with the catalog from `file`. Asserts that the catalog is valid. */
export function contextWith(file: object): DecoderContext {
  const catalog = z.strictObject(catalogShape()).parse(file);
  assert.deepEqual([...catalogProblems(catalog)], []);
  return { key: keyOn('secp256k1'), ...catalog };
}

/** Returns a decoder context that lists {@link TOKENS}, and a contract named Vault with these functions. */
export const vaultWith = (...functions: readonly unknown[]): DecoderContext =>
  contextWith({ tokens: TOKENS, contracts: [{ chain: 1, address: VAULT, name: 'Vault', functions }] });

export const calldata = (abi: string, ...args: readonly unknown[]): Hex =>
  encodeFunctionData({ abi: [parseAbiItem(`function ${abi}` as string)], args });

export interface Sent {
  readonly to?: Address | null;
  readonly data?: Hex;
  readonly value?: bigint;
  readonly chainId?: number;
  readonly nonce?: number;
}

/** A transaction without a fee, by default to {@link VAULT} on Ethereum. */
export const transactionOf = ({
  to = VAULT,
  data = '0x',
  value = 0n,
  chainId = 1,
  nonce = 0,
}: Sent): Uint8Array =>
  hexToBytes(serializeTransaction({ type: 'eip1559', chainId, nonce, to, data, value, gas: 90_000n }));

export const readSent = (sent: Sent, context: DecoderContext): Promise<DecodedMessage> =>
  decodeMessage('ethereum', transactionOf(sent), context);

/** Returns the decoded fields of the call as lines, without the fields of the enclosing transaction. */
export const callLines = ({ fields }: DecodedMessage): readonly string[] =>
  fields
    .slice(
      1,
      fields.findIndex(({ name }) => name === 'chain'),
    )
    .map(({ name, value }) => `${name}: ${value}`);

/** An ABI type: its declaration, its description for viem, and a generator of its values. */
interface RandomType {
  readonly text: string;
  readonly parameter: AbiParameter;
  readonly values: fc.Arbitrary<unknown>;
}

const plain = (type: string, values: fc.Arbitrary<unknown>): RandomType => ({
  text: type,
  parameter: { type },
  values,
});
const hex = (minLength: number, maxLength: number): fc.Arbitrary<Hex> =>
  fc.uint8Array({ minLength, maxLength }).map((bytes) => bytesToHex(bytes));

const plainType: fc.Arbitrary<RandomType> = fc.integer({ min: 1, max: 32 }).chain((size) => {
  const half = 2n ** BigInt(8 * size - 1);
  return fc.constantFrom(
    plain(
      'address',
      fc.oneof(
        fc.constantFrom(OWN, USDC),
        hex(20, 20).map((address) => getAddress(address)),
      ),
    ),
    plain('bool', fc.boolean()),
    plain('bytes', hex(0, 70)),
    plain(
      'string',
      fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('\ufeffa', '0x', 'a\n"', 'an empty list')),
    ),
    plain(`bytes${size}`, hex(size, size)),
    plain(`uint${8 * size}`, fc.bigInt({ min: 0n, max: 2n * half - 1n })),
    plain(`int${8 * size}`, fc.bigInt({ min: -half, max: half - 1n })),
  );
});

const tupleOf = (members: readonly RandomType[]): RandomType => ({
  text: `(${members.map(({ text }, index) => `${text} m${index}`).join(', ')})`,
  parameter: { type: 'tuple', components: members.map(({ parameter }) => parameter) },
  values: fc.tuple(...members.map(({ values }) => values)),
});

const listOf = ({ text, parameter, values }: RandomType, length: number | undefined): RandomType => ({
  text: `${text}[${length ?? ''}]`,
  parameter: { ...parameter, type: `${parameter.type}[${length ?? ''}]` },
  values: fc.array(values, { minLength: length ?? 0, maxLength: length ?? 3 }),
});

function randomType(depth: number): fc.Arbitrary<RandomType> {
  if (depth === 0) return plainType;
  const inner = randomType(depth - 1);
  return fc.oneof(
    plainType,
    fc.array(inner, { minLength: 1, maxLength: 3 }).map(tupleOf),
    fc
      .tuple(inner, fc.constantFrom(undefined, undefined, 1, 2))
      .map(([item, length]) => listOf(item, length)),
  );
}

export interface RandomCall {
  readonly declaration: string;
  readonly inputs: readonly AbiParameter[];
  readonly args: readonly unknown[];
  /** The call data, encoded by viem. */
  readonly data: Hex;
}

export const randomCall: fc.Arbitrary<RandomCall> = fc
  .array(randomType(3), { maxLength: 4 })
  .chain((types) => {
    const { text, values } = tupleOf(types);
    const inputs = types.map(({ parameter }) => parameter);
    const abi = [{ type: 'function', name: 'run', stateMutability: 'payable', inputs, outputs: [] }] as const;
    return (values as fc.Arbitrary<unknown[]>).map((args) => ({
      declaration: `function run${text}`,
      inputs,
      args,
      data: encodeFunctionData({ abi, args }),
    }));
  });
