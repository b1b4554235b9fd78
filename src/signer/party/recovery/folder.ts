/**
 * This folder recovers a party from its backups, and checks and prunes them. It prints and asks nothing.
 *
 * This file reads a backup folder, and finds for each key the backups that may hold the party's current
 * share.
 *
 * Beside the backups, the folder holds *manifests*. A manifest is a file that names the current sharing of a
 * key.
 *
 * - A manifest is *confirmed* if it proves that all holders have stored their shares of that sharing.
 * - A key's newest manifest is *authoritative* unless other files contradict it (see `trustedManifest`).
 * - A backup is *superseded* if the authoritative manifest proves that its sharing can never be current
 *   again.
 * - A *peer's copy* is a backup that another holder keeps for the party (see peer-folder.ts).
 */
import { basename } from 'node:path';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { type ClaimedSharing, isProven, printId } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { displayPath, isPlainFile } from '../../storage/files/files.js';
import { isFaultOfFile } from '../backups/faults.js';
import {
  type BackupManifest,
  confirmedEpoch,
  hasLeft,
  isConfirmed,
  isManifestName,
  readManifest,
} from '../backups/manifest-file.js';
import { isSuperseded, trustedManifest } from '../backups/manifest-rank.js';
import { type RecoveryKeyUse, recoveryKeyUseOf } from '../backups/replaced-key.js';
import type { BackupFile } from '../backups/restore.js';
import { addTo, type FileProblem, type ManifestFile, readBackup } from './files.js';
import { filesIn, isManifestOf, keepersIn, partsOfName, splitByAge } from './listing.js';
import { PeerManifests } from './peer-folder.js';

/** The maximum number of files that are read in a folder. Old backups that stay unread do not count. */
const MAX_FILES = 100_000;

/**
 * For each key, at most this many backups are used besides those of the manifest's sharing. The newest are
 * chosen.
 *
 * The limit must exceed `MAX_INTERRUPTED_REFRESHES` (200). Each interrupted refresh can leave a newer backup,
 * and those backups must not push out the backup of the current share.
 */
const MAX_EXTRA_BACKUPS = 256;

export interface KeyBackups {
  readonly keyId: string;
  readonly manifest: ManifestFile | undefined;
  /** If there are only peers' copies: a peer's manifest, which proves the confirmed sharing and nothing else. */
  readonly witness?: ManifestFile | undefined;
  /**
   * The backups of the sharing of the manifest or the witness, followed by the other backups that are not
   * superseded. If there is neither, the backups of the highest epoch.
   */
  readonly newest: readonly BackupFile[];
  /**
   * If there is no manifest and no witness, the backups that are not in `newest`. Otherwise empty.
   *
   * Any of these backups may hold the current share. A new share is backed up before it takes effect, so the
   * backup with the highest epoch may come from a refresh that then failed.
   */
  readonly earlier: readonly BackupFile[];
}

export interface BackupFolder {
  /** The backups of each key, sorted by key id. */
  readonly keys: readonly KeyBackups[];
  /** The peers' copies of keys that are deleted or were never finished. A recovery leaves them out. */
  readonly unused: readonly KeyBackups[];
  /** The files of the party's backups that are peers' copies. */
  readonly copies: ReadonlySet<string>;
  /** The peers' manifests of keys that need the party, but of whose current share there is no copy. */
  readonly missing: readonly FileProblem[];
  /** The peers' folders whose copies were not read, because the party's own manifests are here. */
  readonly keepers: readonly string[];
  /**
   * The authoritative manifest of each key, by key id in hex. It is included even if the party no longer
   * holds the key, or if the key's backup is missing.
   */
  readonly manifests: ReadonlyMap<string, ManifestFile>;
  /**
   * For each key id (in hex), the recovery keys that the key's backups are encrypted to. The newest
   * superseded backups are included.
   */
  readonly uses: ReadonlyMap<string, readonly RecoveryKeyUse[]>;
  /** The backups, of any party, that were not read because their names show that they are superseded. */
  readonly unread: readonly string[];
  /** Files that may be needed for a recovery, but cannot be used. */
  readonly damaged: readonly FileProblem[];
  /**
   * Files that are not used, but are reported because the user may not expect them:
   *
   * - unusable files whose name shows another party, or an epoch before that of the confirmed manifest
   * - manifests that other files contradict, unless they are in `damaged`
   * - the authoritative manifests of keys that the party no longer holds
   * - one file of each other party that has files in the folder, unless they come with peers' copies
   * - the peers' copies that are not needed
   */
  readonly skipped: readonly FileProblem[];
  /** The other parties that have backups here. */
  readonly others: readonly PartyName[];
  /** Those of `others` that have more than peers' copies here. */
  readonly owners: readonly PartyName[];
  /**
   * The number of files that are not used, such as superseded backups, manifests that are not authoritative,
   * files of other parties and unrelated files.
   */
  readonly ignored: number;
}

