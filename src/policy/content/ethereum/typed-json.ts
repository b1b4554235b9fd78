/**
 * Parses the JSON of typed data (EIP-712) into its types, domain and message. Wallets and libraries accept
 * many inputs that deviate from the standard. This parser accepts such an input only if those wallets and
 * libraries all interpret it in the same way.
 */
import type { MpcError } from '../../../core/errors.js';
import { isObject, type Json, type JsonObject, parseStrictObject } from '../json.js';
import { excerpt, refusal, utf8 } from '../message-type.js';

export interface StructMember {
  readonly name: string;
  readonly type: string;
}
export type StructTypes = ReadonlyMap<string, readonly StructMember[]>;

export interface TypedData {
  /** The types that are hashed: the domain type, the primary type, and all types that these refer to. */
  readonly types: StructTypes;
  readonly primaryType: string;
  readonly domain: JsonObject;
  readonly message: JsonObject;
  /** The names of any other top-level JSON members. They are not signed. */
  readonly others: readonly string[];
}

export const DOMAIN_TYPE = 'EIP712Domain';

/** The members that EIP-712 defines for a domain, in their order. */
const DOMAIN: readonly StructMember[] = [
  { name: 'name', type: 'string' },
  { name: 'version', type: 'string' },
  { name: 'chainId', type: 'uint256' },
  { name: 'verifyingContract', type: 'address' },
  { name: 'salt', type: 'bytes32' },
];

/**
 * Limits on the size of the JSON and on the number of types. No approver would read more. Also, many types
 * that refer to one another are slow to hash.
 */
const MAX_BYTES = 128 * 1024;
const MAX_TYPES = 100;
/**
 * The maximum length of a type name, and of a value's path such as `message.orders[0].price`. The decoded
 * result repeats the type and the path for each item of a list. Without this limit, a short input could
 * therefore produce a huge result.
 */
export const MAX_NAME = 256;

export const tooLarge = (limit: string): MpcError =>
  refusal(`the typed data has more than ${limit}`, 'sign less at a time');

export const tooLong = (name: string): MpcError =>
  refusal(`the name or type of ${excerpt(name)} has more than ${MAX_NAME} characters`, 'use shorter names');

const PARTS_HINT = 'give an object with types, primaryType, domain and message (EIP-712)';

export function parseTypedData(bytes: Uint8Array): TypedData {
  if (bytes.length > MAX_BYTES) throw tooLarge(`${MAX_BYTES} bytes`);
  const text = utf8(bytes);
  if (text === undefined)
    throw refusal('the typed data is not valid UTF-8', 'convert the typed data to UTF-8');
  const {
    types,
    primaryType,
    domain = {},
    message,
    ...others
  } = parseStrictObject(text, 'the typed data', isExact);
  const given = { types: part('types', types), domain: part('domain', domain) };
  const content = part('message', message);
  if (Object.keys(given.types).length > MAX_TYPES) throw tooLarge(`${MAX_TYPES} types`);
  const { [DOMAIN_TYPE]: declared, ...rest } = given.types;
  const all = new Map(Object.entries(rest).map(([name, members]) => [name, membersOf(name, members)]));
  const primary = primaryOf(primaryType, all, content);
  all.set(DOMAIN_TYPE, domainTypeOf(declared, given.domain));
  const used = [...typesIn(all, DOMAIN_TYPE), ...typesIn(all, primary)];
  return {
    types: new Map(used.map((name) => [name, all.get(name)!])),
    primaryType: primary,
    domain: given.domain,
    message: content,
    others: Object.keys(others),
  };
}

function part(name: string, value: Json | undefined): JsonObject {
  if (value === undefined) throw refusal(`the typed data lacks the field ${name}`, PARTS_HINT);
  if (!isObject(value)) throw refusal(`the field ${name} of the typed data is not an object`, PARTS_HINT);
  return value;
}

/**
 * Whether all JSON parsers read the same integer from `token`, which is a number as it is written in the JSON
 * text. Some parsers keep all digits, while others round to 53 bits, as JavaScript does.
 */
function isExact(token: string): boolean {
  const rounded = Number(token);
  // A number with a fractional part is harmless. No EIP-712 type accepts one, so it can only appear in a
  // member that is not signed.
  if (!Number.isInteger(rounded)) return Number.isFinite(rounded);
  // Compare the significant digits before and after rounding. Zeros at either end and the exponent are
  // ignored.
  const digits = (text: string): string => /[1-9](?:\d*[1-9])?/.exec(text)?.[0] ?? '';
  return digits(token.replace(/[eE].*/, '').replace('.', '')) === digits(String(BigInt(rounded)));
}

/**
 * Returns the type of the message, which `primaryType` normally names. If `primaryType` is missing, this
 * function takes the only type that no other type refers to. The ethers library does the same.
 */
function primaryOf(named: Json | undefined, types: StructTypes, message: JsonObject): string {
  const held = new Set([...types.values()].flatMap((members) => members.map(({ type }) => baseTypeOf(type))));
  const roots = [...types.keys()].filter((type) => !held.has(type));
  const root = roots.length === 1 ? roots[0] : undefined;
  const primary = named ?? root;
  if (typeof primary !== 'string')
    throw refusal('the typed data does not say which type its message has', 'name that type in primaryType');
  if (primary === DOMAIN_TYPE)
    throw refusal(
      `the primaryType is ${DOMAIN_TYPE}: the typed data has a domain, but no message`,
      'name the type of the message',
    );
  if (!types.has(primary))
    throw refusal(`the primaryType ${excerpt(primary)} is none of the types`, 'name the type of the message');
  if (
    root !== undefined &&
    root !== primary &&
    types.get(root)!.every(({ name }) => Object.hasOwn(message, name))
  )
    throw refusal(
      `the message fits the primaryType ${primary} and the type ${root}: libraries differ in which they sign`,
      'remove the type that is not meant',
    );
  return primary;
}

