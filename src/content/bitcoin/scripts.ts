/** The scripts under which a key holds coins, alone or with cosigners. */
import { ECDH } from 'node:crypto';
import { ripemd160 } from '@noble/hashes/legacy.js';
import { concatBytes, equalBytes, viewOf } from '../../core/bytes.js';
import type { Path } from '../../crypto/curve/derivation.js';
import { sha256 } from '../kind.js';

/** An output's script, and what is needed to spend from it. */
export interface Lock {
  readonly script: Uint8Array;
  /** The script that a signature covers. */
  readonly scriptCode: Uint8Array;
  /** Of an output in P2SH. Without it nobody can finalise the input. */
  readonly redeemScript?: Uint8Array | undefined;
  /** Whether the output is older than SegWit, so that its signature covers no amount. */
  readonly isLegacy: boolean;
  /** Of an output of Taproot: x-only. */
  readonly internalKey?: Uint8Array | undefined;
}

/** Where a wallet says that a key comes from (BIP-32). */
export interface Origin {
  /** Of the key at which the path begins. */
  readonly fingerprint: number;
  readonly path: Path;
}

/** The public keys that a PSBT names beside an input or output. */
export type Derivations = readonly (readonly [publicKey: Uint8Array, Origin])[];

export const hash160 = (bytes: Uint8Array): Uint8Array => ripemd160(sha256(bytes));

/** A witness program of version 0, plain and in P2SH (BIP-141). */
function segwitLocks(hash: Uint8Array, scriptCode: Uint8Array): readonly [plain: Lock, wrapped: Lock] {
  const program = Uint8Array.of(0, hash.length, ...hash);
  const wrapped = Uint8Array.of(0xa9, 20, ...hash160(program), 0x87);
  return [
    { script: program, scriptCode, isLegacy: false },
    { script: wrapped, scriptCode, redeemScript: program, isLegacy: false },
  ];
}

/** The lock of `publicKey` that has `script`: P2PKH, or P2WPKH, plain or in P2SH. SegWit takes compressed keys only. */
export function lockOfKey(publicKey: Uint8Array, script: Uint8Array): Lock | undefined {
  const hash = hash160(publicKey);
  const p2pkh = Uint8Array.of(0x76, 0xa9, 20, ...hash, 0x88, 0xac);
  const legacy: Lock = { script: p2pkh, scriptCode: p2pkh, isLegacy: true };
  const locks = publicKey.length === 33 ? [legacy, ...segwitLocks(hash, p2pkh)] : [legacy];
  return locks.find((lock) => equalBytes(lock.script, script));
}

/** The long encoding of a compressed key; `undefined` for other bytes. OpenSSL computes it, so that no curve has to be loaded. */
export function uncompressed(publicKey: Uint8Array): Uint8Array | undefined {
  try {
    return publicKey.length === 33 ? (ECDH.convertKey(publicKey, 'secp256k1') as Buffer) : undefined;
  } catch {
    return undefined;
  }
}

/** A compressed key in both encodings. The oldest wallets made their addresses of the long one. */
export const encodingsOf = (publicKey: Uint8Array): readonly Uint8Array[] => [
  publicKey,
  uncompressed(publicKey)!,
];

/** P2WSH of `witnessScript`. */
export const locksOfScript = (witnessScript: Uint8Array): readonly [plain: Lock, wrapped: Lock] =>
  segwitLocks(sha256(witnessScript), witnessScript);

const OP_CHECKMULTISIG = 0xae;

/** The script that `threshold` of `publicKeys` can satisfy (BIP-383). */
export function multisigScript(threshold: number, publicKeys: readonly Uint8Array[]): Uint8Array {
  const count = (value: number) => (value <= 16 ? Uint8Array.of(0x50 + value) : Uint8Array.of(1, value));
  const pushes = publicKeys.map((publicKey) => Uint8Array.of(publicKey.length, ...publicKey));
  return concatBytes(count(threshold), ...pushes, count(publicKeys.length), Uint8Array.of(OP_CHECKMULTISIG));
}

export const isTaproot = (script: Uint8Array): boolean =>
  script.length === 34 && script[0] === 0x51 && script[1] === 32;

export const isP2wsh = (script: Uint8Array): boolean =>
  script.length === 34 && script[0] === 0 && script[1] === 32;

/** Steps from this one on are hardened. No key is derived by them here. */
export const HARDENED = 2 ** 31;

export const fingerprintOf = (publicKey: Uint8Array): number => viewOf(hash160(publicKey)).getUint32(0);
