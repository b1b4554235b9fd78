/**
 * Parses a daemon's answer without the fields that this version does not know. The schemas of results are
 * strict, because they also define what this version's daemon may send. A later daemon may send more.
 */
import type { z } from 'zod';

type FieldPath = readonly PropertyKey[];

/** Returns undefined unless `answer` matches `schema`, apart from unknown fields at any depth. */
export function parseKnownFields<T>(schema: z.ZodType<T>, answer: unknown): T | undefined {
  const { data, error } = schema.safeParse(answer);
  const unknown = error && unknownFieldsIn(error.issues);
  if (unknown === undefined) return data;
  const known = structuredClone(answer);
  for (const path of unknown) {
    const parent = path.slice(0, -1).reduce<unknown>((value, key) => Object(value)[key], known);
    Reflect.deleteProperty(Object(parent), path.at(-1)!);
  }
  return schema.safeParse(known).data;
}

/** Returns the unknown fields that `issues` report, or undefined if they also report something else. */
function unknownFieldsIn(issues: readonly z.core.$ZodIssue[]): FieldPath[] | undefined {
  const found = issues.map((issue) => unknownFieldsOf(issue)?.map((path) => [...issue.path, ...path]));
  return found.every((paths) => paths !== undefined) ? found.flat() : undefined;
}

function unknownFieldsOf(issue: z.core.$ZodIssue): FieldPath[] | undefined {
  if (issue.code === 'unrecognized_keys') return issue.keys.map((key) => [key]);
  if (issue.code !== 'invalid_union') return undefined;
  // Choose the alternative that keeps the most fields.
  const fitting = issue.errors.map(unknownFieldsIn).filter((paths) => paths !== undefined);
  return fitting.sort((a, b) => a.length - b.length)[0];
}