/** Sorts `paths`, and keeps only regular files, because reading a named pipe could block forever. */
function readableOf(folder: string, paths: readonly string[]): string[] {
  if (paths.length <= MAX_FILES) return paths.filter(isPlainFile).sort();
  throw new MpcError('FILE', `${displayPath(folder)} has more than ${MAX_FILES} files that may be current`, {
    hint: 'put the manifests back into the folder, or move old backups and other files out of it',
  });
}

/** Reads the backups and manifests of `party` in `folder`. Throws `FILE` if the folder cannot be listed. */
export function readBackupFolder(folder: string, party: PartyName, manifestIn = readManifest): BackupFolder {
  const entries = filesIn(folder, party);
  const unusable: FileProblem[] = [];
  const read = <T>(file: string, reader: (file: string) => T): T | undefined => {
    try {
      return reader(file);
    } catch (error) {
      if (!isFaultOfFile(error)) throw error;
      if (/^[^.].*\.(backup|hex|manifest)$/i.test(basename(file)))
        unusable.push({ file, reason: error.message });
      return undefined;
    }
  };

  const others = new Set<PartyName>();
  const owners = new Map<PartyName, string>();
  const isOwn = (file: string, owner: PartyName, what: string, isCopy = false): boolean => {
    if (owner === party) return true;
    if (ownerInName(file) === party) unusable.push({ file, reason: `it is ${what} of ${owner}` });
    else {
      others.add(owner);
      if (!isCopy) owners.set(owner, file);
    }
    return false;
  };
  const allManifests = new Map<string, ManifestFile[]>();
  const foreign: ClaimedSharing[] = [];
  const manifestFiles = new Map(
    readableOf(folder, entries.filter(isManifestName)).map((file) => [file, read(file, manifestIn)]),
  );
  const { toRead, unread } = splitByAge(entries, manifestFiles);
  const files = readableOf(folder, toRead);
  for (const [file, manifest] of manifestFiles) {
    if (manifest === undefined) continue;
    if (isOwn(file, manifest.party, 'the manifest'))
      addTo(allManifests, printId(manifest.sharing.keyId), { ...manifest, file });
    else foreign.push(manifest.sharing);
  }
  const manifests = new Map<string, ManifestFile>();
  for (const [keyId, all] of allManifests) {
    const manifest = trustedManifest(all, []);
    if (manifest !== undefined) manifests.set(keyId, manifest);
  }
  /**
   * Removes the key's manifest from `manifests` if `sharing` contradicts it. `sharing` may come from the file
   * of any party. It contradicts the manifest if all of these are true:
   *
   * - The manifest is unconfirmed.
   * - The manifest names a different sharing.
   * - `party` is a holder in `sharing`.
   */
  const dropContradictedManifest = (sharing: ClaimedSharing): void => {
    const keyId = printId(sharing.keyId);
    const manifest = manifests.get(keyId);
    if (manifest && sharing.parties.includes(party) && !trustedManifest([manifest], [sharing]))
      manifests.delete(keyId);
  };
  foreign.forEach(dropContradictedManifest);
  const allBackups = new Map<string, BackupFile[]>();
  const uses = new Map<string, RecoveryKeyUse[]>();
  const peers = new PeerManifests(party, manifestFiles);
  const copies = new Set<string>();
  for (const file of files.filter((each) => !isManifestName(each))) {
    // Without a party, only the owners are wanted, and this file's name shows one that is known already.
    if (party === '' && owners.has(ownerInName(file) ?? '')) continue;
    const backup = read(file, readBackup);
    if (backup === undefined) continue;
    const { subject } = backup;
    dropContradictedManifest(subject);
    const isCopy = peers.isCopy({ file, backup });
    if (!isOwn(file, subject.party, 'a backup', isCopy)) continue;
    if (isCopy) copies.add(file);
    addTo(uses, printId(subject.keyId), recoveryKeyUseOf(backup));
    if (!isSuperseded(subject, manifests.get(printId(subject.keyId))))
      addTo(allBackups, printId(subject.keyId), { file, backup });
  }

  const areCopies = (backups: readonly BackupFile[]): boolean =>
    backups.every(({ file }) => copies.has(file));
  const isPeerFolder = party !== '' && allManifests.size === 0 && [...allBackups.values()].every(areCopies);
  const [keys, unused]: [KeyBackups[], KeyBackups[]] = [[], []];
  const [missing, unneeded]: [FileProblem[], FileProblem[]] = [[], []];
  const confirmed = new Map(Array.from(manifests, ([id, each]) => [id.slice(0, 8), confirmedEpoch(each)]));
  for (const id of [...new Set([...allBackups.keys(), ...(isPeerFolder ? peers.keyIds : [])])].toSorted()) {
    const backups = allBackups.get(id) ?? [];
    if (allManifests.has(id) || !areCopies(backups)) {
      keys.push(keyBackups(id, backups, manifests.get(id)));
      continue;
    }
    const chosen = peers.choose(id, backups);
    if (chosen.files.length > 0)
      (chosen.unused ? unused : keys).push(keyBackups(id, chosen.files, undefined, chosen.witness));
    if (chosen.missing) missing.push(chosen.missing);
    if (chosen.unused) unneeded.push(chosen.unused);
    if (chosen.witness) confirmed.set(id.slice(0, 8), confirmedEpoch(chosen.witness));
  }
  // A file that cannot be read is judged by its file name. The file is not needed if the name shows another
  // party. Nor is it needed if the name shows a lower epoch than the key's confirmed manifest.
  const mayBeNeeded = ({ file }: FileProblem): boolean => {
    const named = partsOfName(file);
    return named === undefined || (named.party === party && named.epoch >= (confirmed.get(named.key) ?? 0));
  };
  const damaged = unusable.filter(mayBeNeeded);
  const skipped = [
    ...unusable.filter((each) => !mayBeNeeded(each)),
    ...unneeded,
    ...Array.from(copies.size > 0 ? [] : owners, ([other, file]) => ({
      file,
      reason: `it belongs to ${other}, whose files are not read`,
    })),
  ];
  const used = keys.flatMap(allOf).length + manifests.size + damaged.length;
  for (const [keyId, all] of allManifests) {
    const authoritative = manifests.get(keyId);
    for (const manifest of all) {
      const { file, sharing } = manifest;
      const hasBackup = allBackups.get(keyId)?.some(({ backup }) => isSameSharing(backup.subject, sharing));
      // The authoritative manifest needs its backup. If no manifest is authoritative, each one does, because
      // any of them may be current. No backup is needed if a resharing has removed the party (`hasLeft`).
      if (!hasLeft(manifest) && !hasBackup && (authoritative ?? manifest) === manifest)
        damaged.push({ file, keyId, reason: `its backup of epoch ${sharing.epoch} is missing or damaged` });
      else if (
        authoritative === undefined ||
        !(isConfirmed(manifest) || isSameSharing(sharing, authoritative.sharing))
      )
        skipped.push({ file, keyId, reason: isConfirmed(manifest) ? CONTRADICTED : UNCONFIRMED });
    }
    if (authoritative && hasLeft(authoritative))
      skipped.push({ file: authoritative.file, keyId, reason: `${party} no longer holds this key` });
  }
  return {
    keys,
    unused,
    copies,
    missing,
    keepers: entries.some((file) => isManifestOf(file, party)) ? keepersIn(folder, party) : [],
    manifests,
    uses,
    unread,
    damaged,
    skipped,
    others: [...others].toSorted(),
    owners: [...owners.keys()].toSorted(),
    ignored: files.length + unread.length - used,
  };
}

