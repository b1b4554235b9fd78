/** The public types of backups. They import nothing, so they need no types of Node.js. */

export interface CreateBackupOptions {
  /** The bytes that `save` is given. */
  readonly share: Uint8Array;
  /** The 65 bytes that the function `recoveryPublicKey` returns. */
  readonly recoveryPublicKey: Uint8Array;
}

export interface VerifyBackupOptions {
  readonly backup: Uint8Array;
  /** The name of the party whose backup it must be. */
  readonly holder: string;
  /** The verifier's own share: the bytes that it has saved last. */
  readonly share: Uint8Array;
  /** The key that the backup must be encrypted to, as in {@link CreateBackupOptions}. */
  readonly recoveryPublicKey: Uint8Array;
}

export interface RecoverShareOptions {
  readonly backup: Uint8Array;
  /** The 32 secret bytes from `createRecoveryKey`. */
  readonly recoveryKey: Uint8Array;
  /** The root key that the backup must be of, in 33 or 65 bytes. Anybody can back up another to this user. */
  readonly publicKey?: Uint8Array | undefined;
}
