/**
 * Recovers all shares of a party from a backup folder. If one file is bad, the others are still recovered.
 */
import { setImmediate } from 'node:timers/promises';
import { type Secret, toHex } from '../../../core/bytes.js';
import { groupsOf } from '../../../core/collections.js';
import { MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { withHint } from '../../../core/with-hint.js';
import { recoverShare } from '../../../mpc/backup/backup.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { isTrusteeBackup } from '../../../mpc/backup/opening.js';
import { fingerprint, type RecipientPrivateKey } from '../../../mpc/backup/recipient.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';
import { isSameSharing, recordOf } from '../../../mpc/protocol/stored-sharing.js';
import { type ClusterConfig, partiesOf } from '../../config/cluster.js';
import { displayPath } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { recoveryStateOf } from '../backups/losses.js';
import { type BackupManifest, isRetired } from '../backups/manifest-file.js';
import { newerBackupOf, noteLaterKeys } from '../backups/replaced-key.js';
import { type BackupFile, type DecryptedBackup, restoreManifest, restoreShare } from '../backups/restore.js';
import { replaces } from '../backups/stored-backup.js';
import { type KeyLog, NO_LOG } from '../key-log.js';
import { KeyRing } from '../key-ring.js';
import type { FileProblem } from './files.js';
import { allOf, type BackupFolder, epochOf, type KeyBackups } from './folder.js';
import type { AskTrustees, OpenedShares } from './opened-shares.js';

interface ShareDestination {
  /** Whether the store already has the backup's share, or a share that has replaced it. */
  readonly has: (backup: Backup) => boolean;
  /**
   * Detects that the recovery key was replaced. `files` are the backups of one signing key. If a stored share
   * has a newer backup with an unknown recovery key, that recovery key is recorded in the store.
   */
  readonly note?: (files: readonly BackupFile[], compute?: Compute) => Promise<void>;
  readonly store: (opened: DecryptedBackup) => void;
  /** Applies a manifest to the stored key. Returns the reason if the manifest is skipped. */
  readonly restore: (manifest: BackupManifest) => string | undefined;
}

export interface RecoveryJob {
  readonly found: BackupFolder;
  /** The private recovery key, or undefined if trustees open the backups. */
  readonly key: RecipientPrivateKey | undefined;
  /** Called if there is no `key`. */
  readonly askTrustees?: AskTrustees;
  /** The backups that were opened earlier, for the configuration. */
  readonly early?: OpenedShares;
  readonly signal: AbortSignal;
  /** Runs the computations that verify backups without decrypting them. */
  readonly compute?: Compute;
  readonly tell: (key: KeyBackups, opened: BackupFile, count: number, total: number) => void;
}

export interface RecoveryOutcome {
  readonly recovered: readonly string[];
  readonly present: readonly string[];
  readonly left: readonly FileProblem[];
  readonly skipped: readonly FileProblem[];
}

/**
 * Recovers the shares of a backup folder into an open key store.
 *
 * A backup may be outdated. So before the daemon uses a recovered key, it normally waits to hear from all
 * other holders, or from a quorum of them. `trust` lists the peers that the operator has named with --trust.
 * The daemon then needs to hear only from these peers.
 */
export async function recoverInto(
  store: Keystore,
  cluster: ClusterConfig,
  job: RecoveryJob,
  trust?: readonly PartyName[],
  log: KeyLog = NO_LOG,
): Promise<RecoveryOutcome> {
  const outcome = await recoverAll(job, destinationOf(store, cluster, log));
  if (trust !== undefined) recoveryStateOf(store).trust(trust);
  return outcome;
}

/** Opens the backups as {@link recoverInto} would, and stores nothing. */
export const checkRecovery = (job: RecoveryJob): Promise<RecoveryOutcome> =>
  recoverAll(job, { has: () => false, store() {}, restore: () => undefined });

/** Throws `USAGE` unless every name in `trust` is a peer of `self`. */
export function checkTrusted(cluster: ClusterConfig, self: PartyName, trust: readonly string[] = []): void {
  const peers = partiesOf(cluster).filter((name) => name !== self);
  const unknownParty = trust.find((name) => !peers.includes(name));
  if (unknownParty !== undefined)
    throw new MpcError('USAGE', `--trust: ${unknownParty} is not another party of the cluster`, {
      hint: `choose from ${peers.join(', ')}`,
    });
}

/**
 * Returns the fingerprints of the recovery keys, or of the trustees, that open the backups. Throws `USAGE` or
 * `BACKUP` if no backup opens.
 */
export function recoveryKeysUsed(
  party: PartyName,
  found: BackupFolder,
  key: RecipientPrivateKey | undefined,
): string[] {
  const reasons = found.keys.flatMap(allOf).map(({ backup }) => reasonCannotOpen(backup, key));
  if (!reasons.includes(undefined))
    throw new MpcError(
      key === undefined ? 'USAGE' : 'BACKUP',
      `no backup of ${party} opens: ${found.keys[0]!.newest[0]!.file}: ${reasons[0]}`,
      {
        hint: '`ecdsa-mpc backup inspect FILE` shows the recovery key or the trustees of a backup',
      },
    );
  const opened = found.keys.flatMap(allOf).filter((_, at) => reasons[at] === undefined);
  return [...new Set(opened.map(({ backup }) => fingerprint(backup.recipient)))];
}

const destinationOf = (store: Keystore, cluster: ClusterConfig, log: KeyLog): ShareDestination => ({
  has: ({ subject }) =>
    (store.key(subject.keyId)?.sharings ?? []).some(
      ({ sharing, confirmed }) =>
        isSameSharing(sharing, subject) || (confirmed && replaces(sharing, subject)),
    ),
  note: (files, compute) => noteLaterKeys(store, files, compute),
  store: (opened) => restoreShare(store, cluster, opened),
  restore: (manifest) => restoreManifest(new KeyRing(store, log), manifest),
});

/**
 * Returns the reason why the recovery key `key` cannot open the backup, or undefined if it can. If `key` is
 * undefined, only a backup with trustees can be opened.
 */
function reasonCannotOpen(backup: Backup, key: RecipientPrivateKey | undefined): string | undefined {
  if (isTrusteeBackup(backup)) return key && 'it has trustees; leave --recovery-key out';
  const wanted = fingerprint(backup.recipient);
  if (key === undefined)
    return `it is encrypted to the recovery key ${wanted}, and --recovery-key is missing`;
  return wanted === fingerprint(key.recipient)
    ? undefined
    : `wrong recovery key; it is encrypted to ${wanted}`;
}

async function recoverAll(
  { found, key, askTrustees, early, signal, compute, tell: report }: RecoveryJob,
  destination: ShareDestination,
): Promise<RecoveryOutcome> {
  const errors = new Map<Backup, MpcError>();
  /**
   * Runs `act`. If it throws an `MpcError`, records the error as the reason why this backup was not
   * recovered.
   */
  const attempt = <T>(backup: Backup, act: () => T): T | undefined => {
    try {
      return act();
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      errors.set(backup, error);
      return undefined;
    }
  };
  // Remember which shares have been opened, because several files may hold the same share. Identify a share
  // by all fields of its sharing (`recordOf`). The sharing id (`shid`) is not enough, because a forged backup
  // may have the same id as a real one.
  const opened = new Set<string>();
  const hasShare = ({ backup }: BackupFile): boolean =>
    opened.has(toHex(recordOf(backup.subject))) || attempt(backup, () => destination.has(backup)) === true;
  const wanted = found.keys.filter((each) => !allOf(each).every(hasShare));
  const openable = new Map(
    wanted.flatMap((backups) =>
      allOf(backups)
        .filter((each) => !hasShare(each) && reasonCannotOpen(each.backup, key) === undefined)
        .map((each) => [each.backup, { backups, each }] as const),
    ),
  );
  for (const backups of found.keys) {
    throwIfAborted(signal);
    // At this point, `errors` contains a backup only if `destination.has` has thrown for it. That means that
    // the store's files for this key are damaged, so skip the key. The error is reported below.
    if (!allOf(backups).some(({ backup }) => errors.has(backup)))
      await destination.note?.(allOf(backups), compute);
  }
  const newer = new Map<Backup, BackupFile | undefined>();
  for (const [backup, { backups }] of openable) {
    throwIfAborted(signal);
    newer.set(backup, await newerBackupOf(backup, allOf(backups), compute));
  }
  const recovered = new Set<string>();
  const take = (backup: Backup, share: Secret): void => {
    const { backups, each } = openable.get(backup)!;
    if (!hasShare(each))
      destination.store({ ...each, share, manifest: backups.manifest, newer: newer.get(backup) });
    opened.add(toHex(recordOf(backup.subject)));
    // A key may have backups of several epochs. Report the key as recovered only when the share of the
    // current epoch is stored. The manifest names that epoch. Without a manifest, assume the newest backup's
    // epoch.
    const { epoch } = backups.manifest?.sharing ?? backups.newest[0]!.backup.subject;
    const hasThatShare = backups.newest.some((file) => epochOf(file) === epoch && hasShare(file));
    if (!hasThatShare || recovered.has(backups.keyId)) return;
    recovered.add(backups.keyId);
    report(backups, each, recovered.size, wanted.length);
  };
  if (key !== undefined)
    for (const backup of openable.keys()) {
      await setImmediate();
      throwIfAborted(signal);
      // Several peers keep the same copy, and an HSM may ask for a PIN each time.
      if (opened.has(toHex(recordOf(backup.subject)))) continue;
      attempt(backup, () => {
        using share = early?.copyOf(backup) ?? recoverShare(backup, key);
        take(backup, share);
      });
    }
  else if (openable.size > 0)
    await (early?.wereTrusteesAsked ? early.replay : askTrustees)?.(
      [...openable.keys()].filter(isTrusteeBackup),
      (backup, share) => attempt(backup, () => take(backup, share)),
    );

  const left = [...found.damaged, ...found.missing];
  const skipped = [...found.skipped, ...found.keepers.map((file) => ({ file, reason: UNREAD_COPIES }))];
  const present: string[] = [];
  const contested = contestedNames(found.keys);
  for (const backups of found.keys.toSorted(byClaimToName)) {
    const { keyId, newest, earlier } = backups;
    // A peer's manifest supplies only its confirmation, which all holders have proved.
    let manifest = backups.manifest ?? (backups.witness && { ...backups.witness, attributes: null });
    const name = manifest?.attributes?.name;
    if (manifest && name && contested.has(name)) {
      // Without its name, the key would escape its budgets. Without any attributes, it waits for them.
      manifest = { ...manifest, attributes: null };
      const reason = `two keys claim the name ${name}, so one of them is outdated or forged`;
      skipped.push({ file: manifest.file, keyId, reason });
    }
    const overruled = manifest && newest.some(hasShare) ? destination.restore(manifest) : undefined;
    if (overruled !== undefined) skipped.push({ file: manifest!.file, keyId, reason: overruled });
    if (!recovered.has(keyId) && newest.every(hasShare)) present.push(keyId);
    for (const each of allOf(backups).filter((file) => !hasShare(file))) {
      const cannotOpenReason = reasonCannotOpen(each.backup, key);
      const error = errors.get(each.backup);
      const reason = error ? withHint(error) : cannotOpenReason;
      // A backup that a newer one has replaced (`earlier`) is only skipped, and is no failure, in two cases:
      // it uses a former recovery key (`cannotOpenReason`), or it names a party that has left the cluster
      // (`CONFIG`).
      const isOld = earlier.includes(each) && (cannotOpenReason !== undefined || error?.code === 'CONFIG');
      (isOld ? skipped : left).push({
        file: each.file,
        keyId,
        reason: reason ?? 'too few trustees have answered',
      });
    }
  }
  return { recovered: [...recovered], present: present.toSorted(), left, skipped };
}

const UNREAD_COPIES = "it is a peer's folder; if a key is missing or outdated, repeat the command with it";

/** Only the first key with a name gets it, so deleted and half-created (`pending`) keys come last. */
const byClaimToName = ({ manifest: a }: KeyBackups, { manifest: b }: KeyBackups): number =>
  Number(isRetired(a)) - Number(isRetired(b));

/** Returns the names of several keys in use. Nothing in the folder tells a real key from an invented one. */
function contestedNames(keys: readonly KeyBackups[]): Set<string> {
  const names = keys.flatMap(({ manifest }) => (!isRetired(manifest) && manifest?.attributes?.name) || []);
  return new Set(groupsOf(names, (name) => name).flatMap((alike) => alike.slice(1)));
}

/** Throws `BACKUP` if the state folder has a share that supersedes an epoch which --epoch names. */
export function checkEpochsUsable(
  store: Keystore,
  { keys }: BackupFolder,
  epochs?: ReadonlyMap<string, number>,
): void {
  for (const [digits, wanted] of epochs ?? []) {
    const key = keys.find(({ keyId }) => keyId.startsWith(digits));
    if (key === undefined) continue;
    const { keyId, newest } = key;
    const stored = store.key(newest[0]!.backup.subject.keyId)?.sharings ?? [];
    const later = stored.find(({ sharing, confirmed }) => confirmed && sharing.epoch > wanted);
    if (later === undefined) continue;
    const folder = displayPath(store.folder);
    throw new MpcError('BACKUP', `${folder} has a share of epoch ${later.sharing.epoch} of ${digits}`, {
      hint: `to go back to epoch ${wanted}, move ${folder}/${keyId}.* away, and repeat the command`,
    });
  }
}
