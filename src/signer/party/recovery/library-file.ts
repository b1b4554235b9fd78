/** Tells a saved backup of the wallet library from a daemon's. */
import { savedBase64, savedHex, savedText } from '../../../core/saved-text.js';
import { beginsLikeBackup } from '../../../mpc/library/backup-format.js';

/** Returns the library's backup that a file holds as bytes, hex or base64, or undefined if it holds none. */
export function libraryBackupIn(saved: Uint8Array): Uint8Array | undefined {
  if (beginsLikeBackup(saved)) return saved;
  // PostgreSQL prints bytes as hex after `\x`.
  const text = savedText(saved).replace(/^\s*\\x/, '');
  const bytes = savedHex(text) ?? savedBase64(text);
  return bytes && beginsLikeBackup(bytes) ? bytes : undefined;
}
