/** Reads a folder of backups, and finds those of each key that may hold the share in force. */
import { basename, join } from 'node:path';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isPartyName } from '../../crypto/access/policy.js';
import {
  type BackupManifest,
  confirmedEpoch,
  hasLeft,
  isConfirmed,
  isManifestName,
  readManifest,
} from '../../party/backups/manifest-file.js';
import { lacksChainCodeOf, manifestThatCounts } from '../../party/backups/manifest-rank.js';
import { type KeyUse, useOf } from '../../party/backups/replaced-key.js';
import type { BackupFile } from '../../party/backups/restore.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import { displayPath, isPlainFile, listFolder } from '../../storage/files/files.js';
import { isFolder, readBackup } from './backup-files.js';

/** Most files in a folder: monthly backups of a thousand keys for eight years. */
const MAX_FILES = 100_000;

/** Most backups of a key that are taken beside that of its manifest: the newest. A party allows 200 failed refreshes in a row. */
const MAX_TAKEN = 256;

/** Party, first digits of the key id, and epoch in the name that a daemon gives a file. */
const DAEMON_NAME = /^(.+)-([0-9a-f]{8})(?:-epoch-(\d+)-.*\.backup|[0-9a-f]{24}\.manifest)$/;

export type ManifestFile = BackupManifest & { readonly file: string };

export interface KeyBackups {
  readonly keyId: string;
  readonly manifest: ManifestFile | undefined;
  /** The backups of the manifest's sharing, and then of all later ones. Without a manifest: those of the highest epoch. */
  readonly newest: readonly BackupFile[];
  /** Without a manifest: all others. A share is backed up before it comes into force, so any of them may be the valid one. */
  readonly earlier: readonly BackupFile[];
}

/** A file that is of no use, and why. */
export interface FileProblem {
  readonly file: string;
  readonly keyId?: string | undefined;
  readonly reason: string;
}

export interface BackupFolder {
  /** Sorted by key id. */
  readonly keys: readonly KeyBackups[];
  /** The manifest that counts for each key, also if the party has left the key, or its backup is missing. */
  readonly manifests: readonly ManifestFile[];
  /** By key id in hex: the recovery keys of all its backups, also of superseded ones. */
  readonly uses: ReadonlyMap<string, readonly KeyUse[]>;
  /** Files that cannot be used, and may be needed. */
  readonly damaged: readonly FileProblem[];
  /** Files that are not needed, and that the user may not expect: superseded damaged ones, manifests that do not count, and one of each other party. */
  readonly skipped: readonly FileProblem[];
  /** The other parties that have backups here. */
  readonly others: readonly PartyName[];
  /** How many files are of no use: superseded backups, those of other parties, and files that are no backups. */
  readonly ignored: number;
}

/** The entries of `folder`, and of its subfolder `party`. For the party `''`, of all subfolders that could be a party's. */
function filesIn(folder: string, party: PartyName): string[] {
  const files = listFolder(folder).flatMap((name) => {
    const path = join(folder, name);
    const isRead = (party === '' ? isPartyName(name) : name === party) && isFolder(path);
    return isRead ? listFolder(path).map((each) => join(path, each)) : [path];
  });
  if (files.length <= MAX_FILES) return files.toSorted();
  throw new MpcError('FILE', `${displayPath(folder)} has more than ${MAX_FILES} files`, {
    hint: 'move superseded backups out of the folder',
  });
}

