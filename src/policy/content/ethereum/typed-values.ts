/**
 * Hashes the values of typed data (EIP-712, "Definition of encodeData"). Each value is hashed and recorded
 * for display in the same step. This ensures that every signed value is shown, and that every shown value is
 * signed.
 */
import { bigintToBytes, concatBytes, fromHex, toHex } from '../../../core/bytes.js';
import { isObject, type Json } from '../json.js';
import { excerpt, refusal } from '../message-type.js';
import {
  DOMAIN_TYPE,
  encodeType,
  MAX_NAME,
  type StructTypes,
  type TypedData,
  tooLarge,
  tooLong,
} from './typed-json.js';

/**
 * A value that has been validated against its type. Integers are `bigint`, addresses are checksummed, and
 * bytes are `Uint8Array`.
 */
export type TypedValue = ElementaryValue | readonly TypedValue[] | Struct;
type ElementaryValue = bigint | boolean | string | Uint8Array;
export interface Struct {
  readonly [member: string]: TypedValue;
}

export interface TypedLeaf {
  /** The path of the value, such as `message.orders[0].price`. */
  readonly name: string;
  readonly type: string;
  /**
   * The value as a string. Integers are decimal, addresses are checksummed, and bytes are hex with `0x`.
   * Undefined for an empty list or structure.
   */
  readonly text: string | undefined;
}

export interface HashedTypedData {
  readonly digest: Uint8Array;
  /** The signed values of the domain and the message. JSON members that no type declares are left out. */
  readonly domain: Struct;
  readonly message: Struct;
  readonly leaves: readonly TypedLeaf[];
  /**
   * The names of the JSON members that are not signed. They are untrusted text, and must be escaped for
   * display.
   */
  readonly unsigned: readonly string[];
}

export interface HashingFunctions {
  readonly keccak: (message: Uint8Array) => Uint8Array;
  readonly withChecksum: (address: string) => string;
}

const MAX_VALUES = 1000;

export function hashTypedData(data: TypedData, tools: HashingFunctions): HashedTypedData {
  const hasher = new Hasher(data.types, tools);
  const domain = hasher.struct(DOMAIN_TYPE, data.domain, 'domain');
  const message = hasher.struct(data.primaryType, data.message, 'message');
  return {
    digest: tools.keccak(concatBytes(Uint8Array.of(0x19, 1), domain.word, message.word)),
    domain: domain.value,
    message: message.value,
    leaves: hasher.leaves,
    unsigned: [...hasher.unsigned, ...data.others],
  };
}

/** A value, and its 32-byte EIP-712 encoding. */
interface EncodedValue<T extends TypedValue = TypedValue> {
  readonly value: T;
  readonly word: Uint8Array;
}

class Hasher {
  readonly leaves: TypedLeaf[] = [];
  readonly unsigned: string[] = [];
  readonly #typeHashes = new Map<string, Uint8Array>();

  constructor(
    private readonly types: StructTypes,
    private readonly tools: HashingFunctions,
  ) {}

  struct(type: string, json: Json, name: string): EncodedValue<Struct> {
    const members = this.types.get(type)!;
    if (!isObject(json))
      throw refusal(
        `${name} is not an object of the type ${type}`,
        'give an object with the members of that type',
      );
    const given = new Map(Object.entries(json));
    const encoded = members.map(
      (member) =>
        [member.name, this.#encode(member.type, given.get(member.name), `${name}.${member.name}`)] as const,
    );
    if (members.length === 0) this.#note({ name, type, text: undefined });
    for (const member of members) given.delete(member.name);
    for (const [key, value] of given) if (value !== null) this.unsigned.push(`${name}.${key}`);
    return {
      value: Object.fromEntries(encoded.map(([key, { value }]) => [key, value])),
      word: this.tools.keccak(concatBytes(this.#typeHash(type), ...encoded.map(([, { word }]) => word))),
    };
  }

  #typeHash(type: string): Uint8Array {
    const hash =
      this.#typeHashes.get(type) ?? this.tools.keccak(new TextEncoder().encode(encodeType(this.types, type)));
    this.#typeHashes.set(type, hash);
    return hash;
  }

  #encode(type: string, json: Json | undefined, name: string): EncodedValue {
    if (name.length > MAX_NAME) throw tooLong(name);
    if (json === undefined || json === null)
      throw refusal(
        `${name} has no value: some wallets sign zero in its place, and others refuse it`,
        `give a value of the type ${type}`,
      );
    const [, item, length] = /^(.+)\[(\d*)\]$/.exec(type) ?? [];
    if (item === undefined)
      return this.types.has(type) ? this.struct(type, json, name) : this.#elementary(type, json, name);
    if (!Array.isArray(json) || (length !== '' && json.length !== Number(length)))
      throw refusal(`${name} is not a list of the type ${type}`, 'correct the value or its type');
    if (json.length === 0) this.#note({ name, type, text: undefined });
    const entries = json.map((entry: Json, index) => this.#encode(item, entry, `${name}[${index}]`));
    return {
      value: entries.map(({ value }) => value),
      word: this.tools.keccak(concatBytes(...entries.map(({ word }) => word))),
    };
  }

  #elementary(type: string, json: Json, name: string): EncodedValue {
    const { read, hint } = ELEMENTARY[type.replace(/\d+$/, '') as keyof typeof ELEMENTARY];
    const encoded = read(json, Number(/\d*$/.exec(type)![0]), this.tools);
    if (encoded === undefined)
      throw refusal(`${name} is not a value of the type ${type}: it is ${described(json)}`, hint);
    const { value } = encoded;
    if (type === 'address' && json !== value && hasChecksum(json as string))
      throw refusal(
        `${name} has the address ${json}, whose checksum (EIP-55) is wrong`,
        'look for a typing error; an address in lower case has no checksum',
      );
    this.#note({ name, type, text: value instanceof Uint8Array ? `0x${toHex(value)}` : String(value) });
    return encoded;
  }

