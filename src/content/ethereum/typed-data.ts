/**
 * `ethereum-typed-data`: the JSON that wallets get for `eth_signTypedData_v4` (EIP-712). Each value is hashed and shown in
 * the same step, so that nothing is signed that is not shown, nor shown that is not signed.
 */
import { bigintToBytes, concatBytes, fromHex, toHex } from '../../core/bytes.js';
import type { MpcError } from '../../core/errors.js';
import { visible } from '../../core/untrusted.js';
import { decimal } from '../amount.js';
import { matches, TEXT } from '../forms.js';
import { isObject, type Json, type JsonObject, readObject } from '../json.js';
import { type Context, excerpt, type Field, type Kind, one, refusal, utf8 } from '../kind.js';
import { chainName, tokenAt, tokens } from './assets.js';
import { walletSignature } from './message.js';

export const ethereumTypedData: Kind = {
  about: 'typed data (EIP-712), as the JSON that wallets are given',
  hash: 'Keccak-256',
  curves: ['secp256k1'],
  forms: { fits: looksTyped, texts: [TEXT] },
  signed: walletSignature,
  read: async (message, context) => {
    const [{ addr }, { keccak_256 }] = await Promise.all([
      import('micro-eth-signer'),
      import('@noble/hashes/sha3.js'),
    ]);
    const data = partsOf(message);
    const reader = new Reader(data.types, keccak_256, addr.addChecksum);
    const hashes = [
      reader.encode('EIP712Domain', data.domain, 'domain'),
      reader.encode(data.primaryType, data.content, 'message'),
    ];
    const { summary, fields, facts } = meaningOf(data, reader, context);
    return {
      summary,
      fields: [{ name: 'type', value: data.primaryType }, ...fields, ...reader.fields],
      facts,
      digests: one(keccak_256(concatBytes(Uint8Array.of(0x19, 1), ...hashes)), context),
    };
  },
};

