/**
 * Computes the identifiers by which wallets and block explorers know a key: its Ethereum and Bitcoin
 * addresses, and its extended public keys. A "BIP-340 key" is a key that makes Schnorr signatures for
 * Bitcoin's Taproot.
 */

import { onDemand } from '../../core/on-demand.js';
import type { Point } from '../../mpc/crypto/curve/curve.js';
import type { ExtendedKey, Path } from '../../mpc/crypto/curve/derivation.js';
import { type NetworkName, networkOf } from './networks.js';
import { loadBip32, loadBtcSigner, loadEthSigner } from './packages.js';
import { isSolanaAddress } from './solana/address.js';

const loadTaproot = onDemand('chains', () => import('./bitcoin/taproot.js'));

export interface Addresses {
  /**
   * The Ethereum address: `0x` and 40 hex digits, with the mixed-case checksum of EIP-55. Absent for a
   * BIP-340 key.
   */
  readonly ethereum?: string;
  /**
   * The Bitcoin address. For a secp256k1 key it is P2WPKH (BIP-141, BIP-173), `bc1q…` on the main network.
   * For a BIP-340 key it is Taproot (BIP-86, BIP-350), `bc1p…`.
   */
  readonly bitcoin: string;
}

/** Returns the addresses of a public key, or undefined if its curve is neither secp256k1 nor BIP-340. */
export async function addressesOf(publicKey: Point, network?: NetworkName): Promise<Addresses | undefined> {
  if (publicKey.curve.name === 'BIP-340') {
    const { Address } = await loadBtcSigner();
    const { outputKeyOf, xOnly } = await loadTaproot();
    const pubkey = outputKeyOf(xOnly(publicKey.toBytes()));
    return { bitcoin: Address(networkOf({ network }).prefixes).encode({ type: 'tr', pubkey }) };
  }
  if (publicKey.curve.name !== 'secp256k1') return undefined;
  const [{ addr }, { p2wpkh }] = await Promise.all([loadEthSigner(), loadBtcSigner()]);
  const bytes = publicKey.toBytes();
  return {
    ethereum: addr.fromPublicKey(bytes),
    bitcoin: p2wpkh(bytes, networkOf({ network }).prefixes).address,
  };
}

/**
 * One extended public key (BIP-32) in two encodings. With either, a wallet can show the key's balance and
 * create new addresses, but cannot spend. The wallet derives receiving addresses at 0/0, 0/1, … and change
 * addresses at 1/0, 1/1, …
 */
export interface ExtendedPublicKeys {
  /**
   * The `xpub…` or `tpub…` encoding. It does not specify an address type, so the user must choose one in the
   * wallet: native SegWit, or Taproot for a BIP-340 key.
   */
  readonly xpub: string;
  /**
   * The `zpub…` or `vpub…` encoding (SLIP-0132), which specifies native SegWit addresses. It is for wallets
   * that offer no choice of address type. From an `xpub`, such a wallet would derive legacy addresses (`1…`).
   * Absent for a BIP-340 key.
   */
  readonly zpub?: string;
}

/**
 * Returns the extended public keys at `path` below `root`, or undefined if the curve is neither secp256k1 nor
 * BIP-340. The root is encoded like the master key of a wallet: with depth 0, no parent fingerprint and child
 * number 0.
 */
export async function extendedPublicKeysOf(
  root: ExtendedKey,
  path: Path,
  network?: NetworkName,
): Promise<ExtendedPublicKeys | undefined> {
  const { name } = root.publicKey.curve;
  if (name !== 'secp256k1' && name !== 'BIP-340') return undefined;
  const { HDKey } = await loadBip32();
  const publicKey = root.publicKey.toBytes();
  const chainCode = root.chainCode;
  const networkParameters = networkOf({ network });
  const [xpub, zpub] = [networkParameters.xpub, networkParameters.zpub].map((versions) =>
    path.reduce((key, index) => key.deriveChild(index), new HDKey({ versions, publicKey, chainCode })),
  );
  if (name === 'BIP-340') return { xpub: xpub!.publicExtendedKey };
  return { xpub: xpub!.publicExtendedKey, zpub: zpub!.publicExtendedKey };
}

export const isSegwit = (text: string): boolean =>
  /^((bc|tb|bcrt)1[0-9a-z]{11,87}|(BC|TB|BCRT)1[0-9A-Z]{11,87})$/.test(text);

/**
 * Normalises an Ethereum, Bitcoin or Solana address so that it can be compared as a string. Ethereum and
 * SegWit addresses are case-insensitive, and are converted to lower case. All other addresses are
 * case-sensitive, and are returned unchanged. Returns undefined if the text cannot be an address. Does not
 * verify checksums.
 */
export function normalizedAddress(text: string): string | undefined {
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return text.toLowerCase();
  if (isSegwit(text)) return text.toLowerCase();
  if (isSolanaAddress(text)) return text;
  // Base58 addresses of Bitcoin's main network begin with 1 or 3. On the test networks they begin with m, n,
  // 2M or 2N, and 33 more characters follow.
  const isBase58 = /^[1-9A-HJ-NP-Za-km-z]{26,35}$/.test(text);
  return isBase58 && /^([13]|([mn]|2[MN]).{33}$)/.test(text) ? text : undefined;
}
