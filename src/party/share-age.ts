/**
 * Determines the age of a key's shares. Key generation, refresh and resharing create new shares, but a
 * recovery does not.
 */
import { join } from 'node:path';
import { writtenAtSync } from '../storage/files/best-effort.js';
import type { Keystore, ListedKey } from '../storage/keystore/keystore.js';
import { shareFile } from '../storage/keystore/manifest.js';
import { inForce } from './sharings.js';

/**
 * Returns the creation time of the sharing in force. Version 0.2 stored no such time, so the fallback is the
 * modification time of the share's file, and then 1970.
 */
export function sharesSince({ folder }: Pick<Keystore, 'folder'>, key: ListedKey): Date {
  const { madeAt, sharing } = inForce(key);
  return new Date(madeAt ?? writtenAtSync(join(folder, shareFile(key.keyId, sharing.shid))) ?? 0);
}