  #note(leaf: TypedLeaf): void {
    if (this.leaves.push(leaf) > MAX_VALUES) throw tooLarge(`${MAX_VALUES} values`);
  }
}

const hasChecksum = (address: string): boolean => /[a-f]/.test(address) && /[A-F]/.test(address);

function described(json: Json): string {
  if (typeof json === 'string') return `the text ${excerpt(json)}`;
  if (typeof json === 'object') return Array.isArray(json) ? 'a list' : 'an object';
  return typeof json === 'number' ? `the number ${json}` : String(json);
}

interface ElementaryType {
  /**
   * Validates and encodes a value. `size` is the number in the type's name, or 0 if there is none. Returns
   * undefined if `json` is not a valid value of the type.
   */
  readonly read: (
    json: Json,
    size: number,
    tools: HashingFunctions,
  ) => EncodedValue<ElementaryValue> | undefined;
  readonly hint: string;
}

const INTEGER_HINT = 'give a whole number that fits the type, in decimal, or as 0x and hex digits';

const ELEMENTARY = {
  string: {
    read: (json, _size, { keccak }) =>
      typeof json === 'string' ? { value: json, word: keccak(new TextEncoder().encode(json)) } : undefined,
    hint: 'put the text in quotes: wallets differ in what they make of other values',
  },
  bool: {
    read: (json) =>
      typeof json === 'boolean' || json === 0 || json === 1
        ? { value: Boolean(json), word: bigintToBytes(BigInt(json), 32) }
        : undefined,
    hint: 'give true or false without quotes: some libraries take the text "false" for true',
  },
  address: {
    read: (json, _size, { withChecksum }) => {
      if (typeof json !== 'string' || !/^0x[0-9a-fA-F]{40}$/.test(json)) return undefined;
      const value = withChecksum(json);
      return { value, word: bigintToBytes(BigInt(json), 32) };
    },
    hint: 'give 0x and 40 hex digits',
  },
  uint: { read: (json, bits) => integerOf(json, (value) => BigInt.asUintN(bits, value)), hint: INTEGER_HINT },
  int: { read: (json, bits) => integerOf(json, (value) => BigInt.asIntN(bits, value)), hint: INTEGER_HINT },
  bytes: {
    read: (json, size, { keccak }) => {
      const value = typeof json === 'string' && /^(?:0x|$)/.test(json) ? fromHex(json.slice(2)) : undefined;
      if (value === undefined) return undefined;
      if (size === 0) return { value, word: keccak(value) };
      return value.length === size
        ? { value, word: concatBytes(value, new Uint8Array(32 - size)) }
        : undefined;
    },
    hint: 'give 0x and two hex digits for each byte: wallets differ in how they fill up missing digits',
  },
} as const satisfies Record<string, ElementaryType>;

/**
 * Parses and encodes an integer. Returns undefined if `json` is not an integer, or is out of range for its
 * type. `fit` truncates a number to the bits of that type, so a number is in range if `fit` leaves it
 * unchanged.
 *
 * `typed-json.ts` has already checked that no JSON number lost digits through rounding.
 */
function integerOf(json: Json, fit: (value: bigint) => bigint): EncodedValue<bigint> | undefined {
  const isInteger =
    typeof json === 'string' ? /^(?:-?\d{1,100}|0x[\da-f]{1,100})$/i.test(json) : Number.isInteger(json);
  if (!isInteger) return undefined;
  const value = BigInt(json as string | number);
  return fit(value) === value ? { value, word: bigintToBytes(BigInt.asUintN(256, value), 32) } : undefined;
}
