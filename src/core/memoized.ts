/** Keeps what is costly to make and always the same, such as the schemas of messages. */

/**
 * `make`, which makes its result for an object and a key only once. The results live as long as the object, so there must be
 * few keys.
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