/** The backups of `party` in `folder`. Throws `FILE` when the folder cannot be listed. */
export function readBackupFolder(folder: string, party: PartyName): BackupFolder {
  // Reading a pipe would never end.
  const files = filesIn(folder, party).filter((file) => isPlainFile(file));
  const unread: FileProblem[] = [];
  const read = <T>(file: string, reader: (file: string) => T): T | undefined => {
    try {
      return reader(file);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      if (/^[^.].*\.(backup|hex|manifest)$/i.test(basename(file)))
        unread.push({ file, reason: error.message });
      return undefined;
    }
  };

  const others = new Map<PartyName, string>();
  const isOwn = (file: string, owner: PartyName, what: string): boolean => {
    if (owner === party) return true;
    if (ownerInName(file) === party) unread.push({ file, reason: `it is ${what} of ${owner}` });
    else others.set(owner, file);
    return false;
  };
  const allManifests = new Map<string, ManifestFile[]>();
  const foreign: Sharing[] = [];
  for (const file of files.filter(isManifestName)) {
    const manifest = read(file, readManifest);
    if (manifest === undefined) continue;
    if (isOwn(file, manifest.party, 'the manifest'))
      addTo(allManifests, manifest.sharing, { ...manifest, file });
    else foreign.push(manifest.sharing);
  }
  const manifests = new Map<string, ManifestFile>();
  for (const [keyId, all] of allManifests) {
    const manifest = manifestThatCounts(all, []);
    if (manifest !== undefined) manifests.set(keyId, manifest);
  }
  /** Drops an unconfirmed manifest if any party's file names another sharing that `party` holds. */
  const compare = (sharing: Sharing): void => {
    const keyId = printId(sharing.keyId);
    const manifest = manifests.get(keyId);
    if (manifest && sharing.parties.includes(party) && !manifestThatCounts([manifest], [sharing]))
      manifests.delete(keyId);
  };
  foreign.forEach(compare);
  const [allBackups, uses] = [new Map<string, BackupFile[]>(), new Map<string, KeyUse[]>()];
  for (const file of files.filter((each) => !isManifestName(each))) {
    const backup = read(file, readBackup);
    if (backup === undefined) continue;
    const { subject } = backup;
    compare(subject);
    if (!isOwn(file, subject.party, 'a backup')) continue;
    addTo(uses, subject, useOf(backup));
    if (!isSuperseded(subject, manifests.get(printId(subject.keyId))))
      addTo(allBackups, subject, { file, backup });
  }

  const keys = [...allBackups.keys()]
    .toSorted()
    .map((id) => keyBackups(id, allBackups.get(id)!, manifests.get(id)));
  const confirmed = new Map(Array.from(manifests, ([id, each]) => [id.slice(0, 8), confirmedEpoch(each)]));
  const mayBeNeeded = ({ file }: FileProblem): boolean => {
    const [, owner = party, key = '', epoch = Infinity] = DAEMON_NAME.exec(basename(file)) ?? [];
    return owner === party && Number(epoch) >= (confirmed.get(key) ?? 0);
  };
  const damaged = unread.filter(mayBeNeeded);
  const skipped = [
    ...unread.filter((each) => !mayBeNeeded(each)),
    ...Array.from(others, ([other, file]) => ({
      file,
      reason: `it belongs to ${other}, whose files are not read`,
    })),
  ];
  const used = keys.flatMap(allOf).length + manifests.size + damaged.length;
  for (const [keyId, all] of allManifests) {
    const counted = manifests.get(keyId);
    for (const manifest of all) {
      const { file, sharing } = manifest;
      const hasBackup = allBackups.get(keyId)?.some(({ backup }) => isSameSharing(backup.subject, sharing));
      // Without a manifest that counts, any of them may name the share in force.
      if (!hasLeft(manifest) && !hasBackup && (counted ?? manifest) === manifest)
        damaged.push({ file, keyId, reason: `its backup of epoch ${sharing.epoch} is missing or damaged` });
      else if (counted === undefined || !(isConfirmed(manifest) || isSameSharing(sharing, counted.sharing)))
        skipped.push({ file, keyId, reason: isConfirmed(manifest) ? CONTRADICTED : UNCONFIRMED });
    }
    if (counted && hasLeft(counted))
      skipped.push({ file: counted.file, keyId, reason: `${party} no longer holds this key` });
  }
  return {
    keys,
    manifests: [...manifests.values()],
    uses,
    damaged,
    skipped,
    others: [...others.keys()].toSorted(),
    ignored: files.length - used,
  };
}

