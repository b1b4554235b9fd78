/**
 * Changes one value in a JSON text, and leaves every other character as it is. This matters because users
 * keep the approval policy in their own layout, and compare its versions line by line. All functions expect
 * valid JSON without duplicate member names.
 *
 * jsonc-parser finds the positions. Its `modify` is not used: removing the last item of `[1,2,3]` gives
 * `[1,23]`.
 */
import { createRequire } from 'node:module';
import type { Node } from 'jsonc-parser';
import { invariant, MpcError } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { asciiOnly } from '../../core/untrusted.js';

/** The path from the root to a value, as member names and array indices. */
export type JsonEditPath = readonly (string | number)[];

const require = createRequire(import.meta.url);

/** Most processes that load this file edit nothing, so the first edit loads the package. */
function nodeAt(text: string, path: JsonEditPath): Node | undefined {
  const { findNodeAtLocation, parseTree }: typeof import('jsonc-parser') = require('jsonc-parser');
  try {
    return findNodeAtLocation(parseTree(text)!, [...path]);
  } catch (error) {
    // The parser is recursive.
    if (!(error instanceof RangeError)) throw error;
    throw new MpcError('CONFIG', 'the JSON to change is nested too deeply', {
      hint: 'remove the nested value',
    });
  }
}

const endOf = ({ offset, length }: Node): number => offset + length;

const spliced = (text: string, start: number, end: number, insert = ''): string =>
  text.slice(0, start) + insert + text.slice(end);

/** Replaces all that is between the brackets of an object or array. */
const withContent = (text: string, node: Node, content = ''): string =>
  spliced(text, node.offset + 1, endOf(node) - 1, content);

const indentAt = (text: string, at: number): string =>
  /^[ \t]*/.exec(text.slice(text.lastIndexOf('\n', at) + 1, at))![0];

/** Returns one level of the text's indentation, or an empty string if the text is on one line. */
const indentUnitOf = (text: string): string => /\n([ \t]+)\S/.exec(text)?.[1] ?? '';

const STRING = String.raw`"(?:[^"\\]|\\.)*"`;
/**
 * Matches a member of an approval policy that holds display names or titles: `name`, `totals` and `to`. The
 * first alternative of the pattern skips whole `arguments` objects, because such a member in there is an
 * argument of a contract call.
 */
const NAME = new RegExp(
  String.raw`"arguments"\s*:\s*\{(?:${STRING}|[^{}"]|\{[^{}]*\})*\}|("(?:name|totals|to)"[ \t\n]*:[ \t\n]*)(${STRING}|\[(?:${STRING}|[ \t\n,])*\])`,
  'g',
);

/**
 * Replaces the display names and titles in the text with spaces. They are the only places where an approval
 * policy may contain non-ASCII characters. So for a valid policy, the result is pure ASCII.
 */
export function withoutNames(text: string): string {
  const names = new Set(
    Array.from(text.matchAll(NAME), ([, label, value]) => !label?.startsWith('"to"') && value),
  );
  // A list can be called `to`, too. So a string there must be a name that the text gives elsewhere.
  const blank = (each: string): string => (names.has(each) ? ' '.repeat(each.length) : each);
  return text.replace(NAME, (all, label?: string, value = '') =>
    label ? label + value.replace(new RegExp(STRING, 'g'), blank) : all,
  );
}

/**
 * Serialises a value for an approval policy. Non-ASCII characters are escaped, except in display names and
 * titles. The result is on one line unless `step` gives an indentation.
 */
export function textOf(value: unknown, step = '', indent = ''): string {
  const json = JSON.stringify(value, null, step).replaceAll('\n', `\n${indent}`);
  const rest = withoutNames(json);
  return json.replace(/[^\t\n -~]/g, (unit, at: number) => (rest[at] === unit ? asciiOnly(unit) : unit));
}

/**
 * Appends members or items to an object or array, in the same layout as the previous one. `label` is the text
 * before a value: `"key": ` for a member, and empty for an array item.
 */
