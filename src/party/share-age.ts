/**
 * Determines the age of a key's shares. Key generation, refresh and resharing create new shares, and so reset
 * the age. A recovery from a backup does not.
 */
import { join } from 'node:path';
import { writtenAtSync } from '../storage/files/best-effort.js';
import type { Keystore, ListedKey } from '../storage/keystore/keystore.js';
import { shareFile } from '../storage/keystore/manifest.js';
import { inForce } from './sharings.js';

/**
 * Returns the creation time of the key's current sharing. Version 0.2 did not store this time, so the
 * fallback is the modification time of the share's file. If that is not available either, returns the start
 * of 1970.
 */
export function sharesSince({ folder }: Pick<Keystore, 'folder'>, key: ListedKey): Date {
  const { madeAt, sharing } = inForce(key);
  return new Date(madeAt ?? writtenAtSync(join(folder, shareFile(key.keyId, sharing.shid))) ?? 0);
}