export interface PartyFolder {
  readonly party: PartyName;
  /** The folder to name in a recovery. */
  readonly folder: string;
  readonly found: BackupFolder;
}

interface PartyFolders {
  /** A party appears again for each peer's folder that is beside its own. */
  readonly parties: readonly PartyFolder[];
  /** Empty unless the folder has no valid file of any party. */
  readonly problems: readonly FileProblem[];
}

/** Reads the files of every party in `folder`, in the same way as a recovery of that party. */
export function readAllParties(folder: string): PartyFolders {
  // The folder is read once more for each party, and a manifest has several proofs.
  const manifests = new Map<string, BackupManifest>();
  const manifestIn = (file: string): BackupManifest => {
    if (!manifests.has(file)) manifests.set(file, readManifest(file));
    return manifests.get(file)!;
  };
  const { others, damaged, skipped } = readBackupFolder(folder, '', manifestIn);
  // `others` lacks a party whose files are all damaged. Find such a party by its name in the names of the
  // skipped files.
  const names = new Set([...others, ...skipped.flatMap(({ file }) => ownerInName(file) ?? [])]);
  const empty = { file: displayPath(folder), reason: 'it holds no valid backup' };
  const read = (path: string, party: PartyName): PartyFolder[] => {
    const found = readBackupFolder(path, party, manifestIn);
    return [{ party, folder: path, found }, ...found.keepers.flatMap((keeper) => read(keeper, party))];
  };
  return {
    parties: [...names].flatMap((party) => read(folder, party)),
    problems: others.length === 0 ? [...damaged, ...skipped, empty] : [],
  };
}

