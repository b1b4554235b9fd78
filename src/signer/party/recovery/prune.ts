/**
 * Deletes a party's superseded backups, and those that it keeps for its peers, once off-site copies of the
 * current ones have passed the restore drill.
 *
 * Pruning needs no secret and no lock. It deletes only backups from before a confirmed epoch, which a daemon
 * never writes or reads, and it changes no other file. So it is safe beside a running daemon, and can be
 * interrupted at any point.
 */
import { basename, dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { indispensable } from '../../../mpc/crypto/access/policy.js';
import { type ClaimedSharing, printId } from '../../../mpc/protocol/key-share.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import {
  folderIdentity,
  isFolder,
  listFolder,
  removeUnsynced,
  syncFolder,
  withFile,
} from '../../storage/files/files.js';
import { confirmedEpoch, hasLeft } from '../backups/manifest-file.js';
import { isDeleted, lacksChainCodeOf } from '../backups/manifest-rank.js';
import { type RebuiltKey, runDrill } from './drill.js';
import { verified } from './epochs.js';
import { type ManifestFile, readIfBackup } from './files.js';
import { allOf, type BackupFolder, type KeyBackups, noBackups, readBackupFolder } from './folder.js';
import { filesIn, isManifestOf, partyFoldersIn } from './listing.js';

export interface PruneJob {
  readonly party: PartyName;
  /** The folder in which backups are deleted. */
  readonly folder: string;
  readonly copies: readonly string[];
  readonly dryRun?: boolean | undefined;
  readonly signal: AbortSignal;
  /** Runs the computations that verify backups. */
  readonly compute?: Compute | undefined;
}

/** What has happened to the superseded backups of one key. */
export interface PrunedKey {
  readonly keyId: string;
  readonly name: string | undefined;
  /** The epoch of the key's manifest. */
  readonly epoch: number;
  /** False if the key is deleted, or if the party no longer holds it. */
  readonly inUse: boolean;
  deleted: number;
  kept: number;
  /** Why backups are kept. */
  reason: string | undefined;
}

const DELETE_HINT = 'check that this user may delete there, and repeat the command';

const OTHER_CHAIN_CODE = 'they belong to another import of the key, whose chain code gives other addresses';

/** Whether backups are kept for a reason that the operator must fix. */
export const isBlocked = ({ inUse, reason }: PrunedKey): boolean =>
  inUse && reason !== undefined && reason !== OTHER_CHAIN_CODE;

/**
 * Deletes the superseded backups that the copies make unnecessary. Returns the keys that had superseded
 * backups. Throws `BACKUP`, and deletes nothing, if the copies fail the drill.
 */
export async function pruneFolder(job: PruneJob): Promise<PrunedKey[]> {
  const { party, folder, signal } = job;
  const found = readBackupFolder(folder, party);
  if (found.keys.length + found.manifests.size === 0) throw noBackups(folder, party, found);
  const kept = keptForPeers(found, party);
  checkAreCopies(job, kept);
  const rebuilt = await drillCopies(job);
  const keys = new Map<string, PrunedKey>();
  const obstacles = new Map<string, string | undefined>();
  const changed = new Set<string>();
  const files = [
    ...filesIn(folder, party).map((file) => ({ file, owner: party, holding: found })),
    ...kept.flatMap((path) => {
      const [owner, holding] = [basename(path), readBackupFolder(dirname(path), basename(path))];
      return filesIn(path, owner).map((file) => ({ file, owner, holding }));
    }),
  ];
  for (const { file, owner, holding } of files) {
    await setImmediate();
    throwIfAborted(signal);
    // The content decides, because a name can be wrong. So a damaged file is never deleted.
    const subject = readIfBackup(file)?.subject;
    if (subject?.party !== owner) continue;
    const keyId = printId(subject.keyId);
    const manifest = found.manifests.get(keyId);
    // Other backups of the manifest's own epoch stay too: the daemon may be adding one at this moment.
    if (manifest === undefined || subject.epoch >= confirmedEpoch(manifest)) continue;
    const copy = rebuilt.get(keyId);
    if (!keys.has(keyId)) {
      keys.set(keyId, untouched(keyId, manifest));
      obstacles.set(keyId, whyNotCopied(manifest, copy) ?? (await whyIncomplete(manifest, found, job)));
    }
    const ofOwner = `${keyId} ${owner}`;
    if (owner !== party && !obstacles.has(ofOwner))
      obstacles.set(ofOwner, await whyCopyIsMissing(manifest, owner, holding, job));
    const key = keys.get(keyId)!;
    const reason = obstacles.get(keyId) ?? obstacles.get(ofOwner) ?? whyUnique(subject, copy!.sharing);
    if (reason !== undefined) {
      key.kept += 1;
      key.reason = reason;
      continue;
    }
    key.deleted += 1;
    if (job.dryRun) continue;
    removeUnsynced(file, DELETE_HINT);
    changed.add(dirname(file));
  }
  for (const each of changed) withFile(each, DELETE_HINT, () => syncFolder(each));
  return [...keys.keys()].sort().map((keyId) => keys.get(keyId)!);
}

