/**
 * A strict JSON parser. Signed data must have a single meaning, so this parser accepts only JSON that all
 * parsers interpret in the same way. RFC 8259 leaves much unspecified:
 *
 * - For a duplicate name, some parsers take the first value and others the last.
 * - Some parsers ignore the case of names.
 * - Large numbers can lose digits.
 */
import { findDuplicateField, type JsonPath } from '../../core/json.js';
import { excerpt, refusal } from './message-type.js';

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: Json;
}

const MAX_DEPTH = 32;

const TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\]:]|[-\d][-+.\deE]*/g;

export const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Whether a number, as it is written in the JSON text, has the same value for all relevant parsers. */
type NumberCheck = (token: string) => boolean;

const isCanonicalNumber: NumberCheck = (token) => token === String(Number(token));

/**
 * Accepts a number that is written as JavaScript writes it. Also accepts other notations, if the number is so
 * short that a double holds all its digits. For example, `7.0` is accepted, and `9007199254740993` is not.
 */
export const hasExactValue: NumberCheck = (token) =>
  isCanonicalNumber(token) || (/^-?[\d.]{1,16}(?:e[-+]?\d\d?)?$/i.test(token) && !/\d{16}/.test(token));

/**
 * Whether the name at the end of `path` is a key in a free-form map, and not a field of a fixed structure.
 * All parsers treat map keys as case-sensitive, so two keys that differ only in case are not ambiguous.
 */
type MapCheck = (path: JsonPath) => boolean;

/**
 * Parses `text` as JSON. Throws `CONTENT` if it is invalid or ambiguous. `what` names the text in error
 * messages.
 */
export function parseStrictJson(
  text: string,
  what: string,
  isUnambiguousNumber = isCanonicalNumber,
  isMapKey?: MapCheck,
): Json {
  const value = parse(text, what);
  checkTokens(text, what, isUnambiguousNumber);
  checkNames(text, what, isMapKey);
  return value;
}

export function parseStrictObject(
  text: string,
  what: string,
  isUnambiguousNumber = isCanonicalNumber,
): JsonObject {
  const value = parseStrictJson(text, what, isUnambiguousNumber);
  if (!isObject(value)) throw refusal(`${what} is not a JSON object`, 'write an object: {"name": value}');
  return value;
}

/**
 * Parses `text` as a JSON string. Returns undefined if it is not one, or if it contains an unpaired
 * surrogate.
 */
export function stringIn(text: string): string | undefined {
  if (!/^\s*"/.test(text)) return undefined;
  try {
    const string = JSON.parse(text) as string;
    return /\p{Surrogate}/u.test(string) ? undefined : string;
  } catch {
    return undefined;
  }
}

function parse(text: string, what: string): Json {
  try {
    return JSON.parse(text) as Json;
  } catch (error) {
    throw refusal(`${what} is not valid JSON`, 'write the text with a JSON library', error);
  }
}

/** Checks the nesting depth, and every name, string and number. `text` must be valid JSON. */
function checkTokens(text: string, what: string, isUnambiguousNumber: NumberCheck): void {
  let depth = 0;
  let last = '';
  for (const [token] of text.matchAll(TOKENS)) {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    else if (token === ':') checkName(JSON.parse(last), what);
    else if (token.startsWith('"')) checkString(JSON.parse(token), what);
    else if (!isUnambiguousNumber(token))
      throw refusal(
        `${what} has the number ${token.slice(0, 40)}, which parsers read differently`,
        `write the number as ${Number.isSafeInteger(Number(token)) ? Number(token) : 'a string'}`,
      );
    if (depth > MAX_DEPTH) throw refusal(`${what} is nested too deeply`, `use at most ${MAX_DEPTH} levels`);
    last = token;
  }
}

function checkName(name: string, what: string): void {
  if (name === '__proto__') throw refusal(`${what} has the name __proto__`, 'choose another name');
}

function checkNames(text: string, what: string, isMapKey?: MapCheck): void {
  // Compare names without regard to case, as Go's JSON parser does. Go also treats the long s (ſ) as s, and
  // the Kelvin sign as k. Converting to upper case and then to lower case has the same effect.
  const name = findDuplicateField(text, (each, path) =>
    isMapKey?.(path()) ? each : each.toUpperCase().toLowerCase(),
  )?.at(-1);
  if (name === undefined) return;
  throw refusal(
    `${what} has the name ${excerpt(String(name))} twice, or once more in another case`,
    'give each name once: parsers differ in which value they take',
  );
}

function checkString(text: string, what: string): void {
  if (/\p{Surrogate}|\0/u.test(text))
    throw refusal(
      `${what} has a text with half a character or a NUL, which parsers read differently`,
      'remove that character',
    );
}
