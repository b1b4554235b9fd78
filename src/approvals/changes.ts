/** What differs between two approval policies, for people who decide on the change. */
import type { Field } from '../content/kind.js';
import { asciiJson } from '../core/untrusted.js';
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

/** The parts of a file by their names. */
function partsOf({ text }: ApprovalPolicy): ReadonlyMap<string, unknown> {
  const { version: _version, previous: _previous, ...sections } = JSON.parse(text) as Record<string, unknown>;
  return new Map(
    Object.entries(sections).flatMap(([section, content]): [string, unknown][] =>
      typeof content === 'object' && content !== null
        ? Object.entries(content).map(([name, part]) => [`${section}: ${nameOf(name, part)}`, part])
        : [[section, content]],
    ),
  );
}

/** A line for each member or item in which two values differ. `at` leads to them. */
function difference(was: unknown, is: unknown, at = ''): string[] {
  const [old, next] = [asciiJson(was ?? null), asciiJson(is ?? null)];
  if (old === next) return [];
  if (isObject(was) && isObject(is))
    return Object.keys({ ...was, ...is }).flatMap((key) => difference(was[key], is[key], `${at}${key}: `));
  if (Array.isArray(was) && Array.isArray(is)) {
    const [items, others] = [was.map(asciiJson), is.map(asciiJson)];
    const lines = [
      ...items.filter((item) => !others.includes(item)).map((item) => `- ${at}${item}`),
      ...others.filter((item) => !items.includes(item)).map((item) => `+ ${at}${item}`),
    ];
    // Else they differ in their order, or in how often something stands there.
    if (lines.length > 0) return lines;
  }
  return [was === undefined ? [] : [`- ${at}${old}`], is === undefined ? [] : [`+ ${at}${next}`]].flat();
}

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Items of lists have a name of their own, or are tokens. */
function nameOf(place: string, part: unknown): string {
  const { name, chain, address } = (part ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof name === 'string') return name;
  return typeof address === 'string' ? `${address} on chain ${chain}` : place;
}
