/**
 * Splits the text of a JSON array or object into the texts of its items or fields, without parsing them. A
 * value that is passed on as text keeps all digits of its large numbers. `JSON.parse` would round them.
 */
import { endOfString, jsonOf } from './json.js';

/** Splits the outermost array or object at its commas and colons. `text` must be valid JSON. */
function piecesOf(text: string): string[] {
  const pieces: string[] = [];
  let depth = 0;
  let start = 0;
  for (let at = 0; at < text.length; at += 1) {
    const mark = text[at]!;
    if (mark === '"') at = endOfString(text, at);
    else if (mark === '[' || mark === '{') {
      depth += 1;
      if (depth === 1) start = at + 1;
    } else if (mark === ',' || mark === ':' || mark === ']' || mark === '}') {
      if (depth === 1) {
        pieces.push(text.slice(start, at).trim());
        start = at + 1;
      }
      if (mark === ']' || mark === '}') depth -= 1;
    }
  }
  return pieces[0] === '' ? [] : pieces;
}

/**
 * Returns the texts of an array's items, or undefined if `text` is not an array. `text` must be valid JSON.
 */
export const entriesIn = (text: string): string[] | undefined =>
  text.trimStart().startsWith('[') ? piecesOf(text) : undefined;

/**
 * Returns the texts of an object's fields by name, or undefined if `text` is not an object. `text` must be
 * valid JSON without duplicate fields.
 */
export function fieldsIn(text: string): Map<string, string> | undefined {
  if (!text.trimStart().startsWith('{')) return undefined;
  const pieces = piecesOf(text);
  const fields = new Map<string, string>();
  for (let at = 0; at < pieces.length; at += 2) fields.set(valueIn(pieces[at]!) as string, pieces[at + 1]!);
  return fields;
}

/** Parses the text of one item or field, as `entriesIn` and `fieldsIn` return it. */
export const valueIn = (part: string): unknown => jsonOf(part, 'the JSON', 'USAGE');
