/**
 * Builds Bitcoin output scripts for a single key or for a multisig wallet. An output script, or "lock",
 * defines who can spend the output.
 */
import { ECDH } from 'node:crypto';
import { ripemd160 } from '@noble/hashes/legacy.js';
import { concatBytes, equalBytes, viewOf } from '../../../core/bytes.js';
import type { Path } from '../../../mpc/crypto/curve/derivation.js';
import { sha256 } from '../message-type.js';

/** An output script, with the data that is needed to spend the output. */
export interface LockingScript {
  readonly script: Uint8Array;
  /** The script that is included in the signed data when the output is spent (`scriptCode` in BIP-143). */
  readonly scriptCode: Uint8Array;
  /** The redeem script of a P2SH output. A wallet needs it to complete the input that spends the output. */
  readonly redeemScript?: Uint8Array | undefined;
  /** Whether the output is of a pre-SegWit type, whose signature does not cover the amount. */
  readonly isLegacy: boolean;
  /**
   * For a Taproot output, the x coordinate of the public key from which the script is built (the internal key
   * of BIP-341).
   */
  readonly internalKey?: Uint8Array | undefined;
}

/** The origin of a key (BIP-32), as a wallet states it. */
export interface KeyOrigin {
  /** The fingerprint of the ancestor key from which `path` starts. */
  readonly fingerprint: number;
  readonly path: Path;
}

/**
 * The public keys that a partially signed transaction (PSBT) lists for an input or output, each with its
 * origin.
 */
export type Derivations = readonly (readonly [publicKey: Uint8Array, KeyOrigin])[];

const hash160 = (bytes: Uint8Array): Uint8Array => ripemd160(sha256(bytes));

/**
 * Builds the two SegWit output scripts (BIP-141, version 0) for `hash`: the native script, and the script
 * that is wrapped in P2SH.
 */
function segwitLocks(
  hash: Uint8Array,
  scriptCode: Uint8Array,
): readonly [plain: LockingScript, wrapped: LockingScript] {
  const program = Uint8Array.of(0, hash.length, ...hash);
  const wrapped = Uint8Array.of(0xa9, 20, ...hash160(program), 0x87);
  return [
    { script: program, scriptCode, isLegacy: false },
    { script: wrapped, scriptCode, redeemScript: program, isLegacy: false },
  ];
}

/**
 * If `script` pays to `publicKey`, returns the data that is needed to spend it. The script may be P2PKH,
 * P2WPKH, or P2WPKH wrapped in P2SH. The two P2WPKH forms are tried only for a compressed key, because SegWit
 * allows only compressed keys.
 */
export function lockOfKey(publicKey: Uint8Array, script: Uint8Array): LockingScript | undefined {
  const hash = hash160(publicKey);
  const p2pkh = Uint8Array.of(0x76, 0xa9, 20, ...hash, 0x88, 0xac);
  const legacy: LockingScript = { script: p2pkh, scriptCode: p2pkh, isLegacy: true };
  const locks = publicKey.length === 33 ? [legacy, ...segwitLocks(hash, p2pkh)] : [legacy];
  return locks.find((lock) => equalBytes(lock.script, script));
}

/**
 * Converts a compressed public key to the uncompressed encoding. Returns undefined if the bytes are not a
 * valid compressed key. Uses OpenSSL, so that no curve implementation has to be loaded.
 */
export function uncompressed(publicKey: Uint8Array): Uint8Array | undefined {
  try {
    return publicKey.length === 33 ? (ECDH.convertKey(publicKey, 'secp256k1') as Buffer) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the compressed and the uncompressed encoding of a key. The oldest wallets derived their addresses
 * from the uncompressed one.
 */
export const encodingsOf = (publicKey: Uint8Array): readonly Uint8Array[] => [
  publicKey,
  uncompressed(publicKey)!,
];

/** Builds the P2WSH output script for `witnessScript` in two forms: native, and wrapped in P2SH. */
export const locksOfScript = (
  witnessScript: Uint8Array,
): readonly [plain: LockingScript, wrapped: LockingScript] =>
  segwitLocks(sha256(witnessScript), witnessScript);

const OP_CHECKMULTISIG = 0xae;

/** Builds the multisig script that requires signatures from `threshold` of the `publicKeys` (BIP-383). */
export function multisigScript(threshold: number, publicKeys: readonly Uint8Array[]): Uint8Array {
  const count = (value: number) => (value <= 16 ? Uint8Array.of(0x50 + value) : Uint8Array.of(1, value));
  const pushes = publicKeys.map((publicKey) => Uint8Array.of(publicKey.length, ...publicKey));
  return concatBytes(count(threshold), ...pushes, count(publicKeys.length), Uint8Array.of(OP_CHECKMULTISIG));
}

export const isTaproot = (script: Uint8Array): boolean =>
  script.length === 34 && script[0] === 0x51 && script[1] === 32;

export const isP2wsh = (script: Uint8Array): boolean =>
  script.length === 34 && script[0] === 0 && script[1] === 32;

/** The first hardened child index. ecdsa-mpc never derives hardened keys. */
export const HARDENED = 2 ** 31;

export const fingerprintOf = (publicKey: Uint8Array): number => viewOf(hash160(publicKey)).getUint32(0);
