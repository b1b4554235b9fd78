/**
 * Loads third-party packages that only some keys need. The packages are loaded on demand, for two reasons:
 *
 * - Loading takes time.
 * - A loaded package is a security risk, because its code runs in the process that holds the key shares.
 */
import { onDemand, preload } from '../../core/on-demand.js';
import type { Curve } from '../../mpc/crypto/curve/curve.js';

export const loadEthSigner = onDemand('chains', () => import('micro-eth-signer'));
export const loadEthAbi = onDemand('chains', () => import('micro-eth-signer/abi.js'));
export const loadBtcSigner = onDemand('chains', () => import('@scure/btc-signer'));
export const loadBip32 = onDemand('chains', () => import('@scure/bip32'));
export const loadSha3 = onDemand('chains', () => import('@noble/hashes/sha3.js'));
export const loadRipemd = onDemand('chains', () => import('@noble/hashes/legacy.js'));
export const loadAsn1Schema: () => Promise<typeof import('@peculiar/asn1-schema')> = onDemand(
  'x509',
  () => import('@peculiar/asn1-schema'),
);
export const loadAsn1X509 = onDemand('x509', () => import('@peculiar/asn1-x509'));
export const loadAsn1Csr = onDemand('x509', () => import('@peculiar/asn1-csr'));

const X509_KINDS: readonly string[] = ['certificate', 'certificate-request', 'crl', 'ocsp'];

interface KeyUse {
  readonly curve: Pick<Curve, 'name'>;
  readonly terms: { readonly kinds: readonly string[] };
}

/**
 * Loads in advance the packages that these keys need: for showing their addresses, and for decoding the
 * messages that they sign.
 */
export async function preloadFor(keys: readonly KeyUse[]): Promise<void> {
  if (keys.some(({ curve }) => curve.name === 'secp256k1' || curve.name === 'BIP-340'))
    await preload('chains');
  if (keys.some(({ terms }) => terms.kinds.some((kind) => X509_KINDS.includes(kind)))) await preload('x509');
}
