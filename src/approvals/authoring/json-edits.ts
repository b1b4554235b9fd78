/**
 * Changes one value in a JSON text, and leaves every other character as it is. This matters because users
 * keep the approval policy in their own layout, and compare its versions line by line. All functions expect
 * valid JSON without duplicate member names.
 */
import { invariant } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { asciiOnly } from '../../core/untrusted.js';

/** The path from the root to a value, as member names and array indices. */
export type JsonEditPath = readonly (string | number)[];

/**
 * The position of a value in the text. `start` and `end` delimit the value. For an object member, `from` is
 * where the member's name starts. For an array item, `from` equals `start`.
 */
interface JsonSpan {
  readonly key: string | number;
  readonly from: number;
  readonly start: number;
  readonly end: number;
}

/** Returns the positions of the members or items of the object or array that begins at `start`. */
function childrenOf(text: string, start: number): JsonSpan[] {
  const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
  tokens.lastIndex = start + 1;
  const children: JsonSpan[] = [];
  let [depth, from, value, end] = [0, -1, -1, -1];
  let name: string | undefined;
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const { 0: token, index } = match;
    if (depth === 0 && ',]}'.includes(token)) {
      if (from >= 0) children.push({ key: name ?? children.length, from, start: value, end });
      if (token !== ',') break;
      from = value = -1;
    } else if (depth === 0 && token === ':') {
      name = String(jsonOf(text.slice(from, end), 'a name', 'CONFIG'));
      value = -1;
    } else {
      if (from < 0) from = index;
      if (value < 0) value = index;
      depth += Number('{['.includes(token)) - Number('}]'.includes(token));
      end = index + token.length;
    }
  }
  return children;
}

function spanOf(text: string, path: JsonEditPath): JsonSpan | undefined {
  const start = text.search(/\S/);
  let place: JsonSpan | undefined = { key: '', from: start, start, end: text.trimEnd().length };
  for (const step of path) place = place && childrenOf(text, place.start).find(({ key }) => key === step);
  return place;
}

const spliced = (text: string, start: number, end: number, insert = ''): string =>
  text.slice(0, start) + insert + text.slice(end);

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
function appendChildren(
  text: string,
  { start, end }: JsonSpan,
  label: string,
  values: readonly unknown[],
): string {
  const last = childrenOf(text, start).at(-1);
  const step = indentUnitOf(text);
  if (last === undefined) {
    const outer = indentAt(text, start);
    const space = step && `\n${outer}${step}`;
    const items = values.map((value) => space + label + textOf(value, step, outer + step));
    return spliced(text, start + 1, end - 1, items.join(',') + (step && `\n${outer}`));
  }
  const space = text.slice(text.slice(0, last.from).trimEnd().length, last.from);
  const indent = indentAt(text, last.from);
  const items = values.map((value) => {
    const isLong = space.includes('\n') && JSON.stringify(value).length > 100;
    return `,${space || (step && ' ')}${label}${textOf(value, isLong ? step : '', indent)}`;
  });
  return spliced(text, last.end, last.end, items.join(''));
}

/** Sets the value at `path`. Missing parent objects are created. */
export function setAt(text: string, path: JsonEditPath, value: unknown): string {
  const place = spanOf(text, path);
  if (place !== undefined) return spliced(text, place.start, place.end, textOf(value));
  const [above, name] = [path.slice(0, -1), String(path.at(-1))];
  const parent = spanOf(text, above);
  if (parent === undefined) return setAt(text, above, { [name]: value });
  return appendChildren(text, parent, `${textOf(name)}: `, [value]);
}

/** Appends `values` to the array at `path`. The array is created if it is missing. */
export function appendAll(text: string, path: JsonEditPath, values: readonly unknown[]): string {
  if (values.length === 0) return text;
  const place = spanOf(text, path);
  return place === undefined ? setAt(text, path, values) : appendChildren(text, place, '', values);
}

export const appendAt = (text: string, path: JsonEditPath, value: unknown): string =>
  appendAll(text, path, [value]);

/**
 * Replaces items of the array at `path` in one pass. `values` has the new value by index, or undefined to
 * remove the item.
 */
export function replaceItems(text: string, path: JsonEditPath, values: ReadonlyMap<number, unknown>): string {
  if (values.size === 0) return text;
  const array = spanOf(text, path);
  invariant(array !== undefined, 'the array to change is not in the text');
  const children = childrenOf(text, array.start);
  const kept = children.flatMap(({ start, end }, index) => {
    if (values.has(index) && values.get(index) === undefined) return [];
    const item = values.has(index) ? textOf(values.get(index)) : text.slice(start, end);
    return { item, separator: text.slice(end, children[index + 1]?.start ?? end) };
  });
  if (kept.length === 0) return spliced(text, array.start + 1, array.end - 1);
  const items = kept.map(({ item, separator }, at) => (at === kept.length - 1 ? item : item + separator));
  return spliced(text, children[0]!.start, children.at(-1)!.end, items.join(''));
}

/** Replaces each string within the value at `path`, if that exists, for which `replacementOf` has another. */
export function replaceStrings(
  text: string,
  path: JsonEditPath,
  replacementOf: (value: string) => string | undefined,
): string {
  const place = spanOf(text, path);
  if (place === undefined) return text;
  const replaced = text.slice(place.start, place.end).replace(new RegExp(STRING, 'g'), (token) => {
    const value = replacementOf(String(jsonOf(token, 'a string', 'CONFIG')));
    return value === undefined ? token : textOf(value);
  });
  return spliced(text, place.start, place.end, replaced);
}

/** Removes the member or item at `path`, which must exist. */
export function removeAt(text: string, path: JsonEditPath): string {
  const parent = spanOf(text, path.slice(0, -1));
  const children = parent === undefined ? [] : childrenOf(text, parent.start);
  const index = children.findIndex(({ key }) => key === path.at(-1));
  const [before, child, after] = [children[index - 1], children[index], children[index + 1]];
  invariant(parent !== undefined && child !== undefined, 'the value to remove is not in the text');
  if (after !== undefined) return spliced(text, child.from, after.from);
  return before === undefined
    ? spliced(text, parent.start + 1, parent.end - 1)
    : spliced(text, before.end, child.end);
}