/** Lists the subfolders in which the party keeps copies for its peers. A peer's own folder is none of them. */
function keptForPeers({ manifests }: BackupFolder, party: PartyName): string[] {
  const isPeersOwn = (path: string): boolean =>
    listFolder(path).some((name) => isManifestOf(name, basename(path)));
  return [...new Set(Array.from(manifests.values(), ({ file }) => dirname(file)))]
    .flatMap(partyFoldersIn)
    .filter((path) => basename(path) !== party && !isPeersOwn(path));
}

/** Throws `USAGE` if one of the copies is the folder itself or a subfolder in `kept`, under whatever path. */
function checkAreCopies({ party, folder, copies }: PruneJob, kept: readonly string[]): void {
  const identitiesOf = (path: string): string[] =>
    [path, join(path, party)].filter(isFolder).map(folderIdentity);
  const own = [...identitiesOf(folder), ...kept.map(folderIdentity)];
  const same = copies.find((copy) => identitiesOf(copy).some((each) => own.includes(each)));
  if (same !== undefined)
    throw new MpcError(
      'USAGE',
      `--copies: ${same} is no copy: it holds the very files that would be pruned`,
      {
        hint: 'copy the backup folders off the machines, and name those copies',
      },
    );
}

/** Runs the drill, and returns the keys that the copies rebuild. Throws `BACKUP` if the drill fails. */
async function drillCopies({ copies, compute, signal }: PruneJob): Promise<Map<string, RebuiltKey>> {
  const { keys, rebuilt, error } = await runDrill(copies, { compute, signal });
  if (error !== undefined)
    throw new MpcError('BACKUP', `nothing was deleted, because the copies fail the drill: ${error.message}`, {
      hint: `see the reasons with \`ecdsa-mpc backup verify ${copies.join(' ')}\``,
    });
  // The drill skips deleted keys. Their last backups are the only way back, so they need the same check.
  const skipped = new Set(keys.filter(({ needed }) => !needed).map(({ keyId }) => keyId));
  if (skipped.size === 0) return new Map(rebuilt);
  const isWanted = ({ keyId }: ClaimedSharing): boolean => skipped.has(printId(keyId));
  return new Map([...rebuilt, ...(await runDrill(copies, { compute, signal, isWanted })).rebuilt]);
}

function untouched(keyId: string, manifest: ManifestFile): PrunedKey {
  const { attributes, sharing } = manifest;
  const inUse = !hasLeft(manifest) && !isDeleted(manifest);
  const name = attributes?.name ?? undefined;
  return { keyId, name, epoch: sharing.epoch, inUse, deleted: 0, kept: 0, reason: undefined };
}

/**
 * Returns why the copies do not stand in for a key's old backups, or undefined if they do. Passing the drill
 * is not enough, because the copies may all be old, or may all lack the key.
 */
function whyNotCopied(manifest: ManifestFile, copy: RebuiltKey | undefined): string | undefined {
  if (copy === undefined) return 'the copies do not rebuild this key';
  const copied = copy.sharing.epoch;
  const { epoch } = manifest.sharing;
  // A party that has left a key does not learn of later refreshes, so its manifest stays behind.
  if (!isSameSharing(copy.sharing, manifest.sharing) && !(hasLeft(manifest) && copied > epoch))
    return copied === epoch
      ? `the copies have other shares of epoch ${epoch} than this folder`
      : `the copies rebuild epoch ${copied}, but this folder is at epoch ${epoch}`;
  // A holder with an older copy forms a quorum only together with the old backups of the others.
  return copy.behind.length > 0
    ? `the copies have no backup of epoch ${copied} from ${copy.behind.join(', ')}`
    : undefined;
}

/** Returns why the folder could not restore the party's current share, or undefined if it can. */
async function whyIncomplete(
  manifest: ManifestFile,
  { keys }: BackupFolder,
  job: PruneJob,
): Promise<string | undefined> {
  if (hasLeft(manifest)) return undefined;
  if (await hasValidBackup(keys, manifest.sharing, job)) return undefined;
  return `this folder has no valid backup of epoch ${manifest.sharing.epoch}`;
}

/** Returns a reason if the party must keep a copy of the current share of `peer`, and has no valid one. */
async function whyCopyIsMissing(
  manifest: ManifestFile,
  peer: PartyName,
  { keys, unused }: BackupFolder,
  job: PruneJob,
): Promise<string | undefined> {
  const { sharing } = manifest;
  if (hasLeft(manifest) || !indispensable(sharing.policy).includes(peer)) return undefined;
  if (await hasValidBackup([...keys, ...unused], sharing, job)) return undefined;
  return `this folder has no valid copy of the backup of ${peer} of epoch ${sharing.epoch}`;
}

async function hasValidBackup(
  keys: readonly KeyBackups[],
  sharing: ClaimedSharing,
  job: PruneJob,
): Promise<boolean> {
  const files = keys.filter(({ keyId }) => keyId === printId(sharing.keyId)).flatMap(allOf);
  const current = files.filter(({ backup }) => isSameSharing(backup.subject, sharing));
  return (await verified(current, job)).length > 0;
}

/** Returns a reason if the old backup has a chain code that the copies lack. Derived keys depend on it. */
const whyUnique = (old: ClaimedSharing, copied: ClaimedSharing): string | undefined =>
  lacksChainCodeOf(copied, old) ? OTHER_CHAIN_CODE : undefined;