/**
 * Returns the members of the domain type. The viem library hashes the type as the JSON declares it. The
 * ethers library derives the type from the domain's values. Throws a `CONTENT` error if the two libraries
 * would get different types.
 */
function domainTypeOf(declared: Json | undefined, domain: JsonObject): readonly StructMember[] {
  const derivedMembers = DOMAIN.filter(({ name }) => (domain[name] ?? null) !== null);
  if (declared === undefined) return derivedMembers;
  const members = membersOf(DOMAIN_TYPE, declared);
  const defined = members.filter(({ name }) => DOMAIN.some((member) => member.name === name));
  if (listOf(defined) !== listOf(derivedMembers))
    throw refusal(
      `the type ${DOMAIN_TYPE} does not fit the domain, so libraries hash it differently: ${misfitOf(defined, derivedMembers)}`,
      `give the domain the values that its contract hashes; for these values the type is ${DOMAIN_TYPE}(${listOf(derivedMembers)})`,
    );
  return members;
}

function misfitOf(declared: readonly StructMember[], derivedMembers: readonly StructMember[]): string {
  for (const { name, type } of DOMAIN) {
    const member = declared.find((each) => each.name === name);
    const hasValue = derivedMembers.some((each) => each.name === name);
    if (member === undefined && hasValue) return `the domain has ${name}, and the type does not`;
    if (member !== undefined && !hasValue) return `the type has ${name}, and the domain does not`;
    if (member !== undefined && member.type !== type) return `${name} is not of the type ${type}`;
  }
  return 'its members are not in the order of EIP-712';
}

/**
 * The allowed names of types and members. The restrictions prevent two ambiguities:
 *
 * - Names cannot contain commas or brackets, and type names cannot contain spaces. So {@link encodeType}
 *   never gives the same string for different types.
 * - Member names cannot contain dots. So the path `a.b` always means the member `b` inside `a`.
 */
const TYPE_NAME = /^[\w$:]+$/;
const MEMBER_NAME = /^[\w$]+(?:[ -][\w$]+)*$/;

/** Matches a type name followed by any array dimensions, such as `uint256[2][]`. */
const TYPE = /^([\w$:]+)(?:\[(?:[1-9]\d*)?\])*$/;

const baseTypeOf = (type: string): string => TYPE.exec(type)?.[1] ?? '';

/**
 * Whether `type` is an elementary type. `uint` and `int` without a size are not accepted, because libraries
 * differ in which type name they hash for them.
 */
function isElementary(type: string): boolean {
  const [, bytes] = /^bytes([1-9]\d?)$/.exec(type) ?? [];
  const [, bits] = /^u?int([1-9]\d{0,2})$/.exec(type) ?? [];
  if (bytes !== undefined) return Number(bytes) <= 32;
  if (bits !== undefined) return Number(bits) <= 256 && Number(bits) % 8 === 0;
  return ['address', 'bool', 'string', 'bytes'].includes(type);
}

function membersOf(type: string, members: Json | undefined): readonly StructMember[] {
  if (type.length > MAX_NAME) throw tooLong(type);
  if (!TYPE_NAME.test(type))
    throw refusal(`the type ${excerpt(type)} has no usual name`, 'use letters, digits, _, $ and :');
  if (/^(?:address|bool|string|(?:u?int|bytes)\d*)$/.test(type))
    throw refusal(`the structure ${type} has the name of an elementary type`, 'choose another name');
  if (!Array.isArray(members))
    throw refusal(`the type ${type} is not a list of members`, 'write [{"name": "to", "type": "address"}]');
  const read = members.map((member: Json): StructMember => {
    const { name, type: ofMember } = isObject(member) ? member : ({} as JsonObject);
    if (typeof name !== 'string' || typeof ofMember !== 'string')
      throw refusal(
        `a member of the type ${type} is not a name and a type`,
        'write {"name": "to", "type": "address"}',
      );
    if (name.length > MAX_NAME || ofMember.length > MAX_NAME) throw tooLong(name);
    if (!MEMBER_NAME.test(name))
      throw refusal(
        `the member ${excerpt(name)} of the type ${type} has no usual name`,
        'use letters, digits, _ and $, with single spaces or hyphens between words',
      );
    return { name, type: ofMember };
  });
  if (new Set(read.map(({ name }) => name.toLowerCase())).size !== read.length)
    throw refusal(`the type ${type} has two members of one name`, 'name each member differently');
  return read;
}

/** Returns `type` and all types that it refers to, directly or indirectly, without duplicates. */
function typesIn(types: StructTypes, type: string): readonly string[] {
  const found = new Set([type]);
  for (const name of found)
    for (const member of types.get(name) ?? []) {
      const item = baseTypeOf(member.type);
      if (types.has(item)) found.add(item);
      else if (!isElementary(item))
        throw refusal(
          `${excerpt(member.type)}, the type of ${name}.${member.name}, is not known${/^u?int$/.test(item) ? ': programs differ in how they hash it' : ''}`,
          'define the type, or write an elementary type in full, such as uint256',
        );
    }
  return [...found];
}

const listOf = (members: readonly StructMember[]): string =>
  members.map(({ name, type }) => `${type} ${name}`).join(',');

/**
 * Returns the full definition of a type: the type itself, followed by all types that it refers to, sorted by
 * name (EIP-712, "Definition of encodeType").
 */
export function encodeType(types: StructTypes, type: string): string {
  const [, ...others] = typesIn(types, type);
  return [type, ...others.sort()].map((name) => `${name}(${listOf(types.get(name)!)})`).join('');
}
