/** Output descriptors (BIP-380, BIP-382, BIP-386, BIP-389), from which a Bitcoin wallet watches a key and writes PSBTs for it. */

import { toHex } from '../core/bytes.js';
import { onDemand } from '../core/on-demand.js';
import type { Path } from '../crypto/curve/derivation.js';
import { publicKeyOf, type SigningKey, sha256 } from './kind.js';
import { loadRipemd } from './packages.js';

const loadTaproot = onDemand('chains', () => import('./bitcoin/taproot.js'));

/** All are native SegWit, or Taproot on BIP-340, and end with their checksum. A key without a chain code has only `address`. */
export interface Descriptors {
  /** The keys 0/0, 0/1, … below the key. */
  readonly receive?: string | undefined;
  /** The keys 1/0, 1/1, … */
  readonly change?: string | undefined;
  /** Both in one descriptor. */
  readonly wallet?: string | undefined;
  /** The one address of the key itself. */
  readonly address: string;
}

export interface WatchedKey {
  /** Of the stored key, which stands where wallets have their master key: 8 hex digits (BIP-32). */
  readonly fingerprint: string;
  readonly descriptors: Descriptors;
  /** `[fingerprint/path]xpub`: the key as a cosigner of a multisig wallet. A key on BIP-340 cannot be one. */
  readonly keyExpression?: string | undefined;
  /** On BIP-340: the key, x-only in hex, as PSBTs name it. */
  readonly internalKey?: string;
  /** On BIP-340: the x-only key in its address, under which its signatures verify. */
  readonly outputKey?: string;
}

/** What a wallet needs of the key at `path` below `key`, which is on secp256k1 or BIP-340. `xpub` is that of the key at `path`. */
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

/** One step of the BCH code. */
const withSymbol = (sum: bigint, symbol: number): bigint =>
  GENERATOR.reduce(
    (next, factor, bit) => ((sum >> BigInt(35 + bit)) & 1n ? next ^ factor : next),
    ((sum & 0x7ffffffffn) << 5n) ^ BigInt(symbol),
  );

/** The 8 characters that follow `text` and `#` (BIP-380). `undefined`: the text has a character that no descriptor has. */
export function descriptorChecksum(text: string): string | undefined {
  const places = [...text].map((character) => CHARACTERS.indexOf(character));
  if (places.includes(-1)) return undefined;
  const symbols: number[] = [];
  for (let at = 0; at < places.length; at += 3) {
    const three = places.slice(at, at + 3);
    const groups = three.reduce((sum, place) => sum * 3 + (place >> 5), 0);
    symbols.push(...three.map((place) => place & 31), groups);
  }
  const sum = [...symbols, ...new Array<number>(8).fill(0)].reduce(withSymbol, 1n) ^ 1n;
  const characterAt = (_: unknown, at: number) =>
    CHECKSUM_CHARACTERS[Number((sum >> BigInt(35 - 5 * at)) & 31n)];
  return Array.from({ length: 8 }, characterAt).join('');
}
