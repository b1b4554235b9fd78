/** Cuts JSON into the texts of its parts. A part that is passed on as text keeps the digits that `JSON.parse` would round. */
import { endOfString, jsonOf } from './json.js';

/** The texts between the commas and colons of the outermost list or object. `text` is valid JSON. */
function piecesOf(text: string): string[] {
  const pieces: string[] = [];
  let [depth, start] = [0, 0];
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

/** The entries of a list; `undefined` for any other value. `text` is valid JSON. */
export const entriesIn = (text: string): string[] | undefined =>
  text.trimStart().startsWith('[') ? piecesOf(text) : undefined;

/** The fields of an object; `undefined` for any other value. `text` is valid JSON, in which no field stands twice. */
export function fieldsIn(text: string): Map<string, string> | undefined {
  if (!text.trimStart().startsWith('{')) return undefined;
  const pieces = piecesOf(text);
  const fields = new Map<string, string>();
  for (let at = 0; at < pieces.length; at += 2) fields.set(valueIn(pieces[at]!) as string, pieces[at + 1]!);
  return fields;
}

/** The value of a part. */
export const valueIn = (part: string): unknown => jsonOf(part, 'the JSON', 'USAGE');