function appendChildren(text: string, parent: Node, label: string, values: readonly unknown[]): string {
  const last = parent.children?.at(-1);
  const step = indentUnitOf(text);
  if (last === undefined) {
    const outer = indentAt(text, parent.offset);
    const space = step && `\n${outer}${step}`;
    const items = values.map((value) => space + label + textOf(value, step, outer + step));
    return withContent(text, parent, items.join(',') + (step && `\n${outer}`));
  }
  const space = text.slice(text.slice(0, last.offset).trimEnd().length, last.offset);
  const indent = indentAt(text, last.offset);
  const items = values.map((value) => {
    const isLong = space.includes('\n') && JSON.stringify(value).length > 100;
    return `,${space || (step && ' ')}${label}${textOf(value, isLong ? step : '', indent)}`;
  });
  return spliced(text, endOf(last), endOf(last), items.join(''));
}

/** Sets the value at `path`. Missing parent objects are created. */
export function setAt(text: string, path: JsonEditPath, value: unknown): string {
  const node = nodeAt(text, path);
  if (node !== undefined) return spliced(text, node.offset, endOf(node), textOf(value));
  const above = path.slice(0, -1);
  const name = String(path.at(-1));
  const parent = nodeAt(text, above);
  if (parent === undefined) return setAt(text, above, { [name]: value });
  return appendChildren(text, parent, `${textOf(name)}: `, [value]);
}

/** Appends `values` to the array at `path`. The array is created if it is missing. */
export function appendAll(text: string, path: JsonEditPath, values: readonly unknown[]): string {
  if (values.length === 0) return text;
  const array = nodeAt(text, path);
  return array === undefined ? setAt(text, path, values) : appendChildren(text, array, '', values);
}

export const appendAt = (text: string, path: JsonEditPath, value: unknown): string =>
  appendAll(text, path, [value]);

/**
 * Replaces items of the array at `path` in one pass. `values` has the new value by index, or undefined to
 * remove the item.
 */
export function replaceItems(text: string, path: JsonEditPath, values: ReadonlyMap<number, unknown>): string {
  if (values.size === 0) return text;
  const array = nodeAt(text, path);
  invariant(array?.children !== undefined, 'the array to change is not in the text');
  const { children } = array;
  const kept = children.flatMap((child, index) => {
    if (values.has(index) && values.get(index) === undefined) return [];
    const end = endOf(child);
    const item = values.has(index) ? textOf(values.get(index)) : text.slice(child.offset, end);
    return { item, separator: text.slice(end, children[index + 1]?.offset ?? end) };
  });
  if (kept.length === 0) return withContent(text, array);
  const items = kept.map(({ item, separator }, at) => (at === kept.length - 1 ? item : item + separator));
  return spliced(text, children[0]!.offset, endOf(children.at(-1)!), items.join(''));
}

/** Replaces each string within the value at `path`, if that exists, for which `replacementOf` has another. */
export function replaceStrings(
  text: string,
  path: JsonEditPath,
  replacementOf: (value: string) => string | undefined,
): string {
  const node = nodeAt(text, path);
  if (node === undefined) return text;
  const replaced = text.slice(node.offset, endOf(node)).replace(new RegExp(STRING, 'g'), (token) => {
    const value = replacementOf(String(jsonOf(token, 'a string', 'CONFIG')));
    return value === undefined ? token : textOf(value);
  });
  return spliced(text, node.offset, endOf(node), replaced);
}

/** Removes the member or item at `path`, which must exist. */
export function removeAt(text: string, path: JsonEditPath): string {
  const value = nodeAt(text, path);
  const child = value?.parent?.type === 'property' ? value.parent : value;
  invariant(child?.parent?.children !== undefined, 'the value to remove is not in the text');
  const siblings = child.parent.children;
  const before = siblings[siblings.indexOf(child) - 1];
  const after = siblings[siblings.indexOf(child) + 1];
  if (after !== undefined) return spliced(text, child.offset, after.offset);
  return before === undefined ? withContent(text, child.parent) : spliced(text, endOf(before), endOf(child));
}
