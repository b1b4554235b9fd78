/** Caches values that are expensive to compute and never change, such as the schemas of messages. */

/**
 * Wraps `make`, so that it computes its result only once for each object and key. The results are kept as
 * long as the object is alive, so the number of different keys must be small.
 */
export function memoized<O extends object, K extends readonly (string | number)[], T>(
  make: (of: O, ...key: K) => T,
): (of: O, ...key: K) => T {
  const results = new WeakMap<O, Map<string, T>>();
  return (of, ...key) => {
    const name = key.join('\n');
    const known = results.get(of)?.get(name);
    if (known !== undefined) return known;
    const result = make(of, ...key);
    results.set(of, (results.get(of) ?? new Map<string, T>()).set(name, result));
    return result;
  };
}
