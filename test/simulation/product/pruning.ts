/**
 * Simulates the copying and pruning of backup folders. What `backup prune` has deleted is judged from the
 * files alone, without the product's drill.
 */
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { equalBytes, randomBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import type { BackupSubject } from '#src/mpc/backup/backup-file.js';
import { isSatisfied } from '#src/mpc/crypto/access/policy.js';
import { readBackup } from '#src/signer/party/recovery/files.js';
import { pruneFolder } from '#src/signer/party/recovery/prune.js';
import { withoutBackupProofs } from '../stand-ins.js';
import type { Cluster } from './cluster.js';
import type { Site } from './site.js';

const copyOf = ({ backupFolder }: Site): string => `${backupFolder}.copy`;

/** Includes the subfolders, in which a party keeps copies for its peers. */
const backupNames = (folder: string): string[] =>
  existsSync(folder)
    ? readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.backup'))
    : [];

const subjectsIn = (folder: string): Map<string, BackupSubject> =>
  new Map(backupNames(folder).map((name) => [name, readBackup(join(folder, name)).subject]));

/** Replaces the party's copy with its backup folder, unless that is missing or empty. */
export function copyBackups(site: Site): void {
  if (backupNames(site.backupFolder).length === 0) return;
  rmSync(copyOf(site), { recursive: true, force: true });
  cpSync(site.backupFolder, copyOf(site), { recursive: true });
}

/** Simulates `backup prune` with all copies that there are. */
export async function pruneBackups(cluster: Cluster, site: Site): Promise<void> {
  const { name: party, backupFolder: folder } = site;
  const copies = cluster.sites.map(copyOf).filter(existsSync);
  const before = subjectsIn(folder);
  cluster.backups.look();
  const { signal } = new AbortController();
  try {
    await pruneFolder({ party, folder, copies, signal, compute: withoutBackupProofs(randomBytes) });
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    cluster.world.log(party, `does not prune: ${error.code}`);
  }
  const left = new Set(backupNames(folder));
  const deleted = [...before].filter(([name]) => !left.has(name)).map(([, subject]) => subject);
  if (deleted.length === 0) return;
  const copied = copies.flatMap((copy) => [...subjectsIn(copy).values()]);
  const remaining = [...subjectsIn(folder).values()];
  const ownersIn = (subjects: readonly BackupSubject[], { shid }: BackupSubject): string[] =>
    subjects.filter((each) => equalBytes(each.shid, shid)).map((each) => each.party);
  for (const { keyId, epoch } of deleted) {
    const isReplaced = copied.some(
      (later) =>
        equalBytes(later.keyId, keyId) &&
        later.epoch > epoch &&
        isSatisfied(later.policy, new Set(ownersIn(copied, later))) &&
        (!later.parties.includes(party) || ownersIn(remaining, later).includes(party)),
    );
    cluster.note({ type: 'pruned', party, epoch, isReplaced });
  }
}
