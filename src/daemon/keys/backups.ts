/** The backups of a daemon: only to the recovery key that its settings name, and none without a record. */
import { dirname, join } from 'node:path';
import type { BackupPlace } from '../../config/settings.js';
import { Semaphore } from '../../core/condition.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { readRecipientText } from '../../party/backups/recipient-text.js';
import type { BackupTarget } from '../../party/backups/stored-backup.js';
import type { RunContext } from '../../party/operations/operation.js';
import { fingerprint, type Recipient } from '../../protocol/backup/recipient.js';
import { recipientFromText } from '../../protocol/backup/trustees-file.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { checkNewFile } from '../../storage/files/files.js';
import type { Recording } from '../recorder.js';

/** The folder for backups that the settings name. */
export interface BackupFolder {
  /** The recovery key as orders have it, and its fingerprint. */
  readonly to: string;
  readonly recipient: string;
  /** For one backup at a time. */
  readonly turn: Semaphore;
  /** The file for a backup that is asked for. A backup of the same share to an earlier recovery key may stand beside it. */
  fileOf(sharing: Sharing): string;
  holds(file: string): boolean;
}

export class Backups {
  readonly #log: Pick<Recording, 'record' | 'sync'>;
  /** The fingerprint of the recovery key in the settings. */
  readonly #named: string | undefined;
  /**
   * Where each refreshed share is backed up if the settings name a folder, whichever party asked for the refresh: it makes
   * all earlier backups void.
   */
  readonly target: RunContext['backupTarget'];
  readonly folder: BackupFolder | undefined;

  /** Throws `FILE` or `BACKUP` if there is no such recovery key or folder. */
  constructor(place: BackupPlace | undefined, self: PartyName, log: Pick<Recording, 'record' | 'sync'>) {
    this.#log = log;
    if (place === undefined) return;
    const to = readRecipientText(place.to);
    const recipient = recipientFromText(to);
    const named = fingerprint(recipient);
    this.#named = named;
    const { folder } = place;
    if (folder === undefined) return;
    checkNewFile(join(folder, `${self}.backup`));
    this.target = ({ sharing }) => ({ recipient, file: join(folder, `${nameOf(self, sharing)}.backup`) });
    this.folder = {
      to,
      recipient: named,
      turn: new Semaphore(1),
      fileOf: (sharing) => join(folder, `${nameOf(self, sharing)}-to-${named.slice(0, 8)}.backup`),
      holds: (file) => dirname(file) === folder,
    };
  }

  /** Throws `CONFIG` unless the settings name the recovery key. Its owner gets the share. */
  check({ recipient }: Pick<BackupTarget, 'recipient'>): void {
    const asked = fingerprint(recipient);
    if (asked === this.#named) return;
    throw new MpcError(
      'CONFIG',
      `the settings of this daemon do not name the recovery key SHA-256 ${asked}`,
      {
        hint: 'if the recovery key is right, write "backup": {"to": "FILE"} into settings.json, where FILE is its PEM file, with a path relative to settings.json, and have the daemon read it',
      },
    );
  }

  /** Checks and records that a share is about to be backed up. If it throws, there must be no backup. */
  readonly before = ({ keyId, epoch }: Sharing, recipient: Recipient): void => {
    this.check({ recipient });
    this.#log.record({ event: 'backup', key: printId(keyId), epoch, recipient: fingerprint(recipient) });
    this.#log.sync();
  };
}

const nameOf = (self: PartyName, { keyId, epoch, shid }: Sharing): string =>
  [self, printId(keyId).slice(0, 8), `epoch-${epoch}`, printId(shid).slice(0, 8)].join('-');
