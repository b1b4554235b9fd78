/** Shows all of a JSON value to a person. */
import { visible } from '../core/untrusted.js';
import { isObject, type Json } from './json.js';

/** Deeper values stand in one line, so that indentation makes no text many times as long. */
const INDENTED_LEVELS = 6;
/** A value that is so short stands in one line, too. */
const SHORT = 48;

/** `value` as indented JSON in printable ASCII. */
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
