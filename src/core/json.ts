/**
 * Parses untrusted JSON, and rejects duplicate fields. RFC 8259 does not define the meaning of a field that
 * occurs twice in one object: some parsers use the first value, while `JSON.parse` uses the last.
 *
 * Every call passes through here. jsonc-parser is several times slower, and deep nesting overflows its stack.
 */
import { type ErrorCode, MpcError } from './errors.js';
import { printable } from './untrusted.js';

/** The path from the root to a value, as field names and array indices. */
export type JsonPath = readonly (string | number)[];

/**
 * Parses `text`, and returns undefined if it is not JSON. If the text has a duplicate field, throws an error
 * with the given `code`. The error message refers to the text as `source`, which may be a file name.
 */
export function jsonOf(text: string, source: string, code: ErrorCode): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  checkFieldsOnce(text, source, code);
  return value;
}

/**
 * Throws an error with `code` if `text` has a duplicate field. The message names `source` and the field.
 * `text` must be valid JSON.
 */
export function checkFieldsOnce(text: string, source: string, code: ErrorCode): void {
  const path = findDuplicateField(text);
  if (path === undefined) return;
  throw new MpcError(code, `${source}: the field ${shownPath(path)} appears twice`, {
    hint: 'give each field once: parsers differ in which value they take',
  });
}

/** An object or array that the scanner is inside, with the current field name or index. */
interface JsonNestingLevel {
  /** For an object: the field names seen so far. */
  names: Set<string> | undefined;
  at: string | number;
}

/**
 * Returns the path of the first duplicate field, or undefined if there is none. `text` must be valid JSON.
 * Field names are unescaped before they are compared. `fold` can normalise them further, for example to
 * ignore case. The running time is linear in the length of `text`.
 */
export function findDuplicateField(
  text: string,
  fold = (name: string, _path: () => JsonPath): string => name,
): JsonPath | undefined {
  const levels: JsonNestingLevel[] = [];
  const path = (): JsonPath => levels.map((each) => each.at);
  /** The start and end of the most recent string. If a colon follows, that string is a field name. */
  let start = 0;
  let end = 0;
  for (let at = 0; at < text.length; at += 1) {
    const mark = text[at];
    if (mark === '"') {
      start = at;
      end = at = endOfString(text, at);
    } else if (mark === '{' || mark === '[') levels.push({ names: undefined, at: 0 });
    else if (mark === '}' || mark === ']') levels.pop();
    else if (mark === ',') {
      const level = levels.at(-1)!;
      if (typeof level.at === 'number') level.at += 1;
    } else if (mark === ':') {
      const level = levels.at(-1)!;
      const written = text.slice(start + 1, end);
      const name: string = written.includes('\\') ? JSON.parse(`"${written}"`) : written;
      level.at = name;
      const folded = fold(name, path);
      level.names ??= new Set();
      if (level.names.has(folded)) return path();
      level.names.add(folded);
    }
  }
  return undefined;
}

/** Returns the position of the closing quote of the string that begins at `start`. */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}

/** Formats a path. For example, `['parties', 2, 'address']` becomes `parties[2].address`. */
export const fieldName = (path: readonly PropertyKey[]): string =>
  path.reduce<string>(
    (name, key) =>
      typeof key === 'number' ? `${name}[${key}]` : name === '' ? String(key) : `${name}.${String(key)}`,
    '',
  );

/** An error shows at most this many parts of a path. A longer path loses its first parts. */
const MAX_SHOWN = 8;

function shownPath(path: JsonPath): string {
  const steps = path
    .slice(-MAX_SHOWN)
    .map((step) => (typeof step === 'number' ? step : printable(step, 40) || '""'));
  return (path.length > MAX_SHOWN ? '...' : '') + fieldName(steps);
}
