/** Reads and changes single fields of decoded messages. */

import { equalBytes } from '#src/core/bytes.js';
import { encode, type PlainData } from '#src/core/codec.js';
import type { FieldPath } from '../released/schemas.js';

/** Marks a field that is omitted from a message. */
export const ABSENT = Symbol('absent');
export type Absent = typeof ABSENT;

export type PlainMap = { readonly [key: string]: PlainData };

export const isList = (value: PlainData): value is readonly PlainData[] => Array.isArray(value);

export const isMap = (value: PlainData): value is PlainMap =>
  typeof value === 'object' && value !== null && !isList(value) && !(value instanceof Uint8Array);

export const samePlain = (a: PlainData | Absent, b: PlainData | Absent): boolean =>
  a === ABSENT || b === ABSENT ? a === b : equalBytes(encode(a), encode(b));

/** Returns the value at `path`, or `ABSENT` if there is none. */
export function at(value: PlainData, path: FieldPath): PlainData | Absent {
  let here: PlainData | undefined = value;
  for (const key of path) {
    if (here === undefined || here === null || typeof here !== 'object') return ABSENT;
    here = (here as PlainMap)[key];
  }
  return here === undefined ? ABSENT : here;
}

/** Returns a copy of `value` in which the value at `path` is replaced with `put`. */
export function withAt(
  value: PlainData,
  [key, ...rest]: FieldPath,
  put: PlainData | Absent,
): PlainData | Absent {
  if (key === undefined) return put;
  const holder = value as PlainMap;
  const inner = withAt(holder[key] as PlainData, rest, put);
  if (isList(value)) {
    const index = key as number;
    return inner === ABSENT ? value.filter((_, k) => k !== index) : value.with(index, inner);
  }
  const { [key]: _, ...others } = holder;
  return inner === ABSENT ? others : { ...others, [key]: inner };
}

/**
 * Returns the paths of all leaves of `value`, that is, of everything but lists and maps. In each list, only
 * the first and the last item are visited.
 */
export function leafPaths(value: PlainData, path: FieldPath = []): readonly FieldPath[] {
  if (isMap(value)) return Object.entries(value).flatMap(([key, item]) => leafPaths(item, [...path, key]));
  if (!isList(value)) return [path];
  const ends = [...new Set([0, value.length - 1])].filter((index) => index in value);
  return ends.flatMap((index) => leafPaths(value[index]!, [...path, index]));
}
