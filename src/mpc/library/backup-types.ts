/** The public types of backups. They import only types that need none of Node.js. */
import type { Load, Save } from './types.js';

export interface VerifyBackupOptions {
  readonly backup: Uint8Array;
  /** The name of the party whose backup it must be. */
  readonly holder: string;
  /** The key that the backup must be encrypted to: the 65 bytes from the function `recoveryPublicKey`. */
  readonly recoveryPublicKey: Uint8Array;
  /** The wallet's root key, in 33 or 65 bytes. Without `share` it is required. */
  readonly publicKey?: Uint8Array | undefined;
  /** The share that a holder has saved last. With it, a backup from before a refresh is refused too. */
  readonly share?: Uint8Array | undefined;
}

export interface RecoverShareOptions {
  readonly backup: Uint8Array;
  /** The 32 secret bytes from `createRecoveryKey`. */
  readonly recoveryKey: Uint8Array;
  /** The root key that the backup must be of, in 33 or 65 bytes. Anybody can back up another to this user. */
  readonly publicKey?: Uint8Array | undefined;
  /** Give both `load` and `save` to have the share saved, without the loss of one that is stored. */
  readonly load?: Load | undefined;
  readonly save?: Save | undefined;
}
