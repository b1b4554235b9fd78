/** A Solana message for tests that do not install Solana's libraries. */

/** A legacy message that transfers one lamport. `publicKey` ends with the 32 bytes of the key that pays. */
export const solanaTransfer = (publicKey: Uint8Array): Buffer =>
  Buffer.concat([
    Buffer.of(1, 0, 1, 3),
    publicKey.subarray(-32),
    Buffer.alloc(32, 0x35),
    Buffer.alloc(32),
    Buffer.alloc(32, 7),
    Buffer.from('01020200010c020000000100000000000000', 'hex'),
  ]);
