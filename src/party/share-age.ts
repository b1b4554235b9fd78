/** How old the shares of a key are. A key generation, a refresh and a resharing make new ones; a recovery does not. */
import { join } from 'node:path';
import { writtenAtSync } from '../storage/files/traces.js';
import type { Keystore, ListedKey } from '../storage/keystore/keystore.js';
import { shareFile } from '../storage/keystore/manifest.js';
import { inForce } from './sharings.js';

/** When the sharing in force was made. Version 0.2 has stored no time: then that of the share's file counts, or else 1970. */
export function sharesSince({ folder }: Pick<Keystore, 'folder'>, key: ListedKey): Date {
  const { madeAt, sharing } = inForce(key);
  return new Date(madeAt ?? writtenAtSync(join(folder, shareFile(key.keyId, sharing.shid))) ?? 0);
}
