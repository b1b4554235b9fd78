/**
 * Reads JSON that others have written. RFC 8259 leaves open what a field means that stands twice in one object: some programs
 * take the first value, and `JSON.parse` takes the last. So such a text is refused.
 */
import { type ErrorCode, MpcError } from './errors.js';
import { printable } from './untrusted.js';

/** The way to a value: names of fields, and places in lists. */
export type JsonPath = readonly (string | number)[];

/**
 * The value of `text`, or `undefined` when it is not JSON. Throws an error with `code` when a field stands twice. `source` is
 * what that error calls the text.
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

/** Throws an error with `code` that names `source` and the field when a field stands twice in `text`, which is valid JSON. */
export function checkFieldsOnce(text: string, source: string, code: ErrorCode): void {
  const path = fieldTwice(text);
  if (path === undefined) return;
  throw new MpcError(code, `${source}: the field ${shownPath(path)} appears twice`, {
    hint: 'give each field once: parsers differ in which value they take',
  });
}

/** An object or a list that has begun, and the field or the place in it that is being read. */
interface Level {
  /** Of an object: its names so far. */
  names: Set<string> | undefined;
  at: string | number;
}

/**
 * The first field that stands a second time in its object. `text` is valid JSON. Two names are the same if `fold` makes the
 * same of them, however they are escaped. Takes a time that is linear in the length of `text`.
 */
export function fieldTwice(
  text: string,
  fold = (name: string, _path: () => JsonPath): string => name,
): JsonPath | undefined {
  const levels: Level[] = [];
  const path = (): JsonPath => levels.map((each) => each.at);
  /** Where the last string begins and ends. Before a colon it is a name. */
  let [start, end] = [0, 0];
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

/** Where the quote stands that ends the string which begins at `start`. */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text[end - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}

/** `parties[2].address` of `['parties', 2, 'address']`. */
export const fieldName = (path: readonly PropertyKey[]): string =>
  path.reduce<string>(
    (name, key) =>
      typeof key === 'number' ? `${name}[${key}]` : name === '' ? String(key) : `${name}.${String(key)}`,
    '',
  );

/** So many steps at the end of a path are shown. */
const MAX_SHOWN = 8;

function shownPath(path: JsonPath): string {
  const steps = path
    .slice(-MAX_SHOWN)
    .map((step) => (typeof step === 'number' ? step : printable(step, 40) || '""'));
  return (path.length > MAX_SHOWN ? '...' : '') + fieldName(steps);
}
