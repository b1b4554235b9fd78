/**
 * Derived keys: public keys that follow from one key and its chain code. BIP-32 defines them for secp256k1,
 * and SLIP-0010 for P-256.
 *
 * A child key is X + t·G, where t comes from a hash of X, the chain code and the child's index. So everybody
 * who knows X and the chain code can compute all derived public keys, and the holders of X can sign under
 * them. Hardened derivation hashes the private key instead, which no party has.
 */
import { platform } from '#platform';
import { bigintToBytes, bytesToBigint, concatBytes } from '../../../core/bytes.js';
import { invariant, MpcError } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import type { Point } from './curve.js';

/**
 * The index of the child at each level, from the root down: 0 to {@link MAX_PATH_LENGTH} indices below 2^31.
 */
export type Path = readonly number[];

export const MAX_PATH_LENGTH = 10;
const HARDENED = 2 ** 31;

/** A public key from which others can be derived. */
export interface ExtendedKey {
  readonly publicKey: Point;
  /** 32 bytes, not secret. */
  readonly chainCode: Uint8Array;
}

export interface DerivedKey extends ExtendedKey {
  /** e in [0, q), with publicKey = X + e·G for the root's public key X. */
  readonly offset: bigint;
}

/**
 * The chain code of a new key: H("chain code"; X, rid), where rid are the joint random bytes of its key
 * generation.
 */
export const chainCodeOf = (publicKey: Point, rid: Uint8Array): Uint8Array =>
  hash('chain code', [publicKey.toBytes(), rid]);

/** Whether every index can be derived, and there are not too many. */
export const isPath = (path: readonly number[]): boolean =>
  path.length <= MAX_PATH_LENGTH &&
  path.every((index) => Number.isInteger(index) && index >= 0 && index < HARDENED);

/** The path in a text like `0/5`, with at least one index. Throws `USAGE`. */
export function parsePath(text: string): Path {
  if (/\d['hH]/.test(text))
    throw new MpcError('USAGE', 'hardened indices need the whole private key, which no party has', {
      hint: "use indices without ' or h, such as 0/5",
    });
  const path = text.split('/').map(Number);
  if (path.join('/') !== text || !isPath(path))
    throw new MpcError('USAGE', 'the text is not the path of a derived key', {
      hint: `give 1 to ${MAX_PATH_LENGTH} numbers below 2^31, such as 0/5`,
    });
  return path;
}

/** The key at `path` below `root`; for an empty path, `root` itself. */
export function deriveKey(root: ExtendedKey, path: Path): DerivedKey {
  invariant(isPath(path), 'not the path of a derived key');
  return path.reduce(childOf, { ...root, offset: 0n });
}

/**
 * CKDpub of SLIP-0010. In BIP-32, an index has no key if the hash is no scalar or the result is the identity.
 * SLIP-0010 then hashes again until there is one. That happens for one of 2^32 indices on P-256, but never in
 * practice on secp256k1 (one of 2^127), so this function implements BIP-32, too.
 */
function childOf({ publicKey, chainCode, offset }: DerivedKey, index: number): DerivedKey {
  const { curve } = publicKey;
  const indexBytes = bigintToBytes(BigInt(index), 4);
  let data = publicKey.toBytes();
  for (;;) {
    const digest = platform.hmacSha512(chainCode, concatBytes(data, indexBytes));
    const left = bytesToBigint(digest.subarray(0, 32));
    const right = Uint8Array.from(digest.subarray(32));
    if (left < curve.q) {
      const child = curve.sums([{ ofBase: left, points: [publicKey] }])[0]!;
      if (!child.isIdentity) return { publicKey: child, chainCode: right, offset: curve.mod(offset + left) };
    }
    data = concatBytes(Uint8Array.of(1), right);
  }
}
