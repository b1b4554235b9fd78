/** What a party's setting `backup` says about its new shares. */

import { equalBytes } from '../../../core/bytes.js';
import type { MpcError, PartyName } from '../../../core/errors.js';
import type { KeyShare } from '../../../mpc/protocol/key-share.js';
import { DisclosedError } from '../../../mpc/protocol/session/blame.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { BackupSettings } from '../../config/settings.js';
import { AutoBackup } from './auto-backup.js';
import { BackupFolder } from './backup-folder.js';
import type { BackupContext } from './stored-backup.js';

export class PartyBackups {
  /** Also a party without a recovery key has a folder, for the backups of its peers. */
  readonly folder: BackupFolder;
  /** Writes the automatic backups. Undefined if the settings name no recovery key. */
  readonly auto: AutoBackup | undefined;
  /** Whether the operator has said that no backup is wanted. */
  readonly isDeclined: boolean;
  readonly before: BackupContext['beforeBackup'];
  readonly #self: PartyName;

  /** Throws `FILE` or `BACKUP` if the configured recovery key is missing or invalid. */
  constructor(settings: BackupSettings | undefined, cluster: Pick<ClusterConfig, 'path'>, self: PartyName) {
    this.folder = new BackupFolder(settings?.folder, cluster, self);
    this.auto = settings?.to ? new AutoBackup(settings.to, this.folder) : undefined;
    this.isDeclined = settings?.to === null;
    this.#self = self;
  }

  /**
   * Call this before proving a pending share in a later session, because its backup may have been cut off.
   */
  async backUpPending(share: KeyShare, context: BackupContext): Promise<void> {
    const { keyId, shid } = share.sharing;
    if (context.store.key(keyId)?.backups.some((backup) => equalBytes(backup.shid, shid))) return;
    this.checkDecided();
    await this.auto?.backUp(share, { ...context, beforeBackup: this.before });
  }

  /** Throws `CONFIG` unless the operator has either set a recovery key, or declined backups. */
  checkDecided(): void {
    if (this.auto === undefined && !this.isDeclined) throw undecidedError([this.#self]);
  }
}

/** The remedy is in the message, because that is all that a peer's operator gets to see. */
export function undecidedError(parties: readonly PartyName[]): MpcError {
  const names = parties.join(', ');
  const [has, takes] = parties.length === 1 ? ['has', 'takes'] : ['have', 'take'];
  return new DisclosedError(
    'CONFIG',
    `${names} ${has} no recovery key, and ${takes} no new share without a backup: run \`ecdsa-mpc backup setup PUBLIC-KEY\` at ${names}`,
    {
      hint: '`backup keygen` creates a recovery key, and `backup setup --none` says that no backup is wanted; see docs/operate/upgrading.md',
    },
  );
}
