/**
 * Loads third-party packages that only some keys need. They are loaded on demand, for two reasons. Each
 * package takes time to load. And a loaded package runs its code in the process that holds the key shares,
 * which is a security risk.
 */
import { onDemand, preload } from '../core/on-demand.js';
import type { ListedKey } from '../storage/keystore/keystore.js';

export const loadEthSigner = onDemand('chains', () => import('micro-eth-signer'));
export const loadEthAbi = onDemand('chains', () => import('micro-eth-signer/abi.js'));
export const loadBtcSigner = onDemand('chains', () => import('@scure/btc-signer'));
export const loadBip32 = onDemand('chains', () => import('@scure/bip32'));
export const loadSha3 = onDemand('chains', () => import('@noble/hashes/sha3.js'));
export const loadRipemd = onDemand('chains', () => import('@noble/hashes/legacy.js'));
export const loadAsn1Schema = onDemand('x509', () => import('@peculiar/asn1-schema'));
export const loadAsn1X509 = onDemand('x509', () => import('@peculiar/asn1-x509'));
export const loadAsn1Csr = onDemand('x509', () => import('@peculiar/asn1-csr'));

const X509_KINDS: readonly string[] = ['certificate', 'certificate-request', 'crl', 'ocsp'];

/** Preloads the packages that are needed to show the addresses of these keys and to decode their messages. */
export async function preloadFor(keys: readonly ListedKey[]): Promise<void> {
  if (keys.some(({ curve }) => curve.name === 'secp256k1' || curve.name === 'BIP-340'))
    await preload('chains');
  if (keys.some(({ terms }) => terms.kinds.some((kind) => X509_KINDS.includes(kind)))) await preload('x509');
}
