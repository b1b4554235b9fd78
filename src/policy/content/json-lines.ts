/** Formats a complete JSON value for approvers. */
import { visible } from '../../core/untrusted.js';
import { isObject, type Json } from './json.js';

/**
 * Values that are nested more deeply than this are written on one line, so that indentation cannot multiply
 * the size of the text.
 */
const INDENTED_LEVELS = 6;
/** Values of at most this many characters are also written on one line. */
const SHORT = 48;

/** Formats `value` as indented JSON in printable ASCII. */
export function jsonLines(value: Json, level = 0): string {
  const line = JSON.stringify(value);
  if (typeof value !== 'object' || line.length <= SHORT || level >= INDENTED_LEVELS) return visible(line);
  const indent = '  '.repeat(level);
  const items = Object.entries(value ?? {}).map(
    ([name, item]) =>
      `${indent}  ${isObject(value) ? `${visible(JSON.stringify(name))}: ` : ''}${jsonLines(item, level + 1)}`,
  );
  return `${line.at(0)}\n${items.join(',\n')}\n${indent}${line.at(-1)}`;
}
