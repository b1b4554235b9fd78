/** Compares today's values with those of a release. */

/** `value` without the fields that `like` does not have: later versions may add some. */
export function fieldsOf(like: unknown, value: unknown): unknown {
  if (Array.isArray(like) && Array.isArray(value)) return value.map((item, at) => fieldsOf(like[at], item));
  if (typeof like !== 'object' || like === null || typeof value !== 'object' || value === null) return value;
  const fields = value as Record<string, unknown>;
  return Object.fromEntries(Object.entries(like).map(([name, each]) => [name, fieldsOf(each, fields[name])]));
}
