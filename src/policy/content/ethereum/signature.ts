/**
 * Parses the declaration of a contract function, in the syntax of Solidity, ethers, viem or Foundry's `cast`.
 *
 * A party runs this code at startup, to validate the declarations in its configuration. So this file imports
 * no Ethereum library, because loading one would slow the start.
 */
import { keccak_256 } from '@noble/hashes/sha3.js';
import { toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';

/**
 * An ABI type. A list without `length` is dynamic. The parser rejects types of size 0, such as empty tuples.
 */
export type AbiType =
  | { readonly kind: 'plain'; readonly name: string }
  | { readonly kind: 'list'; readonly item: AbiType; readonly length: number | undefined }
  | { readonly kind: 'tuple'; readonly members: readonly AbiParameter[] };

export interface AbiParameter {
  /** The parameter name. Unnamed parameters are named after their position: `arg0`, `arg1`, … */
  readonly name: string;
  readonly type: AbiType;
}

export interface FunctionSignature {
  readonly name: string;
  readonly parameters: readonly AbiParameter[];
  /** The canonical signature, such as `transfer(address,uint256)`. */
  readonly text: string;
  /** The selector, which is the first four bytes of a call: `0x` and 8 hex digits. */
  readonly selector: string;
}

const MAX_DECLARATION = 8192;
export const MAX_NESTING = 12;
const MAX_NAME = 64;
/** The maximum length of a fixed-size list. A longer list would not fit into a transaction. */
const MAX_LENGTH = 4096;

const NAME = /^[A-Za-z_$][\w$]*$/;
const LOCATIONS = ['calldata', 'memory', 'payable'];
const ALIASES: ReadonlyMap<string, string> = new Map([
  ['uint', 'uint256'],
  ['int', 'int256'],
]);
const PLAIN: ReadonlySet<string> = new Set([
  ...['address', 'bool', 'string', 'bytes', 'function'],
  ...Array.from({ length: 32 }, (_, at) => [
    `bytes${at + 1}`,
    `uint${8 * at + 8}`,
    `int${8 * at + 8}`,
  ]).flat(),
]);

const EXAMPLE = 'write it like "function deposit(uint256 assets, address receiver)"';

/**
 * Creates a `CONFIG` error. `message` is a sentence without a subject, such as "is not a function". The code
 * that catches the error puts the declaration in front of it.
 */
const declarationError = (message: string, hint = EXAMPLE): MpcError =>
  new MpcError('CONFIG', message, { hint });

/** The remaining tokens of a declaration, in reverse order, so that `pop` returns the next one. */
type DeclarationTokens = string[];

/** Consumes the next token if it equals `word`, and returns whether it did. */
const take = (words: DeclarationTokens, word: string): boolean =>
  words.at(-1) === word && words.pop() === word;

function expect(words: DeclarationTokens, sign: string): void {
  if (take(words, sign)) return;
  const found = words.at(-1);
  throw declarationError(
    found === undefined ? `ends before "${sign}"` : `has ${quoted(found, 40)} in the place of "${sign}"`,
  );
}

/**
 * Parses a function declaration. Throws `CONFIG` unless it declares exactly one function. Modifiers and
 * return types after the parameters are ignored, because they do not affect the encoding of a call.
 */
export function parseSignature(declaration: string): FunctionSignature {
  if (declaration.length > MAX_DECLARATION)
    throw declarationError(
      `has more than ${MAX_DECLARATION} characters`,
      'shorten the names of its parameters',
    );
  const code = declaration.replace(/\/\*.*?(\*\/|$)|\/\/[^\n]*/gs, ' ');
  const words = (code.match(/[\w$]+|\S/g) ?? []).reverse();
  take(words, 'function');
  const name = nameIn(words);
  if (
    name === undefined ||
    (['event', 'error'].includes(name) && words.at(-1) !== '(') ||
    name === 'constructor'
  )
    throw declarationError('is not a function');
  const parameters = parametersIn(words, 0);
  if (words.includes('function')) throw declarationError('has two functions', 'list each function by itself');
  if (words.length > 0 && !/^[\w(;{]/.test(words.at(-1)!))
    throw declarationError(`has ${quoted(words.at(-1)!)} after its parameters`);
  if (nestingOf({ kind: 'tuple', members: parameters }) > MAX_NESTING + 1) throw tooDeep();
  const text = name + typeText({ kind: 'tuple', members: parameters });
  const selector = `0x${toHex(keccak_256(new TextEncoder().encode(text)).subarray(0, 4))}`;
  return { name, parameters, text, selector };
}

const tooDeep = (): MpcError =>
  declarationError(
    `has more than ${MAX_NESTING} tuples and lists in one another`,
    'remove the function from the list',
  );

function nameIn(words: DeclarationTokens): string | undefined {
  if (!NAME.test(words.at(-1) ?? '')) return undefined;
  const name = words.pop()!;
  if (name.length > MAX_NAME)
    throw declarationError(`has a name of more than ${MAX_NAME} characters`, 'shorten the name');
  return name;
}

function parametersIn(words: DeclarationTokens, depth: number): readonly AbiParameter[] {
  if (depth > MAX_NESTING) throw tooDeep();
  expect(words, '(');
  if (take(words, ')')) return [];
  const parameters = new Map<string, AbiParameter>();
  do {
    const type = typeIn(words, depth);
    while (LOCATIONS.includes(words.at(-1) ?? '')) words.pop();
    const name = nameIn(words) ?? `arg${parameters.size}`;
    if (parameters.has(name))
      throw declarationError(`has two parameters named ${name}`, 'rename one: names are not part of a call');
    parameters.set(name, { name, type });
  } while (take(words, ','));
  expect(words, ')');
  return [...parameters.values()];
}

function typeIn(words: DeclarationTokens, depth: number): AbiType {
  let type = take(words, 'tuple') || words.at(-1) === '(' ? tupleIn(words, depth) : plainIn(words);
  for (let lists = 1; take(words, '['); lists += 1) {
    if (lists > MAX_NESTING) throw tooDeep();
    const length = /^\d+$/.test(words.at(-1) ?? '') ? Number(words.pop()) : undefined;
    if (length === 0 || (length ?? 0) > MAX_LENGTH)
      throw declarationError(
        `has a list of ${length} items`,
        `a list of fixed length has 1 to ${MAX_LENGTH} items`,
      );
    expect(words, ']');
    type = { kind: 'list', item: type, length };
  }
  return type;
}

function tupleIn(words: DeclarationTokens, depth: number): AbiType {
  const members = words.at(-1) === '(' ? parametersIn(words, depth + 1) : [];
  if (members.length === 0)
    throw declarationError(
      'has a tuple without members',
      'write its members, like "(address to, uint256 amount) payment"',
    );
  return { kind: 'tuple', members };
}

function plainIn(words: DeclarationTokens): AbiType {
  const word = words.pop();
  if (word === undefined || !NAME.test(word)) throw declarationError('has a parameter without a type');
  const name = ALIASES.get(word) ?? word;
  if (!PLAIN.has(name))
    throw declarationError(
      `has the type ${quoted(word, 40)}, which the ABI does not have`,
      'write address for a contract, uint8 for an enum, and the members of a struct in parentheses; `ecdsa-mpc contracts entry` does that',
    );
  if (name === 'address') take(words, 'payable');
  return { kind: 'plain', name };
}

function nestingOf(type: AbiType): number {
  if (type.kind === 'plain') return 0;
  const inner = type.kind === 'list' ? [type.item] : type.members.map((member) => member.type);
  return 1 + Math.max(0, ...inner.map(nestingOf));
}

/** Returns the canonical name of a type, from which the selector is computed. */
function typeText(type: AbiType): string {
  if (type.kind === 'plain') return type.name;
  if (type.kind === 'list') return `${typeText(type.item)}[${type.length ?? ''}]`;
  return `(${type.members.map((member) => typeText(member.type)).join(',')})`;
}

/**
 * Maps the path of every elementary value to its type. A path has no list indexes: it is `orders.receiver`,
 * not `orders[0].receiver`.
 */
export function plainTypesOf(parameters: readonly AbiParameter[]): ReadonlyMap<string, string> {
  const types = new Map<string, string>();
  const visit = (type: AbiType, name: string): void => {
    if (type.kind === 'plain') types.set(name, type.name);
    else if (type.kind === 'list') visit(type.item, name);
    else for (const member of type.members) visit(member.type, `${name}.${member.name}`);
  };
  for (const { name, type } of parameters) visit(type, name);
  return types;
}
