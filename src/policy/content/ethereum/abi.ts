/**
 * Decodes the arguments of a contract call according to the Solidity ABI. Only the canonical encoding is
 * accepted, because contracts differ in how they interpret other encodings. To enforce this, the decoder
 * encodes the decoded values again, and checks that it gets the same bytes.
 */
import { bytesToBigint, equalBytes, toHex } from '../../../core/bytes.js';
import type { MpcError } from '../../../core/errors.js';
import { printable } from '../../../core/untrusted.js';
import { refusal } from '../message-type.js';
import type { EthereumLibrary } from './library.js';
import type { AbiParameter, AbiType, FunctionSignature } from './signature.js';

/**
 * A decoded argument. An address is a checksummed string. A Solidity `string` is kept as bytes, because it
 * need not be valid UTF-8. Tuples and lists are arrays.
 */
export type AbiValue = string | bigint | boolean | Uint8Array | readonly AbiValue[];

/** A leaf of the tree of arguments. It is either an elementary value, such as a number, or an empty list. */
export interface ArgumentLeaf {
  /** The full path with list indexes, such as `orders[2].receiver`. */
  readonly path: string;
  /** The path without list indexes, such as `orders.receiver`. */
  readonly name: string;
  /** The Solidity type. Undefined for an empty list. */
  readonly type: string | undefined;
  readonly value: AbiValue;
}

/** Leaves, nested in the same way as the tuples and lists that contain them. */
export type ArgumentTree = ArgumentLeaf | readonly ArgumentTree[];

export interface DecodedArguments {
  /** The argument values, in the order of the parameters. */
  readonly values: readonly AbiValue[];
  readonly leaves: readonly ArgumentLeaf[];
  readonly tree: readonly ArgumentTree[];
  /** The bytes after the arguments. */
  readonly rest: Uint8Array;
}

/**
 * The maximum size of the encoded arguments. Nodes do not accept larger transactions. Each value takes at
 * least 32 bytes, so this also limits the number of values.
 */
export const MAX_CALL_BYTES = 128 * 1024;
const WORD = 32;

/**
 * Returns the function selector, which is the first four bytes of the call data, as `0x` and lower-case hex.
 * {@link FunctionSignature} uses the same format.
 */
export const selectorOf = (data: Uint8Array): string => `0x${toHex(data.subarray(0, 4))}`;

/**
 * Decodes the arguments of a call. `data` must begin with the selector of the given function. Throws a
 * `CONTENT` error unless the arguments are encoded canonically.
 */
export const decodeCall = (
  { parameters, text }: FunctionSignature,
  data: Uint8Array,
  library: EthereumLibrary,
): DecodedArguments =>
  decodeArguments(parameters, data.subarray(4), library, `the call of ${printable(text, 120)}`);

/** Like {@link decodeCall}, for bytes without a selector. Error messages begin with `subject`. */
function decodeArguments(
  parameters: readonly AbiParameter[],
  bytes: Uint8Array,
  library: EthereumLibrary,
  subject = 'the encoding of the arguments',
): DecodedArguments {
  if (bytes.length > MAX_CALL_BYTES)
    throw refusal(`${subject} has more than ${MAX_CALL_BYTES} bytes`, 'make several shorter calls');
  const refuse = (why: string, cause?: unknown): MpcError =>
    refusal(
      `${subject} ${why}`,
      'encode the call with an Ethereum library, for exactly this function',
      cause,
    );
  const end = endOfAll(parameters.length, (index) => parameters[index]!.type, 0, { bytes, refuse });
  const encoded = bytes.subarray(0, end);
  const coder = coderOf(parameters, library);
  let decoded: readonly AbiValue[];
  try {
    decoded = coder.decode(encoded);
    if (!equalBytes(coder.encode(decoded), encoded)) throw new Error('another encoding');
  } catch (error) {
    throw refuse('has a value that does not fit its type, or padding that is not zero', error);
  }
  const leaves: ArgumentLeaf[] = [];
  const visit = (type: AbiType, value: AbiValue, path: string, name: string): ArgumentTree => {
    const items = value as readonly AbiValue[];
    if (type.kind === 'tuple')
      return type.members.map((member, index) =>
        visit(member.type, items[index]!, `${path}.${member.name}`, `${name}.${member.name}`),
      );
    if (type.kind === 'list') {
      if (items.length === 0) leaves.push({ path, name, type: undefined, value });
      return items.map((item, index) => visit(type.item, item, `${path}[${index}]`, name));
    }
    const plain = typeof value === 'string' ? library.addr.addChecksum(value) : value;
    const leaf = { path, name, type: type.name, value: plain };
    leaves.push(leaf);
    return leaf;
  };
  const tree = parameters.map(({ name, type }, index) => visit(type, decoded[index]!, name, name));
  return { values: tree.map(valueIn), leaves, tree, rest: bytes.subarray(end) };
}

