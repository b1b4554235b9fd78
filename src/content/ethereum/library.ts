/** Loads the Ethereum library, micro-eth-signer, on demand. */
import { loadEthAbi, loadEthSigner } from '../packages.js';

export type EthereumLibrary = typeof import('micro-eth-signer') &
  Pick<typeof import('micro-eth-signer/abi.js'), 'createContract'>;

export async function loadLibrary(): Promise<EthereumLibrary> {
  const [library, { createContract }] = await Promise.all([loadEthSigner(), loadEthAbi()]);
  return { ...library, createContract };
}
