/** Caches values that are expensive to compute and never change, such as the schemas of messages. */

/**
 * Wraps `make` in a cache. The first argument of `make` is an object, and the other arguments form a cache
 * key. The result is computed once for each combination of object and cache key, unless it is undefined. All
 * results for an object are kept until that object is garbage-collected. So use only a few different cache
 * keys with one object.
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
