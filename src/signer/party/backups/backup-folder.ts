/** The folder of the setting `backup`, and the names of the backups in it. */
import { dirname, join, resolve } from 'node:path';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import type { ClusterConfig } from '../../config/cluster.js';
import { checkWritable, exists, makeFolder } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { manifestsOf } from './manifests.js';

export const defaultBackupFolder = (cluster: Pick<ClusterConfig, 'path'>, self: PartyName): string =>
  resolve(dirname(cluster.path), 'backups', self);

/** Returns the file name of a share's backup, without the extension. `shid` is the id of the sharing. */
export const backupStem = (
  owner: PartyName,
  { keyId, epoch, shid }: Pick<Sharing, 'keyId' | 'epoch' | 'shid'>,
): string => [owner, printId(keyId).slice(0, 8), `epoch-${epoch}`, printId(shid).slice(0, 8)].join('-');

/** Returns the name of a share's backup number `count` in one folder, counting from 1. */
export const backupFileName = (stem: string, count: number): string =>
  `${stem}${count === 1 ? '' : `-${count}`}.backup`;

/**
 * Returns a path that does not exist yet. A backup is never overwritten, because the existing file may be for
 * an earlier recovery key.
 */
export function freeBackupFile(folder: string, stem: string): string {
  for (let count = 1; ; count++) {
    const file = join(folder, backupFileName(stem, count));
    if (!exists(file)) return file;
  }
}

export class BackupFolder {
  readonly path: string;
  readonly #isDefault: boolean;

  /** The folder need not exist. */
  constructor(named: string | undefined, cluster: Pick<ClusterConfig, 'path'>, self: PartyName) {
    this.path = named ?? defaultBackupFolder(cluster, self);
    this.#isDefault = named === undefined;
  }

  /**
   * Throws `FILE` unless backups can be written. Creates the default folder if it is missing, but not a
   * folder that the settings name. Such a folder may be missing because its disk is not mounted. Creating it
   * would put the backups on the wrong disk.
   */
  prepare(): void {
    if (this.#isDefault) makeFolder(this.path);
    checkWritable(this.path);
  }

  /** Like {@link prepare}, but does not touch a folder that is known to hang. */
  check(store: Keystore): void {
    if (manifestsOf(store).hanging === this.path)
      throw new MpcError('FILE', `${this.path} does not answer`, { hint: 'check its mount' });
    this.prepare();
  }
}