const valueIn = (tree: ArgumentTree): AbiValue => ('path' in tree ? tree.value : tree.map(valueIn));

/**
 * An ABI type in the format of the Ethereum library (micro-eth-signer). The members of a tuple get no names,
 * so that the library returns the tuple as an array.
 */
interface AbiComponent {
  readonly type: string;
  readonly components?: readonly AbiComponent[];
  readonly name?: string;
  readonly inputs?: readonly AbiComponent[];
  readonly outputs?: readonly AbiComponent[];
}

function componentOf(type: AbiType): AbiComponent {
  if (type.kind === 'plain') return { type: type.name === 'string' ? 'bytes' : type.name };
  if (type.kind === 'tuple')
    return { type: 'tuple', components: type.members.map((member) => componentOf(member.type)) };
  const item = componentOf(type.item);
  return { ...item, type: `${item.type}[${type.length ?? ''}]` };
}

function coderOf(parameters: readonly AbiParameter[], { createContract }: EthereumLibrary) {
  const inputs = parameters.map(({ type }) => componentOf(type));
  const abi: readonly AbiComponent[] = [{ type: 'function', name: 'call', inputs, outputs: inputs }];
  const { decodeOutput, encodeInput } = createContract(abi as ParsedAbi).call!;
  // If there is only one parameter, the library takes and returns the value itself, not an array.
  const isSingle = inputs.length === 1;
  return {
    decode: (bytes: Uint8Array) => (isSingle ? [decodeOutput(bytes)] : decodeOutput(bytes)) as AbiValue[],
    encode: (values: readonly AbiValue[]) => encodeInput(isSingle ? values[0] : values).subarray(4),
  };
}

type ParsedAbi = ReturnType<typeof import('micro-eth-signer/abi.js').parseAbi>;

interface EncodedArguments {
  readonly bytes: Uint8Array;
  readonly refuse: (why: string) => MpcError;
}

const SHORT = 'ends before its arguments do';

/**
 * Returns the encoded size of a static type in bytes. Returns undefined for a dynamic type, whose value is
 * reached through an offset.
 */
function sizeOf(type: AbiType): number | undefined {
  if (type.kind === 'plain') return type.name === 'bytes' || type.name === 'string' ? undefined : WORD;
  if (!SIZES.has(type)) {
    const parts = type.kind === 'list' ? [type.item] : type.members.map((member) => member.type);
    const count = type.kind === 'list' ? (type.length ?? Number.NaN) : 1;
    const size = count * parts.reduce((sum, part) => sum + (sizeOf(part) ?? Number.NaN), 0);
    SIZES.set(type, Number.isNaN(size) ? undefined : size);
  }
  return SIZES.get(type);
}

const SIZES = new WeakMap<AbiType, number | undefined>();

/**
 * Reads the offset or length at position `at`. Throws if the number is larger than the size of the input,
 * because it cannot be valid then.
 */
function numberAt(at: number, { bytes, refuse }: EncodedArguments): number {
  const number = bytesToBigint(bytes.subarray(at, at + WORD));
  if (at + WORD > bytes.length || number > bytes.length) throw refuse(SHORT);
  return Number(number);
}

/**
 * Returns the position at which the encoding of `count` consecutive values ends. The encoding begins at
 * `start`.
 *
 * The ABI stores a dynamic value, such as `bytes`, after the static values, and refers to it by an offset.
 * This function throws unless each offset points exactly to the end of the preceding data. Otherwise values
 * could overlap, and the same bytes would be decoded several times. It also throws if a list claims more
 * items than the input holds.
 */
function endOfAll(
  count: number,
  typeAt: (index: number) => AbiType,
  start: number,
  input: EncodedArguments,
): number {
  const pointers: (readonly [at: number, type: AbiType])[] = [];
  let end = start;
  for (let index = 0; index < count; index += 1) {
    const size = sizeOf(typeAt(index));
    if (size === undefined) pointers.push([end, typeAt(index)]);
    end += size ?? WORD;
    if (end > input.bytes.length) throw input.refuse(SHORT);
  }
  for (const [at, type] of pointers) {
    if (start + numberAt(at, input) !== end)
      throw input.refuse(
        'is not in the canonical encoding: its arguments overlap, or have gaps or another order',
      );
    end = endOf(type, end, input);
  }
  return end;
}

/** Returns the end position of a dynamic value that begins at `start`. */
function endOf(type: AbiType, start: number, input: EncodedArguments): number {
  if (type.kind === 'tuple')
    return endOfAll(type.members.length, (index) => type.members[index]!.type, start, input);
  if (type.kind === 'list')
    return type.length === undefined
      ? endOfAll(numberAt(start, input), () => type.item, start + WORD, input)
      : endOfAll(type.length, () => type.item, start, input);
  const end = start + WORD + WORD * Math.ceil(numberAt(start, input) / WORD);
  if (end > input.bytes.length) throw input.refuse(SHORT);
  return end;
}
