/**
 * Copies and wipes the secrets in the input and output of a job: byte arrays under a key `secret`, at any
 * depth. They are never cloned between threads, which would leave copies that nobody can wipe.
 *
 * Secrets go both ways in shared memory, which the receiver wipes. No buffer is moved to another thread: once
 * a thread has moved one away, V8 checks for that at every access to an array, and the arithmetic takes up to
 * a third longer.
 */

/** All byte arrays under a key `secret` in plain data. */
export function secretsIn(value: unknown, secret = false): Uint8Array[] {
  if (value instanceof Uint8Array) return secret ? [value] : [];
  return entriesOf(value).flatMap(([key, item]) => secretsIn(item, secret || key === 'secret'));
}

/**
 * Copies every secret in `value` into shared memory, for {@link takeSecrets} in another thread. Nothing else
 * is copied.
 */
export const withSharedSecrets = <T>(value: T): T =>
  mapSecrets(value, (bytes) => copyTo(SharedArrayBuffer, bytes));

/** Copies every secret in `value` into memory of this thread, and wipes it where it was. */
export function takeSecrets<T>(value: T): T {
  try {
    return mapSecrets(value, (bytes) => copyTo(ArrayBuffer, bytes));
  } finally {
    wipeSecrets(value);
  }
}

function copyTo(Memory: new (length: number) => ArrayBufferLike, bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(new Memory(bytes.length));
  copy.set(bytes);
  return copy;
}

function mapSecrets<T>(value: T, change: (secret: Uint8Array) => Uint8Array, secret = false): T {
  if (value instanceof Uint8Array) return (secret ? change(value) : value) as T;
  const copy = (key: unknown, item: unknown) => mapSecrets(item, change, secret || key === 'secret');
  if (Array.isArray(value)) return value.map((item) => copy(undefined, item)) as T;
  if (value instanceof Map)
    return new Map(entriesOf(value).map(([key, item]) => [key, copy(key, item)])) as T;
  if (!isRecord(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, copy(key, item)])) as T;
}

export function wipeSecrets(value: unknown): void {
  for (const bytes of secretsIn(value)) bytes.fill(0);
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' &&
  value !== null &&
  [Object.prototype, null].includes(Object.getPrototypeOf(value));

function entriesOf(value: unknown): [unknown, unknown][] {
  if (Array.isArray(value)) return value.map((item) => [undefined, item]);
  if (value instanceof Map) return [...value];
  return isRecord(value) ? Object.entries(value) : [];
}
