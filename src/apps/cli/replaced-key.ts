/**
 * Detects an outdated recovery key in the settings, for commands that run without a daemon.
 *
 * A party that was restored from backups may have an old copy of its settings. Suppose that the settings name
 * recovery key A, but the newest restored backups are encrypted to key B. Then A may have been replaced by B.
 */

import { MpcError, type PartyName } from '../../core/errors.js';
import { fingerprint } from '../../mpc/backup/recipient.js';
import { recipientFromText } from '../../mpc/backup/trustees-file.js';
import { loadSetting } from '../../signer/config/settings.js';
import { recoveryStateOf } from '../../signer/party/backups/losses.js';
import { readRecipientText } from '../../signer/party/backups/recipient-text.js';
import { replacedKeyError } from '../../signer/party/backups/replaced-key.js';
import type { PublicStore } from '../../signer/storage/keystore/keystore.js';
import type { SharedOptions } from './options.js';
import { settingsSource } from './party-files.js';

interface ReplacedKey {
  /** The fingerprint of the recovery key in the settings. */
  readonly recipient: string;
  readonly error: MpcError;
}

export function replacedKeyOfSettings(
  store: PublicStore,
  options: SharedOptions,
  self: PartyName,
): ReplacedKey | undefined {
  if (recoveryStateOf(store).recoveryKeys.length === 0) return undefined;
  try {
    const setting = loadSetting({ ...settingsSource(options, self), replacesRecoveryKey: true }, 'backup');
    if (!setting?.to) return undefined;
    const recipient = fingerprint(recipientFromText(readRecipientText(setting.to)));
    const error = replacedKeyError(store, recipient);
    return error && { recipient, error };
  } catch (error) {
    // Ignore settings that cannot be read. They cannot cause a backup to the old recovery key, and the daemon
    // reports them when it starts.
    if (error instanceof MpcError) return undefined;
    throw error;
  }
}