/** Whether `message` is a JSON object in UTF-8 that names a part of typed data. */
function looksTyped(message: Uint8Array): boolean {
  return matches(message, /^[ \t\r\n]*\{.*?"(?:types|primaryType|domain)"/s);
}

interface Member {
  readonly name: string;
  readonly type: string;
}
type Types = ReadonlyMap<string, readonly Member[]>;

interface TypedData {
  readonly types: Types;
  readonly primaryType: string;
  readonly domain: JsonObject;
  readonly content: JsonObject;
}

/** The members that a domain can have, in their order. */
const DOMAIN: readonly Member[] = [
  { name: 'name', type: 'string' },
  { name: 'version', type: 'string' },
  { name: 'chainId', type: 'uint256' },
  { name: 'verifyingContract', type: 'address' },
  { name: 'salt', type: 'bytes32' },
];

/** Nobody reads more, and types that hold one another take long to hash. */
const MAX_BYTES = 128 * 1024;
const MAX_TYPES = 100;
const MAX_VALUES = 1000;
/** Most characters in a type, or in a name such as `message.orders[0].price`. A list repeats both for each entry. */
const MAX_NAME = 256;

const tooLarge = (most: string): MpcError =>
  refusal(`the typed data has more than ${most}`, 'sign less at a time');

function partsOf(bytes: Uint8Array): TypedData {
  if (bytes.length > MAX_BYTES) throw tooLarge(`${MAX_BYTES} bytes`);
  const text = utf8(bytes);
  if (text === undefined)
    throw refusal('the typed data is not valid UTF-8', 'convert the typed data to UTF-8');
  const { types, primaryType, domain, message, ...others } = readObject(text, 'the typed data');
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw refusal(
      `the typed data has the field ${excerpt(unknown)}`,
      'remove the field: it would not be signed',
    );
  if (!isObject(types) || !isObject(domain) || !isObject(message) || typeof primaryType !== 'string')
    throw refusal('the typed data lacks types, primaryType, domain or message', 'see EIP-712');
  if (Object.keys(types).length > MAX_TYPES) throw tooLarge(`${MAX_TYPES} types`);
  const all = typesOf(types, domain);
  if (primaryType === 'EIP712Domain' || !all.has(primaryType))
    throw refusal(
      `the primaryType ${excerpt(primaryType)} is none of the types`,
      'name the type of the message',
    );
  const used = typesIn(all, primaryType);
  const unused = [...all.keys()].find((type) => type !== 'EIP712Domain' && !used.includes(type));
  if (unused !== undefined)
    throw refusal(`nothing in the message is of the type ${unused}`, 'remove the type');
  return { types: all, primaryType, domain, content: message };
}

/** All types, with that of the domain, which many leave out. */
function typesOf(types: JsonObject, domain: JsonObject): Types {
  const domainType = DOMAIN.filter(({ name }) => Object.hasOwn(domain, name));
  const all = new Map(Object.entries(types).map(([name, members]) => [name, membersOf(name, members)]));
  const given = all.get('EIP712Domain') ?? domainType;
  if (domainType.length === 0 || JSON.stringify(given) !== JSON.stringify(domainType))
    throw refusal(
      'the type EIP712Domain does not fit the domain',
      `give one or more of ${DOMAIN.map(({ name }) => name).join(', ')} in this order`,
    );
  return all.set('EIP712Domain', domainType);
}

/** A type and the lengths of lists of it: `uint256[2][]`. */
const TYPE = /^(\w+)(?:\[(?:[1-9]\d*)?\])*$/;

/** Whether values of `type` are no structures. Not so `uint` and `int`: some hash them under these names, some do not. */
function isElementary(type: string): boolean {
  const [, bytes] = /^bytes([1-9]\d?)$/.exec(type) ?? [];
  const [, bits] = /^u?int([1-9]\d{0,2})$/.exec(type) ?? [];
  if (bytes !== undefined) return Number(bytes) <= 32;
  if (bits !== undefined) return Number(bits) <= 256 && Number(bits) % 8 === 0;
  return ['address', 'bool', 'string', 'bytes'].includes(type);
}

function membersOf(type: string, members: Json | undefined): readonly Member[] {
  // A capital, so that no structure is taken for an elementary type.
  if (!/^[A-Z]\w*$/.test(type))
    throw refusal(`the type ${excerpt(type)} has no usual name`, 'begin the name with a capital letter');
  if (!Array.isArray(members) || members.length === 0)
    throw refusal(`the type ${type} has no members`, 'list at least one member, or remove the type');
  const read = members.map((member: Json): Member => {
    if (!isObject(member) || Object.keys(member).length !== 2)
      throw refusal(`a member of the type ${type} is not a name and a type`, 'see EIP-712');
    const { name, type: ofMember } = member;
    if (typeof name !== 'string' || typeof ofMember !== 'string' || !/^[A-Za-z_]\w*$/.test(name))
      throw refusal(`a member of the type ${type} has no usual name`, 'use letters, digits and _');
    return { name, type: ofMember };
  });
  if (new Set(read.map(({ name }) => name.toLowerCase())).size !== read.length)
    throw refusal(`the type ${type} has two members of one name`, 'name each member differently');
  return read;
}

/** `type` and the types of all that it holds, each once. */
function typesIn(types: Types, type: string): readonly string[] {
  const found = new Set([type]);
  for (const name of found)
    for (const member of types.get(name) ?? []) {
      const [, item = ''] = TYPE.exec(member.type) ?? [];
      if (types.has(item)) found.add(item);
      else if (!isElementary(item))
        throw refusal(
          `${excerpt(member.type)}, the type of ${name}.${member.name}, is not known`,
          'define the type, or write an elementary type in full, such as uint256',
        );
    }
  return [...found];
}

type Keccak = (message: Uint8Array) => Uint8Array;

/** Hashes values (EIP-712, "Definition of encodeData"), and collects them as fields. */
class Reader {
  readonly fields: Field[] = [];
  readonly #typeHashes: ReadonlyMap<string, Uint8Array>;

  constructor(
    private readonly types: Types,
    private readonly keccak: Keccak,
    readonly withChecksum: (address: string) => string,
  ) {
    const hashOf = (type: string) => keccak(new TextEncoder().encode(this.encodeType(type)));
    this.#typeHashes = new Map([...types.keys()].map((type) => [type, hashOf(type)]));
  }

  /** The type, and those of all that it holds, these sorted by name. */
  encodeType(type: string): string {
    const [first, ...others] = typesIn(this.types, type);
    const members = (name: string) => this.types.get(name)?.map((member) => `${member.type} ${member.name}`);
    return [first, ...others.sort()].map((name) => `${name}(${members(name!)})`).join('');
  }

  /** The hash of a value of any type, in 32 bytes. `name` is how an approver finds it. */
  encode(type: string, value: Json | undefined, name: string): Uint8Array {
    if (name.length > MAX_NAME || type.length > MAX_NAME)
      throw refusal(
        `the name or type of ${excerpt(name)} has more than ${MAX_NAME} characters`,
        'use shorter names',
      );
    const [, item, length] = /^(.+)\[(\d*)\]$/.exec(type) ?? [];
    if (item !== undefined) {
      if (!Array.isArray(value) || (length !== '' && value.length !== Number(length)))
        throw refusal(`${name} is not a list of the type ${type}`, 'correct the value or its type');
      if (value.length === 0) this.#show(name, 'an empty list');
      return this.keccak(concatBytes(...value.map((entry, i) => this.encode(item, entry, `${name}[${i}]`))));
    }
    return this.types.has(type)
      ? this.#hashStruct(type, value, name)
      : this.#encodeElementary(type, value, name);
  }

  #hashStruct(type: string, value: Json | undefined, name: string): Uint8Array {
    const members = this.types.get(type)!;
    if (!isObject(value))
      throw refusal(
        `${name} is not an object of the type ${type}`,
        'give an object with the members of that type',
      );
    const stranger = Object.keys(value).find((key) => !members.some((member) => member.name === key));
    if (stranger !== undefined)
      throw refusal(
        `${name} has ${excerpt(stranger)}, which is not in its type ${type}`,
        'remove the field: it would not be signed',
      );
    const hashes = members.map((member) =>
      this.encode(member.type, value[member.name], `${name}.${member.name}`),
    );
    return this.keccak(concatBytes(this.#typeHashes.get(type)!, ...hashes));
  }

  #encodeElementary(type: string, value: Json | undefined, name: string): Uint8Array {
    if (type === 'string' && typeof value === 'string') {
      this.#show(name, visible(value));
      return this.keccak(new TextEncoder().encode(value));
    }
    if (type === 'bool' && typeof value === 'boolean') {
      this.#show(name, String(value));
      return bigintToBytes(value ? 1n : 0n, 32);
    }
    if (type === 'address' && typeof value === 'string' && /^0x[0-9a-fA-F]{40}$/.test(value)) {
      const address = this.withChecksum(value);
      if (value === address || value === value.toLowerCase()) {
        this.#show(name, address);
        return concatBytes(new Uint8Array(12), fromHex(value.slice(2))!);
      }
    }
    const integer = type.includes('int') ? integerOf(type, value) : undefined;
    if (integer !== undefined) {
      this.#show(name, String(integer));
      return bigintToBytes(BigInt.asUintN(256, integer), 32);
    }
    const bytes = type.startsWith('bytes') ? bytesOf(type, value) : undefined;
    if (bytes !== undefined) {
      this.#show(name, `0x${toHex(bytes)}`);
      return type === 'bytes' ? this.keccak(bytes) : concatBytes(bytes, new Uint8Array(32 - bytes.length));
    }
    throw refusal(
      `${name} is not a value of the type ${type}`,
      'give integers in decimal, bytes as 0x and hex digits, addresses with a right checksum or in lower case',
    );
  }

  #show(name: string, value: string): void {
    this.fields.push({ name, value });
    if (this.fields.length > MAX_VALUES) throw tooLarge(`${MAX_VALUES} values`);
  }
}