const UNCONFIRMED = 'it is unconfirmed, and the folder has other shares of its key';
const CONTRADICTED = 'another manifest of its key contradicts it';

function addTo<T>(byKey: Map<string, T[]>, { keyId }: Sharing, item: T): void {
  const id = printId(keyId);
  if (!byKey.has(id)) byKey.set(id, []);
  byKey.get(id)!.push(item);
}

export const epochOf = ({ backup }: BackupFile): number => backup.subject.epoch;

export const allOf = ({ newest, earlier }: KeyBackups): BackupFile[] => [...newest, ...earlier];

export const ownerInName = (file: string): string | undefined => DAEMON_NAME.exec(basename(file))?.[1];

/** Whether the manifest proves that `sharing` can never be in force again. */
export function isSuperseded(sharing: Sharing, manifest: BackupManifest | undefined): boolean {
  if (!manifest || !isConfirmed(manifest) || isSameSharing(sharing, manifest.sharing)) return false;
  if (lacksChainCodeOf(sharing, manifest.sharing)) return true;
  const { epoch } = manifest.sharing;
  return sharing.epoch === epoch ? !manifest.siblings.includes(printId(sharing.shid)) : sharing.epoch < epoch;
}

/** A record without a history may have taken the shid of a real one, and never follows one that has a history. */
const hasHistory = ({ backup }: BackupFile): number => Number(backup.subject.history !== undefined);

function keyBackups(
  keyId: string,
  files: readonly BackupFile[],
  found: ManifestFile | undefined,
): KeyBackups {
  const manifest = found && !hasLeft(found) ? found : undefined;
  const own = files.filter(({ backup }) => manifest && isSameSharing(backup.subject, manifest.sharing));
  const rest = files
    .filter((each) => !own.includes(each))
    .toSorted((a, b) => hasHistory(b) - hasHistory(a) || epochOf(b) - epochOf(a))
    .slice(0, MAX_TAKEN);
  if (manifest !== undefined) return { keyId, manifest, newest: [...own, ...rest.toReversed()], earlier: [] };
  const newest = rest.filter((each) => epochOf(each) === epochOf(rest[0]!));
  return { keyId, manifest, newest, earlier: rest.filter((each) => !newest.includes(each)) };
}

/** The date and the attributes of a manifest, for people. */
export function describeManifest({ written, attributes, pending }: BackupManifest): string {
  const unfinished = pending === null ? '' : `; its ${pending} was not finished`;
  if (attributes === null) return `manifest of ${written}, without attributes`;
  const { name, kinds, state } = attributes;
  return `manifest of ${written}: ${name ?? 'no name'}, signs ${kinds.join(', ')}, ${state}${unfinished}`;
}

/** The same in JSON. */
export const manifestFacts = (manifest: BackupManifest | undefined): object | undefined =>
  manifest && { written: manifest.written, epoch: manifest.sharing.epoch, ...manifest.attributes };

/** The error for a folder without a valid backup of `party`. */
export function noBackups(folder: string, party: PartyName, found: BackupFolder): MpcError {
  const { others, damaged, manifests } = found;
  const what = `${displayPath(folder)} holds no backup of ${party}`;
  if (damaged[0] !== undefined)
    return new MpcError('BACKUP', `${what} that can be read: ${damaged[0].file}: ${damaged[0].reason}`, {
      hint: 'put an intact copy into the folder, and repeat the command',
    });
  if (manifests.length > 0)
    return new MpcError('BACKUP', `${what} that is still valid: ${party} was removed from all of its keys`, {
      hint: 'set the party up with `ecdsa-mpc init`',
    });
  return new MpcError('BACKUP', others.length === 0 ? what : `${what}, only those of ${others.join(', ')}`, {
    hint: `name the folder with the backups of ${party}`,
  });
}
