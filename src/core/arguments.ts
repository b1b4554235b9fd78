/**
 * Validates the arguments that applications pass to the SDK. The checks run at runtime, because JavaScript
 * callers have no type checker.
 */
import { MpcError } from './errors.js';
import { quoted } from './untrusted.js';

/** Throws `USAGE` unless `condition` is true. */
export function checkArgument(condition: boolean, message: string, hint: string): asserts condition {
  if (!condition) throw new MpcError('USAGE', message, { hint });
}

export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/** The class of a value. `instanceof` fails for values from another realm, such as the sandbox of Jest. */
const classOf = (value: unknown): string =>
  Object.prototype.toString.call(value).slice('[object '.length, -1);

export const isBytes = (value: unknown): value is Uint8Array => classOf(value) === 'Uint8Array';

export const isArrayBuffer = (value: unknown): value is ArrayBufferLike =>
  ['ArrayBuffer', 'SharedArrayBuffer'].includes(classOf(value));

/**
 * Throws `USAGE` for an option that is not in `known`. If the option were ignored, the caller might rely on
 * something that has no effect.
 */
export function checkOptions(
  options: unknown,
  known: readonly string[],
  hint = `give an object with ${known.join(' or ')}`,
): void {
  checkArgument(isObject(options), 'the options are not an object', hint);
  for (const [name, value] of Object.entries(options))
    checkArgument(
      known.includes(name) || value === undefined,
      `there is no option ${quoted(name, 40)}`,
      hint,
    );
}

/** Returns the `signal` option, if it is set. Throws `USAGE` if it is not an `AbortSignal`. */
export function signalOf(
  options: { readonly signal?: AbortSignal | undefined } | undefined,
): AbortSignal | undefined {
  const signal = options?.signal ?? undefined;
  const isSignal = signal === undefined || typeof signal.throwIfAborted === 'function';
  checkArgument(isSignal, 'the signal is not an AbortSignal', 'give the `signal` of an AbortController');
  return signal;
}

/** Throws `USAGE` unless `value` is a string or undefined. */
export const checkText = (value: unknown, name: string): void =>
  checkArgument(
    value === undefined || typeof value === 'string',
    `${name} is not a string`,
    'see docs/develop/sdk.md',
  );

/** Throws `USAGE` unless `id` is a request id (64 hex digits). */
export const checkId = (id: unknown): void =>
  checkArgument(
    typeof id === 'string' && /^[0-9a-f]{64}$/.test(id),
    'the id of the request is not 64 hex digits',
    'give the `id` that a call with `detach` has returned',
  );

const isByte = (value: unknown): boolean => typeof value === 'number' && value === (value & 0xff);

/**
 * Converts a message to bytes. A string is encoded as UTF-8. Throws `USAGE` if the message is neither a
 * string nor bytes.
 */
export function bytesOf(message: unknown): Uint8Array {
  if (typeof message === 'string') return new TextEncoder().encode(message);
  if (isBytes(message)) return message;
  if (isArrayBuffer(message)) return new Uint8Array(message);
  checkArgument(
    Array.isArray(message) && message.every(isByte),
    'the message is neither a text nor bytes',
    'give { kind, message }, with a string or a Uint8Array as message',
  );
  return Uint8Array.from(message);
}
