/** The public types of backups. They import nothing, so they need no types of Node.js. */

export interface CreateBackupOptions {
  /** The bytes that `save` is given. */
  readonly share: Uint8Array;
  /** A point of P-256 in SEC 1's encoding, compressed or uncompressed. */
  readonly recoveryPublicKey: Uint8Array;
}

export interface VerifyBackupOptions {
  readonly backup: Uint8Array;
  /** The name of the party whose backup it must be. */
  readonly party: string;
  /** The verifier's own share: the bytes that it has saved last. */
  readonly share: Uint8Array;
  /** The key that the backup must be encrypted to, as in {@link CreateBackupOptions}. */
  readonly recoveryPublicKey: Uint8Array;
}

export interface RecoverShareOptions {
  readonly backup: Uint8Array;
  /** The 32 secret bytes from `createRecoveryKey`. */
  readonly recoveryKey: Uint8Array;
}