/** An integer that fits the type, given as a number, in decimal, or as a quantity such as `0x1`, which ethers gives wallets. */
function integerOf(type: string, value: Json | undefined): bigint | undefined {
  const text = typeof value === 'number' ? String(value) : value;
  if (typeof text !== 'string' || !/^(?:0|-?[1-9]\d{0,77}|0x[1-9a-f][0-9a-f]{0,63})$/.test(text))
    return undefined;
  const integer = BigInt(text);
  const bits = Number(/\d+$/.exec(type)?.[0]);
  const fitting = type.startsWith('u') ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer);
  return fitting === integer ? integer : undefined;
}

function bytesOf(type: string, value: Json | undefined): Uint8Array | undefined {
  const bytes = typeof value === 'string' && value.startsWith('0x') ? fromHex(value.slice(2)) : undefined;
  return type === 'bytes' || bytes?.length === Number(type.slice('bytes'.length)) ? bytes : undefined;
}

/** The permission to take tokens that many contracts accept (EIP-2612). */
const PERMIT = 'Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)';

/** What can be said of the whole: the summary, and what rules learn. All values have been checked. */
function meaningOf({ domain, primaryType, content }: TypedData, reader: Reader, context: Context) {
  const contract =
    domain.verifyingContract === undefined
      ? undefined
      : reader.withChecksum(domain.verifyingContract as string);
  const id = domain.chainId as string | number | undefined;
  const chain = Number.isSafeInteger(Number(id)) ? Number(id) : undefined;
  const where = id === undefined ? 'any chain' : chain === undefined ? `chain ${id}` : chainName(chain);
  const known = { chain, contract, type: primaryType };
  const token = contract === undefined ? undefined : tokenAt(context.tokens, chain ?? 0, contract);
  if (token === undefined || reader.encodeType(primaryType) !== PERMIT) {
    const name = domain.name === undefined ? '' : ` ${excerpt(domain.name as string)}`;
    const at = contract === undefined ? '' : ` at ${contract}`;
    return { summary: `typed data (${primaryType}) for${name}${at} on ${where}`, fields: [], facts: known };
  }
  const value = BigInt(content.value as string | number);
  const spender = reader.withChecksum(content.spender as string);
  return {
    summary: `a permission for ${spender} to take ${tokens(token, value)} on ${where}`,
    fields: [{ name: 'amount', value: tokens(token, value) }],
    facts: {
      ...known,
      asset: token.symbol,
      function: 'permit',
      to: [spender],
      amount: decimal(value, token.decimals),
    },
  };
}
