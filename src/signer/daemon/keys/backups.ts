/**
 * Enforces two rules for the daemon's backups:
 *
 * - A share is encrypted only to the recovery key in the settings.
 * - Every backup is recorded in the audit log before it is written.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { fingerprint, type Recipient } from '../../../mpc/backup/recipient.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { BackupSettings } from '../../config/settings.js';
import { PartyBackups } from '../../party/backups/party-backups.js';
import { checkNotReplaced } from '../../party/backups/replaced-key.js';
import type { BackupTarget } from '../../party/backups/stored-backup.js';
import type { OperatorFiles } from '../../party/recovery/configuration-file.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';
import type { Recording } from '../recorder.js';

export class Backups extends PartyBackups {
  /** Resolves once it is known whether the folder hangs. The keeper of backups sets it. */
  detectHang: () => Promise<void> = () => Promise.resolve();
  readonly #log: Pick<Recording, 'record' | 'sync'>;

  /** Throws `FILE` or `BACKUP` if the configured recovery key is missing or invalid. */
  constructor(
    backupSettings: BackupSettings | undefined,
    cluster: ClusterConfig,
    self: PartyName,
    log: Pick<Recording, 'record' | 'sync'>,
    /** The files for the backup folder's configuration file. Without them, that file is not written. */
    readonly files?: OperatorFiles,
  ) {
    super(backupSettings, cluster, self);
    this.#log = log;
  }

  /**
   * Throws `CONFIG` unless `recipient` is the public recovery key in the settings. Whoever has the matching
   * private key can decrypt the backup. So accepting any other recovery key could give the share away.
   */
  check({ recipient }: Pick<BackupTarget, 'recipient'>): void {
    const recipientFingerprint = fingerprint(recipient);
    if (recipientFingerprint === this.auto?.fingerprint) return;
    throw new MpcError(
      'CONFIG',
      this.auto === undefined
        ? 'no recovery key is configured'
        : `the recovery key SHA-256 ${recipientFingerprint} is not the configured one`,
      { hint: 'to use this recovery key for all backups, run: ecdsa-mpc backup setup FILE' },
    );
  }

  /**
   * Checks the recovery key, and records in the audit log that a share is about to be backed up. If this
   * function throws, the caller must not write the backup.
   */
  override readonly before = ({ keyId, epoch }: Sharing, recipient: Recipient, store: PublicStore): void => {
    this.check({ recipient });
    checkNotReplaced(store, fingerprint(recipient));
    this.#log.record({ event: 'backup', key: printId(keyId), epoch, recipient: fingerprint(recipient) });
    this.#log.sync();
  };
}
