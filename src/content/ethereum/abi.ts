/**
 * Decodes the arguments of a contract call according to the Solidity ABI. Only the canonical encoding is
 * accepted, because contracts differ in how they interpret other encodings. To enforce this, the decoded
 * values are encoded again, and must give the same bytes.
 */
import { bytesToBigint, equalBytes, toHex } from '../../core/bytes.js';
import type { MpcError } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import { refusal } from '../message-type.js';
import type { Library } from './library.js';
import type { AbiType, Parameter, Signature } from './signature.js';

/**
 * A decoded argument. An address is a checksummed string. A Solidity `string` is kept as bytes, because it
 * need not be valid UTF-8. Tuples and lists are arrays.
 */
export type Value = string | bigint | boolean | Uint8Array | readonly Value[];

/** A value that contains no other values: either an elementary value or an empty list. */
export interface Leaf {
  /** The full path with list indexes, such as `orders[2].receiver`. */
  readonly path: string;
  /** The path without list indexes, such as `orders.receiver`. */
  readonly name: string;
  /** The Solidity type. Undefined for an empty list. */
  readonly type: string | undefined;
  readonly value: Value;
}

/** Leaves, nested in the same way as the tuples and lists that contain them. */
export type Tree = Leaf | readonly Tree[];

export interface Decoded {
  /** The argument values, in the order of the parameters. */
  readonly values: readonly Value[];
  readonly leaves: readonly Leaf[];
  readonly tree: readonly Tree[];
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
 * Returns the function selector (the first four bytes of the call data) in the format that {@link Signature}
 * uses.
 */
export const selectorOf = (data: Uint8Array): string => `0x${toHex(data.subarray(0, 4))}`;

/**
 * Decodes the arguments of a call whose selector matches the given function signature. Throws `CONTENT`
 * unless their encoding is canonical.
 */
export const decodeCall = ({ parameters, text }: Signature, data: Uint8Array, library: Library): Decoded =>
  decodeArguments(parameters, data.subarray(4), library, `the call of ${printable(text, 120)}`);

/** Like {@link decodeCall}, for bytes without a selector. Error messages begin with `subject`. */
export function decodeArguments(
  parameters: readonly Parameter[],
  bytes: Uint8Array,
  library: Library,
  subject = 'the encoding of the arguments',
): Decoded {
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
  let decoded: readonly Value[];
  try {
    decoded = coder.decode(encoded);
    if (!equalBytes(coder.encode(decoded), encoded)) throw new Error('another encoding');
  } catch (error) {
    throw refuse('has a value that does not fit its type, or padding that is not zero', error);
  }
  const leaves: Leaf[] = [];
  const visit = (type: AbiType, value: Value, path: string, name: string): Tree => {
    const items = value as readonly Value[];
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

const valueIn = (tree: Tree): Value => ('path' in tree ? tree.value : tree.map(valueIn));

/**
 * An ABI type in the library's format. Members have no names, so that the library returns tuples as arrays.
 */
interface Component {
  readonly type: string;
  readonly components?: readonly Component[];
  readonly name?: string;
  readonly inputs?: readonly Component[];
  readonly outputs?: readonly Component[];
}

function componentOf(type: AbiType): Component {
  if (type.kind === 'plain') return { type: type.name === 'string' ? 'bytes' : type.name };
  if (type.kind === 'tuple')
    return { type: 'tuple', components: type.members.map((member) => componentOf(member.type)) };
  const item = componentOf(type.item);
  return { ...item, type: `${item.type}[${type.length ?? ''}]` };
}

function coderOf(parameters: readonly Parameter[], { createContract }: Library) {
  const inputs = parameters.map(({ type }) => componentOf(type));
  const abi: readonly Component[] = [{ type: 'function', name: 'call', inputs, outputs: inputs }];
  const { decodeOutput, encodeInput } = createContract(abi as ParsedAbi).call!;
  // If there is only one parameter, the library takes and returns the value itself, not an array.
  const isSingle = inputs.length === 1;
  return {
    decode: (bytes: Uint8Array) => (isSingle ? [decodeOutput(bytes)] : decodeOutput(bytes)) as Value[],
    encode: (values: readonly Value[]) => encodeInput(isSingle ? values[0] : values).subarray(4),
  };
}

type ParsedAbi = ReturnType<typeof import('micro-eth-signer/abi.js').parseAbi>;

interface Input {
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
 * Reads an offset or a length. Throws if it exceeds the size of the input, which no valid offset or length
 * does.
 */
function numberAt(at: number, { bytes, refuse }: Input): number {
  const number = bytesToBigint(bytes.subarray(at, at + WORD));
  if (at + WORD > bytes.length || number > bytes.length) throw refuse(SHORT);
  return Number(number);
}

/**
 * Returns the end position of `count` values whose encoding begins at `start`. Throws unless each offset
 * points exactly to the end of the preceding data. This ensures that no byte is decoded twice, and that the
 * library never sees a list length for which the data is missing.
 */
function endOfAll(count: number, typeAt: (index: number) => AbiType, start: number, input: Input): number {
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
function endOf(type: AbiType, start: number, input: Input): number {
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
