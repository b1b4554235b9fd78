/**
 * Byte strings: hex, concatenation, big-endian integers, constant-time comparison, and secrets that are wiped
 * after use. Even `--help` loads this file, so it imports no package.
 */
import { platform } from '#platform';
import { invariant } from './errors.js';

/**
 * Returns `length` uniformly random bytes. The code in `src/mpc/crypto` and `src/mpc/protocol` receives such
 * a function as an argument, so that tests can replace it.
 */
export type Random = (length: number) => Uint8Array;

/**
 * Returns random bytes from the system's secure generator. No second copy of the bytes is made, so the caller
 * can wipe them.
 */
export const randomBytes: Random = (length) => platform.fillRandom(new Uint8Array(length));

/** `bytes` in lower-case hex. */
export const toHex = (bytes: Uint8Array): string => platform.toHex(bytes);

/**
 * Decodes UTF-8, and keeps a byte order mark at the start, which a default `TextDecoder` drops. Invalid bytes
 * become U+FFFD. Use it for the fields of binary formats. saved-text.ts reads the files that users save.
 */
export const exactText = (bytes: Uint8Array): string => platform.textsIn(bytes)(0, bytes.length);

/** Decodes hex in upper or lower case. Returns `undefined` if `text` is not hex or has an odd length. */
export function fromHex(text: string): Uint8Array | undefined {
  if (text.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(text)) return undefined;
  return platform.parseHex(text);
}

export const viewOf = ({ buffer, byteOffset, length }: Uint8Array): DataView =>
  new DataView(buffer, byteOffset, length);

export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  const out = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    out.set(part, offset);
    offset += part.length;
  }
  return out;
}

/**
 * Whether `a` equals `b`, in time that depends only on their lengths. Node's `timingSafeEqual` would expose
 * the library's users to the abort that src/apps/cli/fast-calls.ts describes.
 */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  let difference = 0;
  for (let at = 0; at < a.length; at++) difference |= a[at]! ^ b[at]!;
  return difference === 0;
}

/** Returns `values` without duplicates, sorted bytewise. */
export function sortedUnique(values: readonly Uint8Array[]): Uint8Array[] {
  const sorted = values.toSorted((a, b) => (toHex(a) < toHex(b) ? -1 : 1));
  return sorted.filter((value, k) => k === 0 || !equalBytes(value, sorted[k - 1]!));
}

/** The non-negative integer with these big-endian bytes; 0 for an empty array. */
export const bytesToBigint = (bytes: Uint8Array): bigint =>
  bytes.length === 0 ? 0n : BigInt(`0x${toHex(bytes)}`);

/**
 * Encodes a non-negative integer as big-endian bytes. If `length` is given, the result is padded to that
 * length. Otherwise it is as short as possible, and empty for 0. Throws `BUG` if `value` is negative or does
 * not fit.
 */
export function bigintToBytes(value: bigint, length?: number): Uint8Array {
  invariant(value >= 0n, 'bigintToBytes: negative value');
  let hex = value === 0n ? '' : value.toString(16);
  if (hex.length % 2 !== 0) hex = `0${hex}`;
  if (length !== undefined) {
    invariant(hex.length <= 2 * length, 'bigintToBytes: value too long');
    hex = hex.padStart(2 * length, '0');
  }
  return platform.parseHex(hex);
}

/**
 * Encodes an integer as a sign byte (1 if negative, else 0), followed by its absolute value in as few
 * big-endian bytes as possible.
 */
export const signedToBytes = (value: bigint): Uint8Array =>
  concatBytes(Uint8Array.of(value < 0n ? 1 : 0), bigintToBytes(value < 0n ? -value : value));

/** The length of |value| in bits; 0 for 0. */
export function bitLength(value: bigint): number {
  const magnitude = value < 0n ? -value : value;
  if (magnitude === 0n) return 0;
  const hex = magnitude.toString(16);
  return (hex.length - 1) * 4 + (32 - Math.clz32(Number.parseInt(hex.charAt(0), 16)));
}

/** Runs `act`, which takes ownership of `owned`, and returns its result. Disposes `owned` if `act` fails. */
export async function disposeOnFailure<T>(owned: Disposable, act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    owned[Symbol.dispose]();
    throw error;
  }
}

/**
 * A secret byte string that is wiped when disposed. Hold it in a `using` declaration, or dispose it in
 * `finally`. Printing, JSON and structured cloning never show its content. Using it after disposal throws.
 */
export class Secret implements Disposable {
  static #live = 0;
  #bytes: Uint8Array | undefined;

  private constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    Secret.#live += 1;
  }

  /** Takes ownership of `bytes`. The caller must not use the array any more. */
  static own(bytes: Uint8Array): Secret {
    return new Secret(bytes);
  }

  static random(length: number): Secret {
    return new Secret(randomBytes(length));
  }

  /** Creates a secret from `value`, as `length` big-endian bytes. The BigInt itself cannot be wiped. */
  static fromBigint(value: bigint, length: number): Secret {
    return new Secret(bigintToBytes(value, length));
  }

  /** The number of secrets in this thread that have not been disposed. Tests use it to find leaks. */
  static get live(): number {
    return Secret.#live;
  }

  /** The bytes themselves, not a copy. Do not keep a reference. Throws `BUG` after disposal. */
  get bytes(): Uint8Array {
    invariant(this.#bytes !== undefined, 'a secret was used after it was wiped');
    return this.#bytes;
  }

  get disposed(): boolean {
    return this.#bytes === undefined;
  }

  /**
   * Returns the bytes as a big-endian integer. A BigInt cannot be wiped, so use the result for arithmetic and
   * do not store it.
   */
  toBigint(): bigint {
    return bytesToBigint(this.bytes);
  }

  /** An independent copy, which must be disposed too. */
  clone(): Secret {
    return new Secret(Uint8Array.from(this.bytes));
  }

  dispose(): void {
    if (this.#bytes === undefined) return;
    this.#bytes.fill(0);
    this.#bytes = undefined;
    Secret.#live -= 1;
  }

  [Symbol.dispose](): void {
    this.dispose();
  }

  toString(): string {
    return '[Secret]';
  }

  toJSON(): string {
    return '[Secret]';
  }

  [Symbol.for('nodejs.util.inspect.custom')](): string {
    return '[Secret]';
  }
}
