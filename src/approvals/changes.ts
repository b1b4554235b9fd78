/** What differs between two approval policies, for people who decide on the change. */
import type { Field } from '../content/kind.js';
import { asciiJson, printable } from '../core/untrusted.js';
import type { Policy } from '../crypto/access/policy.js';
import type { ApprovalPolicy } from './policy.js';
import { warningsOf } from './warnings.js';

/** One field for each person, group, list, rule, … that is not the same: what was removed (`-`), and what is new (`+`). */
export function changesOf(before: ApprovalPolicy, after: ApprovalPolicy): readonly Field[] {
  const [old, next] = [partsOf(before), partsOf(after)];
  return [...new Set([...old.keys(), ...next.keys()])].flatMap((name) => {
    const lines = difference(old.get(name), next.get(name));
    return lines.length === 0 ? [] : [{ name, value: lines.join('\n') }];
  });
}

/** What the authors of `after` may not have meant, as far as it did not hold before. */
export function newWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  signers?: Policy,
): readonly string[] {
  const known = new Set(warningsOf(before, signers));
  return [...warningsOf(after, signers)].filter((warning) => !known.has(warning));
}

/** The parts of a file by their names. No two have one name, so that none hides another. */
function partsOf({ text }: ApprovalPolicy): ReadonlyMap<string, unknown> {
  const { version: _version, previous: _previous, ...sections } = JSON.parse(text) as Record<string, unknown>;
  const parts = new Map<string, unknown>();
  const counts = new Map<string, number>();
  for (const [section, content] of Object.entries(sections)) {
    if (typeof content !== 'object' || content === null) parts.set(section, content);
    else
      for (const [place, part] of Object.entries(content)) {
        const name = printable(nameOf(place, part));
        const count = (counts.get(`${section} ${name}`) ?? 0) + 1;
        counts.set(`${section} ${name}`, count);
        parts.set(`${section}${count === 1 ? '' : ` (${count})`}: ${name}`, part);
      }
  }
  return parts;
}

/** A line for each member or item in which two values differ. `at` leads to them. */
function difference(was: unknown, is: unknown, at = ''): string[] {
  const [old, next] = [asciiJson(was ?? null), asciiJson(is ?? null)];
  if (old === next) return [];
  if (isObject(was) && isObject(is))
    return Object.keys({ ...was, ...is }).flatMap((key) =>
      difference(memberOf(was, key), memberOf(is, key), `${at}${printable(key, Infinity)}: `),
    );
  if (Array.isArray(was) && Array.isArray(is)) {
    const [items, others] = [new Set(was.map(asciiJson)), new Set(is.map(asciiJson))];
    const lines = [
      ...[...items].filter((item) => !others.has(item)).map((item) => `- ${at}${item}`),
      ...[...others].filter((item) => !items.has(item)).map((item) => `+ ${at}${item}`),
    ];
    // Else they differ in their order, or in how often something stands there.
    if (lines.length > 0) return lines;
  }
  return [...wholeLines('-', was, at), ...wholeLines('+', is, at)];
}

/** A value that is removed or new. Each named address and each function of a contract has a line of its own. */
function wholeLines(sign: string, value: unknown, at: string): string[] {
  if (value === undefined) return [];
  const line = (each: unknown, to = at): string => `${sign} ${to}${asciiJson(each)}`;
  if (Array.isArray(value) && value.some(isObject)) return value.map((item) => line(item));
  if (!isObject(value) || !Array.isArray(value.functions)) return [line(value)];
  const { functions, ...contract } = value;
  return [line(contract), ...functions.map((each) => line(each, `${at}functions: `))];
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const memberOf = (object: Readonly<Record<string, unknown>>, key: string): unknown =>
  Object.hasOwn(object, key) ? object[key] : undefined;

/** What people call a part. Two contracts may have one name, so their chain and address belong to it. */
function nameOf(place: string, part: unknown): string {
  const { name, chain, address, operation } = (part ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof address === 'string')
    return `${typeof name === 'string' ? `${name}, ` : ''}${address} on chain ${chain}`;
  if (typeof name !== 'string') return place;
  return chain === undefined || operation !== undefined ? name : `${name}, chain ${chain}`;
}
