/**
 * Creates output descriptors (BIP-380, BIP-382, BIP-386, BIP-389). A Bitcoin wallet imports them to watch a
 * key's balance, and to prepare unsigned transactions (PSBTs) for the key.
 */

import { toHex } from '../../core/bytes.js';
import { onDemand } from '../../core/on-demand.js';
import type { Path } from '../../mpc/crypto/curve/derivation.js';
import { publicKeyOf, type SigningKey, sha256 } from './message-type.js';
import { loadRipemd } from './packages.js';

const loadTaproot = onDemand('chains', () => import('./bitcoin/taproot.js'));

/**
 * The descriptors of a key, each with its checksum. They describe native SegWit addresses, or Taproot
 * addresses for a BIP-340 key. A key without a BIP-32 chain code has no derived keys, so it has only
 * `address`.
 */
export interface Descriptors {
  /** The descriptor of the receiving addresses, at 0/0, 0/1, … below the key. */
  readonly receive?: string | undefined;
  /** The descriptor of the change addresses, at 1/0, 1/1, … below the key. */
  readonly change?: string | undefined;
  /** One descriptor for both the receiving and the change addresses. */
  readonly wallet?: string | undefined;
  /** The descriptor of the key's own single address. */
  readonly address: string;
}

export interface WatchedKey {
  /**
   * The BIP-32 fingerprint of the root key, as 8 hex digits. The root key is the key that the parties store,
   * and from which other keys are derived. Wallets treat it as their master key.
   */
  readonly fingerprint: string;
  readonly descriptors: Descriptors;
  /**
   * The expression `[fingerprint/path]xpub`, which names the key as a cosigner in a multisig descriptor.
   * Absent for a BIP-340 key, which cannot be a cosigner.
   */
  readonly keyExpression?: string | undefined;
  /** For a BIP-340 key: the x-only internal key in hex, as it appears in PSBTs. */
  readonly internalKey?: string;
  /**
   * For a BIP-340 key: the x-only output key in hex. The address encodes this key, and signatures verify
   * against it.
   */
  readonly outputKey?: string;
}

/**
 * Returns the data that a wallet needs to watch the key at `path` below `key`. The curve must be secp256k1 or
 * BIP-340. `xpub` is the extended public key at `path`.
 */
export async function watchedKeyOf(
  key: SigningKey,
  path: Path,
  xpub: string | undefined,
): Promise<WatchedKey> {
  const { ripemd160 } = await loadRipemd();
  const fingerprint = toHex(ripemd160(sha256(publicKeyOf({ key }))).subarray(0, 4));
  const origin = `[${[fingerprint, ...path].join('/')}]`;
  const keyExpression = xpub && `${origin}${xpub}`;
  const publicKey = publicKeyOf({ key, path });
  const descriptorsOf = (script: 'wpkh' | 'tr', own: Uint8Array): Descriptors => {
    const of = (inner: string): string => `${script}(${inner})#${descriptorChecksum(`${script}(${inner})`)}`;
    const below = (chain: string): string | undefined => keyExpression && of(`${keyExpression}/${chain}/*`);
    return {
      receive: below('0'),
      change: below('1'),
      wallet: below('<0;1>'),
      address: of(`${origin}${toHex(own)}`),
    };
  };
  if (key.curve !== 'BIP-340')
    return { fingerprint, descriptors: descriptorsOf('wpkh', publicKey), keyExpression };
  const { outputKeyOf, xOnly } = await loadTaproot();
  const internalKey = xOnly(publicKey);
  return {
    fingerprint,
    descriptors: descriptorsOf('tr', internalKey),
    internalKey: toHex(internalKey),
    outputKey: toHex(outputKeyOf(internalKey)),
  };
}

const CHARACTERS =
  '0123456789()[],\'/*abcdefgh@:$%{}IJKLMNOPQRSTUVWXYZ&+-.;<=>?!^_|~ijklmnopqrstuvwxyzABCDEFGH`#"\\ ';
const CHECKSUM_CHARACTERS = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l';
const GENERATOR = [0xf5dee51989n, 0xa9fdca3312n, 0x1bab10e32dn, 0x3706b1677an, 0x644d626ffdn];

/** Adds one symbol to the checksum, which is a BCH code. */
const withSymbol = (sum: bigint, symbol: number): bigint =>
  GENERATOR.reduce(
    (next, factor, bit) => ((sum >> BigInt(35 + bit)) & 1n ? next ^ factor : next),
    ((sum & 0x7ffffffffn) << 5n) ^ BigInt(symbol),
  );

/**
 * Computes the 8-character checksum that follows the `#` of a descriptor (BIP-380). Returns undefined if
 * `text` contains a character that descriptors do not allow.
 */
export function descriptorChecksum(text: string): string | undefined {
  const positions = [...text].map((character) => CHARACTERS.indexOf(character));
  if (positions.includes(-1)) return undefined;
  const symbols: number[] = [];
  for (let at = 0; at < positions.length; at += 3) {
    const three = positions.slice(at, at + 3);
    const groups = three.reduce((sum, position) => sum * 3 + (position >> 5), 0);
    symbols.push(...three.map((position) => position & 31), groups);
  }
  const sum = [...symbols, ...new Array<number>(8).fill(0)].reduce(withSymbol, 1n) ^ 1n;
  const characterAt = (_: unknown, at: number) =>
    CHECKSUM_CHARACTERS[Number((sum >> BigInt(35 - 5 * at)) & 31n)];
  return Array.from({ length: 8 }, characterAt).join('');
}
