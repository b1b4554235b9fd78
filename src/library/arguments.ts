/** Checks what programs hand to the package. A program in JavaScript has no compiler that does so. */
import { isAnyArrayBuffer, isUint8Array } from 'node:util/types';
import { MpcError } from '../core/errors.js';
import { optionMeantBy } from '../core/misspelling.js';
import { quoted } from '../core/untrusted.js';

/** Throws `USAGE` unless `condition` holds. */
export function checkArgument(condition: boolean, message: string, hint: string): asserts condition {
  if (!condition) throw new MpcError('USAGE', message, { hint });
}

export const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/** Throws `USAGE` for an option that is not `known`: the caller would rely on something that has no effect. */
export function checkOptions(options: unknown, known: readonly string[]): void {
  const hint = `give an object with ${known.join(' or ')}`;
  checkArgument(isObject(options), 'the options are not an object', hint);
  for (const [name, value] of Object.entries(options))
    checkArgument(
      known.includes(name) || value === undefined,
      `there is no option ${quoted(name, 40)}`,
      hint,
    );
}

const SIGN_OPTIONS = ['signal', 'note', 'idempotencyKey', 'detach'];

const givenNames = (fields: unknown): string[] =>
  isObject(fields)
    ? Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [name]))
    : [];

/**
 * Throws `USAGE` for an unknown option of a lasting request. Other calls may have more fields, as in released programs, but none
 * that looks like an option: the caller would believe that a second try is safe.
 */
export function checkSignOptions(options: unknown, messages: readonly unknown[]): void {
  checkArgument(
    typeof options !== 'string',
    'the options are not an object',
    'give { idempotencyKey, note }',
  );
  const names = givenNames(options);
  for (const name of names) {
    const meant = optionMeantBy(name) ?? name;
    checkArgument(meant === name, `there is no option ${quoted(name, 40)}`, `write ${meant}`);
  }
  if (names.includes('idempotencyKey') || names.includes('detach')) checkOptions(options, SIGN_OPTIONS);
  checkArgument(
    names.includes('idempotencyKey') ||
      !messages.flatMap(givenNames).some((name) => optionMeantBy(name) === 'idempotencyKey'),
    'a message cannot have an idempotency key',
    'give { idempotencyKey } as the second argument',
  );
}

/** The `signal` of the options, if they have one. Throws `USAGE` if it is something else. */
export function signalOf(
  options: { readonly signal?: AbortSignal | undefined } | undefined,
): AbortSignal | undefined {
  const signal = options?.signal ?? undefined;
  const isSignal = signal === undefined || typeof signal.throwIfAborted === 'function';
  checkArgument(isSignal, 'the signal is not an AbortSignal', 'give the `signal` of an AbortController');
  return signal;
}

/** Throws `USAGE` unless `value` is a string or missing. */
export const checkText = (value: unknown, name: string): void =>
  checkArgument(
    value === undefined || typeof value === 'string',
    `${name} is not a string`,
    'see docs/develop/sdk.md',
  );

/** Throws `USAGE` for anything but the id of a request. */
export const checkId = (id: unknown): void =>
  checkArgument(
    typeof id === 'string' && /^[0-9a-f]{64}$/.test(id),
    'the id of the request is not 64 hex digits',
    'give the `id` that a call with `detach` has returned',
  );

const isByte = (value: unknown): boolean => typeof value === 'number' && value === (value & 0xff);

/** The bytes of a message to sign; a text is taken as UTF-8. Throws `USAGE` for anything else. */
export function bytesOf(message: unknown): Uint8Array {
  if (typeof message === 'string') return new TextEncoder().encode(message);
  if (isUint8Array(message)) return message;
  if (isAnyArrayBuffer(message)) return new Uint8Array(message);
  checkArgument(
    Array.isArray(message) && message.every(isByte),
    'the message is neither a text nor bytes',
    'give { kind, message }, with a string or a Uint8Array as message',
  );
  return Uint8Array.from(message);
}