const UNCONFIRMED = 'it is unconfirmed, and the folder has other shares of its key';
const CONTRADICTED = 'another manifest of its key contradicts it';

export const epochOf = ({ backup }: BackupFile): number => backup.subject.epoch;

export const allOf = ({ newest, earlier }: KeyBackups): BackupFile[] => [...newest, ...earlier];

const ownerInName = (file: string): string | undefined => partsOfName(file)?.party;

/** A sort key that puts backups of unproven sharings last. They are the oldest, and are easier to forge. */
const provenRank = ({ backup }: BackupFile): number => Number(isProven(backup.subject));

function keyBackups(
  keyId: string,
  files: readonly BackupFile[],
  found: ManifestFile | undefined,
  witness?: ManifestFile,
): KeyBackups {
  const manifest = found && !hasLeft(found) ? found : undefined;
  const current = (manifest ?? witness)?.sharing;
  const own = files.filter(({ backup }) => current && isSameSharing(backup.subject, current));
  const rest = files
    .filter((each) => !own.includes(each))
    .toSorted((a, b) => provenRank(b) - provenRank(a) || epochOf(b) - epochOf(a))
    .slice(0, MAX_EXTRA_BACKUPS);
  if (current !== undefined)
    return { keyId, manifest, witness, newest: [...own, ...rest.toReversed()], earlier: [] };
  const newest = rest.filter((each) => epochOf(each) === epochOf(rest[0]!));
  return { keyId, manifest, newest, earlier: rest.filter((each) => !newest.includes(each)) };
}

/** Returns the date, the epoch and the key attributes of a manifest for JSON output. */
export const manifestFacts = (manifest: BackupManifest | undefined): object | undefined =>
  manifest && { written: manifest.written, epoch: manifest.sharing.epoch, ...manifest.attributes };

/** The error for a folder without a valid backup of `party`. */
export function noBackups(folder: string, party: PartyName, found: BackupFolder): MpcError {
  const { others, damaged, manifests, missing, skipped, copies } = found;
  const what = `${displayPath(folder)} holds no backup of ${party}`;
  if (damaged[0] !== undefined)
    return new MpcError('BACKUP', `${what} that can be read: ${damaged[0].file}: ${damaged[0].reason}`, {
      hint: 'put an intact copy into the folder, and repeat the command',
    });
  if (manifests.size > 0)
    return new MpcError('BACKUP', `${what} that is still valid: ${party} was removed from all of its keys`, {
      hint: 'set the party up with `ecdsa-mpc init`',
    });
  const [problem] = copies.size === 0 ? [] : [...missing, ...skipped.filter(({ keyId }) => keyId)];
  if (problem !== undefined)
    return new MpcError('BACKUP', `${what} that is current: ${problem.file}: ${problem.reason}`, {
      hint: `use a newer copy of this folder, the folder of another holder, or that of ${party}`,
    });
  return new MpcError('BACKUP', others.length === 0 ? what : `${what}, only those of ${others.join(', ')}`, {
    hint: `name the folder with the backups of ${party}; if the others can sign without ${party}, run \`ecdsa-mpc reshare --all --lost ${party}\` at one of them instead`,
  });
}
