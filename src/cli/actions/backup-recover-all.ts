/** `ecdsa-mpc backup recover FOLDER`: recovers all shares of a party. One bad file does not stop the others. */
import { setImmediate } from 'node:timers/promises';
import { type ClusterConfig, clusterParty, loadCluster, partiesOf } from '../../config/cluster.js';
import { equalBytes, type Secret } from '../../core/bytes.js';
import { MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { terminalSafe } from '../../core/untrusted.js';
import { lossesOf } from '../../party/backups/losses.js';
import { storeRecovered } from '../../party/backups/stored-backup.js';
import { recoverShare } from '../../protocol/backup/backup.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { isTrusteeBackup } from '../../protocol/backup/opening.js';
import { fingerprint, type RecipientPrivateKey } from '../../protocol/backup/recipient.js';
import { printId } from '../../protocol/key-share.js';
import { displayPath, exists } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { Answers } from '../answers.js';
import { findDaemon } from '../daemon.js';
import type { CommandContext } from '../options.js';
import { requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { printJson, printLine } from '../ui.js';
import { type RecoverOptions, readRecoveryKey } from './backup-files.js';
import {
  type BackupFile,
  type BackupFolder,
  epochOf,
  type KeyBackups,
  noBackups,
  readBackupFolder,
} from './backup-folder.js';
import { onlyParty, openAllWithTrustees } from './backup-trustees.js';

/** A file that has not been recovered, and why. */
interface Left {
  readonly file: string;
  readonly keyId?: string;
  readonly reason: string;
}

/** Where the shares go. */
interface Destination {
  /** Whether this share, or one that has replaced it, is there. */
  readonly has: (backup: Backup) => boolean;
  readonly store: (backup: Backup, share: Secret) => void;
}

interface Job {
  readonly folder: string;
  readonly found: BackupFolder;
  /** Missing where trustees open the backups. */
  readonly key: RecipientPrivateKey | undefined;
  readonly signal: AbortSignal;
  readonly tell: (keyId: string, epoch: number, file: string, count: number, total: number) => void;
}

interface Outcome {
  readonly recovered: readonly string[];
  readonly present: readonly string[];
  readonly left: readonly Left[];
}

export async function recoverFolder(
  folder: string,
  options: RecoverOptions,
  context: CommandContext,
): Promise<void> {
  const { check = false, json, recoveryKey, decryptWith } = options;
  if (options.out !== undefined)
    throw new MpcError('USAGE', '--out is for a single backup, and this is a folder', {
      hint: 'name one file',
    });
  const party = check ? (options.self ?? onlyParty(folder, '--self')) : requireSelf(options);
  const found = readBackupFolder(folder, party);
  if (found.keys.length === 0) throw noBackups(folder, party, found);
  const key = recoveryKey === undefined ? undefined : readRecoveryKey(recoveryKey, decryptWith);
  // Before a passphrase is asked for, and a state folder is made.
  const reasons = found.keys.flatMap(({ newest }) => newest.map(({ backup }) => whyClosed(backup, key)));
  if (!reasons.includes(undefined))
    throw new MpcError(
      key === undefined ? 'USAGE' : 'BACKUP',
      `no newest backup of ${party} opens: ${reasons[0]}`,
      {
        hint: '`ecdsa-mpc backup inspect FILE` shows the recovery key or the trustees of a backup',
      },
    );
  const tell: Job['tell'] = (keyId, epoch, file, count, total) =>
    json
      ? printJson({ event: 'backup-opened', party, keyId, epoch, file, done: count, total })
      : printLine(`✓ ${count}/${total} key ${keyId.slice(0, 8)}${options.verbose ? `, epoch ${epoch}` : ''}`);
  const job = { folder, found, key, signal: context.signal, tell };
  if (check)
    return finish(party, await recoverAll(job, { has: () => false, store() {} }), found, options, {});
  checkTrusted(loadCluster(options.config, options), party, options.trust);
  if ((await findDaemon(options, party)) !== undefined)
    throw new MpcError('FILE', `the daemon of ${party} is up, and holds the state folder`, {
      hint: 'stop the daemon, recover, and start it again',
    });
  await withStore(options, { self: party, create: true, ...context }, async (store, cluster) => {
    const outcome = await recoverInto(store, cluster, job, options.trust);
    const request = await requestCertificate(cluster, party);
    finish(party, outcome, found, options, { state: displayPath(store.folder), request });
  });
}

/** Stores the shares of a backup folder in an open key store. `trust` names the peers that the operator believes. */
export async function recoverInto(
  store: Keystore,
  cluster: ClusterConfig,
  job: Job,
  trust?: readonly PartyName[],
): Promise<Outcome> {
  const outcome = await recoverAll(job, destinationOf(store, cluster));
  if (trust !== undefined) lossesOf(store).trust(trust);
  return outcome;
}

/** Throws `USAGE` unless `trust` names other parties of the cluster. */
function checkTrusted(cluster: ClusterConfig, self: PartyName, trust: readonly string[] = []): void {
  const peers = partiesOf(cluster).filter((name) => name !== self);
  const stranger = trust.find((name) => !peers.includes(name));
  if (stranger !== undefined)
    throw new MpcError('USAGE', `--trust: ${stranger} is no other party of the cluster`, {
      hint: `choose from ${peers.join(', ')}`,
    });
}

const destinationOf = (store: Keystore, cluster: ClusterConfig): Destination => ({
  has: ({ subject: { keyId, shid, epoch } }) =>
    (store.key(keyId)?.sharings ?? []).some(
      ({ sharing, confirmed }) => equalBytes(sharing.shid, shid) || (confirmed && sharing.epoch >= epoch),
    ),
  store: ({ subject }, share) => storeRecovered(store, cluster, subject, share, true),
});

/** Why the backup does not open with this key, or without one by its trustees. */
function whyClosed(backup: Backup, key: RecipientPrivateKey | undefined): string | undefined {
  if (isTrusteeBackup(backup)) return key && 'it has trustees; leave --recovery-key out';
  const wanted = fingerprint(backup.recipient);
  if (key === undefined)
    return `it is encrypted to the recovery key ${wanted}, and --recovery-key is missing`;
  return wanted === fingerprint(key.recipient)
    ? undefined
    : `wrong recovery key; it is encrypted to ${wanted}`;
}

async function recoverAll(
  { folder, found, key, signal, tell }: Job,
  destination: Destination,
): Promise<Outcome> {
  const reasons = new Map<Backup, string>();
  /** Runs `act`. Its error is the reason why this backup is left. */
  const attempt = <T>(backup: Backup, act: () => T): T | undefined => {
    try {
      return act();
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      reasons.set(backup, error.hint === undefined ? error.message : `${error.message}: ${error.hint}`);
      return undefined;
    }
  };
  const isThere = ({ backup }: BackupFile): boolean =>
    attempt(backup, () => destination.has(backup)) === true;
  const present = found.keys.filter(({ newest }) => newest.every(isThere));
  const wanted = new Map(
    found.keys.filter((each) => !present.includes(each)).map((each) => [each.keyId, each]),
  );
  const recovered = new Set<string>();
  const take = (backup: Backup, share: Secret): void => {
    const { keyId, newest } = wanted.get(printId(backup.subject.keyId))!;
    const own = newest.find((each) => each.backup === backup);
    // An earlier share alone would pass for a recovery. Several files may hold the same share.
    if ((own === undefined && !recovered.has(keyId)) || destination.has(backup)) return;
    destination.store(backup, share);
    if (own === undefined || recovered.has(keyId)) return;
    recovered.add(keyId);
    tell(keyId, epochOf(own), own.file, recovered.size, wanted.size);
  };
  const openable = [...wanted.values()].flatMap(({ newest, earlier }: KeyBackups) => {
    for (const { backup } of newest) {
      const why = whyClosed(backup, key);
      if (why !== undefined) reasons.set(backup, why);
    }
    if (newest.every(({ backup }) => reasons.has(backup))) return [];
    const files = [...newest, ...earlier].filter((each) => !isThere(each));
    return files.map(({ backup }) => backup).filter((backup) => whyClosed(backup, key) === undefined);
  });
  if (key !== undefined)
    for (const backup of openable) {
      await setImmediate();
      throwIfAborted(signal);
      attempt(backup, () => {
        using share = recoverShare(backup, key);
        take(backup, share);
      });
    }
  else if (openable.length > 0) {
    using answers = new Answers(signal);
    await openAllWithTrustees(folder, openable.filter(isTrusteeBackup), answers, (backup, share) =>
      attempt(backup, () => take(backup, share)),
    );
  }
  const left = [...wanted.values()].flatMap(({ keyId, newest }) =>
    newest
      .filter((each) => !isThere(each) && !(recovered.has(keyId) && !reasons.has(each.backup)))
      .map(({ file, backup }) => ({
        file,
        keyId,
        reason: reasons.get(backup) ?? 'too few trustees have answered',
      })),
  );
  return {
    recovered: [...recovered],
    present: present.map(({ keyId }) => keyId),
    left: [...left, ...found.damaged.map(({ file, error }) => ({ file, reason: error.message }))],
  };
}

/** A new machine needs a TLS key, and a request for its certificate. Returns the file of the request. */
async function requestCertificate(cluster: ClusterConfig, self: PartyName): Promise<string | undefined> {
  if (exists(clusterParty(cluster, self).keyPath)) return undefined;
  const { makeRequest } = await import('../../certificates/requests.js');
  return displayPath((await makeRequest(cluster, self)).request);
}

/** Prints the count, and throws `BACKUP` if files are left. */
function finish(
  party: PartyName,
  { recovered, present, left }: Outcome,
  { keys, ignored }: BackupFolder,
  { json }: RecoverOptions,
  { state, request }: { readonly state?: string; readonly request?: string | undefined },
): void {
  const count = `${recovered.length} of ${keys.length} ${keys.length === 1 ? 'key' : 'keys'}`;
  const lines = [
    ...left.map(({ file, reason }) => `✗ ${file}: ${reason}`),
    (state === undefined
      ? `Opened ${count} of ${party}, and wrote nothing`
      : `Recovered ${count} of ${party} into ${state}`) +
      (present.length === 0 ? '' : `; ${present.length} there already`) +
      (ignored === 0 ? '' : `; ${ignored} older or other ${ignored === 1 ? 'file' : 'files'} ignored`),
    ...(request === undefined
      ? []
      : [`made ${request}: have it signed with \`certs sign\` where the CA's key is`]),
    ...(state === undefined || recovered.length === 0
      ? []
      : [
          'next: start the daemon, which gets names and kinds from its peers; then run `ecdsa-mpc refresh --all`',
        ]),
  ];
  if (json)
    printJson({
      event: 'result',
      command: 'backup recover',
      party,
      recovered,
      present,
      left,
      ignored,
      state,
      request,
    });
  else for (const line of lines) printLine(terminalSafe(line));
  if (left.length === 0) return;
  const files = left
    .slice(0, 10)
    .map(({ file }) => file)
    .join(', ');
  throw new MpcError(
    'BACKUP',
    `${left.length === 1 ? '1 file is' : `${left.length} files are`} left: ${files}${left.length > 10 ? ', and more' : ''}`,
    {
      hint: 'put sound copies into the folder, and repeat the command; `ecdsa-mpc reshare --lost` gives a new share without a backup',
    },
  );
}
