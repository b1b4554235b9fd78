/** Caches values that are expensive to compute and never change, such as the schemas of messages. */

/**
 * Wraps `make` in a cache. The first argument of `make` is an object, and the other arguments form the key.
 * The result is computed only once for each combination of object and key. All results for an object are kept
 * until that object is garbage-collected, so the number of different keys must be small.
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
