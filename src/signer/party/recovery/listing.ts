/**
 * Lists a backup folder, and finds the backups that are too old to be worth reading. Two years of daily
 * refreshes leave 730 backups of each key, and a recovery needs one of them.
 */
import { basename, join, sep } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import { isPartyName } from '../../../mpc/crypto/access/policy.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isFolder, listFolder } from '../../storage/files/files.js';
import { type BackupManifest, confirmedEpoch } from '../backups/manifest-file.js';

/**
 * The number of superseded backups of each key that are read anyway. They show whether the party has recently
 * replaced its recovery key.
 */
const RECENT_BACKUPS = 4;

/** Matches the name that a daemon gives to a backup or manifest. */
const DAEMON_NAME = /^(.+)-([0-9a-f]{8})(?:-epoch-(\d+)-.*\.backup|[0-9a-f]{24}\.manifest)$/;

/** What the name of a file claims about its content. */
export interface NameParts {
  readonly party: PartyName;
  /** The first eight digits of the key id. */
  readonly key: string;
  /** The epoch of a backup, or `Infinity` for a manifest. */
  readonly epoch: number;
}

/** Parses a file name that a daemon has chosen. Returns undefined for any other name. */
export function partsOfName(file: string): NameParts | undefined {
  const [, party, key, epoch = Infinity] = DAEMON_NAME.exec(basename(file)) ?? [];
  return party === undefined ? undefined : { party, key: key!, epoch: Number(epoch) };
}

/**
 * Lists the entries of `folder`, and of its subfolder that is named after the party, such as `alice/`. If
 * `party` is the empty string, includes every subfolder whose name is a valid party name.
 */
export function filesIn(folder: string, party: PartyName): string[] {
  // Normalize the folder's path only once, because it can have a million entries.
  const prefix = join(folder, '_').slice(0, -1);
  return listFolder(folder).flatMap((name) => {
    const path = prefix + name;
    const isRead = (party === '' ? isPartyName(name) : name === party) && isFolder(path);
    return isRead ? listFolder(path).map((each) => path + sep + each) : [path];
  });
}

/**
 * Splits `files` into those to read, and the backups whose names show that they are superseded. `manifests`
 * maps each manifest file of the folder to its content, or to undefined if it is invalid.
 *
 * A name has only a part of the key id, so it may fit several keys. A backup therefore stays unread only if
 * all manifests that fit its name are confirmed, and have a later epoch.
 */
export function splitByAge(
  files: readonly string[],
  manifests: ReadonlyMap<string, BackupManifest | undefined>,
): { readonly toRead: string[]; readonly unread: string[] } {
  const keys = new Map<string, { epoch: number; readonly older: { file: string; epoch: number }[] }>();
  for (const [file, manifest] of manifests) {
    const owner = manifest
      ? { party: manifest.party, key: printId(manifest.sharing.keyId).slice(0, 8) }
      : partsOfName(file);
    if (owner === undefined) continue;
    const id = `${owner.party} ${owner.key}`;
    const epoch = Math.min(manifest ? confirmedEpoch(manifest) : -1, keys.get(id)?.epoch ?? Infinity);
    keys.set(id, { epoch, older: [] });
  }
  const [toRead, unread]: [string[], string[]] = [[], []];
  for (const file of files) {
    const parts = partsOfName(file);
    const key = parts && keys.get(`${parts.party} ${parts.key}`);
    if (key !== undefined && parts!.epoch < key.epoch) key.older.push({ file, epoch: parts!.epoch });
    else toRead.push(file);
  }
  for (const { older } of keys.values())
    for (const [at, { file }] of older.sort((a, b) => b.epoch - a.epoch).entries())
      (at < RECENT_BACKUPS ? toRead : unread).push(file);
  return { toRead, unread };
}
