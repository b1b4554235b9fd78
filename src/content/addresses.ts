/** How wallets and block explorers name a key: addresses on Ethereum and Bitcoin, and extended public keys. */

import { onDemand } from '../core/on-demand.js';
import type { Point } from '../crypto/curve/curve.js';
import type { ExtendedKey, Path } from '../crypto/curve/derivation.js';
import { type NetworkName, networkOf } from './networks.js';
import { loadBip32, loadBtcSigner, loadEthSigner } from './packages.js';
import { isSolanaAddress } from './solana/address.js';

const loadTaproot = onDemand('chains', () => import('./bitcoin/taproot.js'));

export interface Addresses {
  /** `0x` and 40 hex digits, whose case is a checksum (EIP-55). A key on BIP-340 has none. */
  readonly ethereum?: string;
  /** P2WPKH (BIP-141, BIP-173): `bc1q…` on the main network. On BIP-340 it is Taproot (BIP-86, BIP-350): `bc1p…`. */
  readonly bitcoin: string;
}

/** The addresses of a public key; `undefined` on other curves than secp256k1 and BIP-340. */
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
 * The same extended public key (BIP-32) in two forms. With either, a wallet shows the balance and new addresses of a key
 * without being able to spend: for receiving it derives 0/0, 0/1, … below the key, for change 1/0, 1/1, …
 */
export interface ExtendedPublicKeys {
  /** `xpub…` or `tpub…`. Does not say which kind of address belongs to the key: choose native SegWit in the wallet, or Taproot on BIP-340. */
  readonly xpub: string;
  /** `zpub…` or `vpub…` (SLIP-0132), for wallets that offer no choice and take an `xpub` for old addresses (`1…`). A key on BIP-340 has none. */
  readonly zpub?: string;
}

/**
 * The extended public keys at `path` below `root`; `undefined` on other curves than secp256k1 and BIP-340. The root has depth 0, no
 * parent fingerprint and child number 0, like the master key of a wallet.
 */
export async function extendedPublicKeysOf(
  root: ExtendedKey,
  path: Path,
  network?: NetworkName,
): Promise<ExtendedPublicKeys | undefined> {
  const { name } = root.publicKey.curve;
  if (name !== 'secp256k1' && name !== 'BIP-340') return undefined;
  const { HDKey } = await loadBip32();
  const [publicKey, chainCode] = [root.publicKey.toBytes(), root.chainCode];
  const forms = networkOf({ network });
  const [xpub, zpub] = [forms.xpub, forms.zpub].map((versions) =>
    path.reduce((key, index) => key.deriveChild(index), new HDKey({ versions, publicKey, chainCode })),
  );
  if (name === 'BIP-340') return { xpub: xpub!.publicExtendedKey };
  return { xpub: xpub!.publicExtendedKey, zpub: zpub!.publicExtendedKey };
}

export const isSegwit = (text: string): boolean =>
  /^((bc|tb|bcrt)1[0-9a-z]{11,87}|(BC|TB|BCRT)1[0-9A-Z]{11,87})$/.test(text);

/**
 * An address of Ethereum, Bitcoin or Solana in the spelling by which it can be compared: the first and those of SegWit have no
 * difference between cases, all others do. `undefined` for a text that cannot be one. Checks no checksum.
 */
export function plainAddress(text: string): string | undefined {
  if (/^0x[0-9a-fA-F]{40}$/.test(text)) return text.toLowerCase();
  if (isSegwit(text)) return text.toLowerCase();
  if (isSolanaAddress(text)) return text;
  // Those of the test networks begin with m, n, 2M or 2N, and have one length.
  const isBase58 = /^[1-9A-HJ-NP-Za-km-z]{26,35}$/.test(text);
  return isBase58 && /^([13]|([mn]|2[MN]).{33}$)/.test(text) ? text : undefined;
}
