/**
 * JSON that every program reads alike. RFC 8259 leaves much open: of a name that stands twice, some take the first value
 * and some the last; some ignore the case of names; large numbers lose digits. What is signed must have one meaning.
 */
import { fieldTwice, type JsonPath } from '../core/json.js';
import { excerpt, refusal } from './kind.js';

export type Json = null | boolean | number | string | readonly Json[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: Json;
}

const MAX_DEPTH = 32;

const TOKENS = /"(?:[^"\\]|\\.)*"|[{}[\]:]|[-\d][-+.\deE]*/g;

export const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Whether all programs that are concerned read the same in the text of a number. */
type NumberCheck = (token: string) => boolean;

const isShortest: NumberCheck = (token) => token === String(Number(token));

/** A number in any spelling that loses no digit as a double: `7.0`, but not `9007199254740993`. */
export const hasExactValue: NumberCheck = (token) =>
  isShortest(token) || (/^-?[\d.]{1,16}(?:e[-+]?\d\d?)?$/i.test(token) && !/\d{16}/.test(token));

/** Whether the name at the end of `path` is a key of a map, whose case every program respects. */
type MapCheck = (path: JsonPath) => boolean;

/** The value that `text` is. Throws `CONTENT`, which calls it `what`, unless it can be read in one way only. */
export function readJson(text: string, what: string, isClear = isShortest, isMapKey?: MapCheck): Json {
  const value = parse(text, what);
  checkTokens(text, what, isClear);
  checkNames(text, what, isMapKey);
  return value;
}

/** Like {@link readJson}, for an object. */
export function readObject(text: string, what: string, isClear = isShortest): JsonObject {
  const value = readJson(text, what, isClear);
  if (!isObject(value)) throw refusal(`${what} is not a JSON object`, 'write an object: {"name": value}');
  return value;
}

/** The string that `text` is in JSON, if it is one that has only whole characters. */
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

/** Goes through the tokens of `text`, which is valid JSON. */
function checkTokens(text: string, what: string, isClear: NumberCheck): void {
  let depth = 0;
  let last = '';
  for (const [token] of text.matchAll(TOKENS)) {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    else if (token === ':') checkName(JSON.parse(last), what);
    else if (token.startsWith('"')) checkString(JSON.parse(token), what);
    else if (!isClear(token))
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
  // Case as Go ignores it: also ſ is an s, and the sign for kelvin a k.
  const name = fieldTwice(text, (each, path) =>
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
