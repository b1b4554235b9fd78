/**
 * Modular powers by RSA encryption without padding, which computes base^exponent modulo any odd modulus.
 *
 * OpenSSL does this in at most half the time of `modPow`, but the time depends on the exponent. So it is only
 * for public numbers. For moduli longer than 3072 bits, OpenSSL allows only exponents of at most 64 bits.
 */
import { constants, publicEncrypt } from 'node:crypto';
import { bigintToBytes, bitLength, bytesToBigint, concatBytes } from '../../../core/bytes.js';
import { computesPowers } from './modpow.js';
import { mod } from './modular.js';

const MIN_BITS = 512;
const MAX_BITS = 3072;

/** The DER element (X.690) with these contents, less than 64 KiB. Wipes the contents. */
function element(tag: number, ...contents: Uint8Array[]): Uint8Array {
  const length = contents.reduce((sum, content) => sum + content.length, 0);
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  const der = concatBytes(Uint8Array.of(tag, ...size), ...contents);
  for (const content of contents) content.fill(0);
  return der;
}

/** A positive INTEGER, whose first bit is 0. */
const integer = (value: bigint): Uint8Array =>
  element(0x02, bigintToBytes(value, Math.floor(bitLength(value) / 8) + 1));

/**
 * base^exponent mod modulus for base < modulus and exponent < modulus. OpenSSL frees its copy of the key
 * after the call, but does not wipe it.
 */
function encrypt(base: bigint, exponent: bigint, modulus: bigint): bigint {
  const der = element(0x30, integer(modulus), integer(exponent)); // RSAPublicKey of RFC 8017 §A.1.1
  const message = bigintToBytes(base, Math.ceil(bitLength(modulus) / 8));
  const key = {
    key: Buffer.from(der.buffer),
    format: 'der',
    type: 'pkcs1',
    padding: constants.RSA_NO_PADDING,
  } as const;
  try {
    return bytesToBigint(publicEncrypt(key, message));
  } finally {
    der.fill(0);
  }
}

/** Computes powers by RSA encryption where OpenSSL passes a self-test. There is one for each thread. */
export class RsaEngine {
  readonly #encrypt: typeof encrypt;
  /** Whether the self-test has passed. */
  #isUsable: boolean | undefined;

  constructor(power = encrypt) {
    this.#encrypt = power;
  }

  power(base: bigint, exponent: bigint, modulus: bigint): bigint | undefined {
    const bits = bitLength(modulus);
    if (modulus % 2n !== 1n || bits < MIN_BITS || bits > MAX_BITS) return undefined;
    if (exponent <= 0n || exponent >= modulus) return undefined;
    this.#isUsable ??= computesPowers(this.#encrypt, [3n, (1n << 520n) / 5n]);
    if (!this.#isUsable) return undefined;
    try {
      return this.#encrypt(mod(base, modulus), exponent, modulus);
    } catch {
      return undefined;
    }
  }
}

const engine = new RsaEngine();

/**
 * base^exponent mod modulus in 0 … modulus − 1, for any base, in time that depends on all three. `undefined`
 * unless the modulus is odd and has 512 to 3072 bits, 0 < exponent < modulus, and OpenSSL computes such
 * powers.
 */
export const rsaPower = (base: bigint, exponent: bigint, modulus: bigint): bigint | undefined =>
  engine.power(base, exponent, modulus);
