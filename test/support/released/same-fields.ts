/** Helps to compare the current version's values with those that a release has recorded. */

/** Returns `value` with only the fields that `like` has, because later versions are allowed to add fields. */
export function fieldsOf(like: unknown, value: unknown): unknown {
  if (Array.isArray(like) && Array.isArray(value)) return value.map((item, at) => fieldsOf(like[at], item));
  if (typeof like !== 'object' || like === null || typeof value !== 'object' || value === null) return value;
  const fields = value as Record<string, unknown>;
  return Object.fromEntries(Object.entries(like).map(([name, each]) => [name, fieldsOf(each, fields[name])]));
}
