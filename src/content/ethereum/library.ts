/** The library for Ethereum. Its loading takes time, so a reader loads it with the first message. */

export type Library = typeof import('micro-eth-signer') &
  Pick<typeof import('micro-eth-signer/abi.js'), 'createContract'>;

export async function loadLibrary(): Promise<Library> {
  const [library, { createContract }] = await Promise.all([
    import('micro-eth-signer'),
    import('micro-eth-signer/abi.js'),
  ]);
  return { ...library, createContract };
}
