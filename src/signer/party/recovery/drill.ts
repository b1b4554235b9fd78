/**
 * The restore drill finds for each key whether a recovery from some backup folders would rebuild the key, and
 * for each party whether it would restore the configuration. The drill needs no secret.
 */
import { toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { quorumOf } from '../../../mpc/backup/whole-key.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import type { SharedRecoveryKey } from '../../../mpc/protocol/backup-step.js';
import { type ClaimedSharing, printId } from '../../../mpc/protocol/key-share.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { type BackupManifest, hasLeft, isConfirmed } from '../backups/manifest-file.js';
import { isDeleted, isNewer, isSuperseded, trustedManifest } from '../backups/manifest-rank.js';
import type { RecoveryKeyUse } from '../backups/replaced-key.js';
import type { BackupFile } from '../backups/restore.js';
import { findConfiguration, whyUnusable } from './configuration.js';
import {
  describeRecoveryKey,
  distinctRecoveryKeys,
  type NamedRecoveryKey,
  recoveryKeyOfBackup,
  replacedKeysOf,
  sharedAmong,
} from './drill-recovery-keys.js';
import { BackupEpochs, type CopiedBackup, isOfOtherImport, verified } from './epochs.js';
import { bySharing, type FileProblem, labelOf, listed, ownersOf, subjectOf } from './files.js';
import { allOf, type BackupFolder, epochOf, manifestFacts, readAllParties } from './folder.js';

interface FoundKey {
  readonly sharing: ClaimedSharing;
  readonly files: BackupFile[];
  readonly manifests: BackupManifest[];
  /** For each party, the recovery keys that the party's backups are encrypted to. */
  readonly uses: Map<PartyName, readonly RecoveryKeyUse[]>;
}

export interface DrillResult {
  readonly keyId: string;
  readonly name: string | undefined;
  readonly publicKey: string;
  readonly manifest: object | undefined;
  /**
   * Whether the folders must be able to rebuild the key. False if the key is deleted, if its creation was
   * never finished, or if it has been reshared to other parties. Always true for a key that the user has
   * asked for (`isWanted`).
   */
  readonly needed: boolean;
  readonly rebuilds: boolean;
  readonly epoch?: number;
  /** The parties that have a verified backup of `epoch`. */
  readonly parties?: readonly PartyName[];
  /** Those of `parties` whose backup is only a peer's copy. */
  readonly fromPeers?: readonly PartyName[];
  /** The recovery keys that open these backups. */
  readonly recoveryKeys?: readonly NamedRecoveryKey[];
  /** Set if one recovery key opens a quorum. The drill then fails. */
  readonly sharedRecoveryKey?: SharedRecoveryKey | undefined;
  readonly reason?: string;
  readonly warnings: readonly string[];
  /** If the folders do not rebuild the key: the newest superseded epoch that a quorum has. */
  readonly earlier?: { readonly epoch: number; readonly parties: readonly PartyName[] };
}

/** Says whether a recovery from a party's folder would restore its configuration. */
export interface ConfigurationResult {
  readonly party: PartyName;
  readonly file: string;
  readonly restores: boolean;
  /** False for a file of the releases 0.5 to 0.7, which anybody can read. */
  readonly encrypted?: boolean;
  readonly warning?: string | undefined;
  readonly reason?: string;
}

/** A sharing of which the folders have verified backups of a quorum. */
export interface RebuiltKey {
  readonly sharing: ClaimedSharing;
  /** The holders that have backups of the key in the folders, but no valid backup of this sharing. */
  readonly behind: readonly PartyName[];
}

export interface DrillJob {
  /** Limits the drill to one key. The drill fails if the folders have no backup of that key. */
  readonly isWanted?: ((sharing: ClaimedSharing) => boolean) | undefined;
  /**
   * The fingerprints of the recovery keys that the user demands. Other backups do not count, and the drill
   * fails if a party has only such backups of a key.
   */
  readonly recoveryKeys?: readonly string[] | undefined;
  /** Runs the computations that verify backups. */
  readonly compute?: Compute | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called as soon as a key has been checked. */
  readonly onKey?: (result: DrillResult) => void;
}

export interface Drill {
  readonly keys: readonly DrillResult[];
  readonly damaged: readonly FileProblem[];
  readonly configurations: readonly ConfigurationResult[];
  /** The commands that recover the keys with an `earlier` epoch, one for each party. */
  readonly commands: readonly string[];
  /** The keys that the folders rebuild, by key id in hex. */
  readonly rebuilt: ReadonlyMap<string, RebuiltKey>;
  /** Set if a key cannot be rebuilt, one recovery key opens a quorum, or a file that may be needed is unusable. */
  readonly error: MpcError | undefined;
}

/** A drill that is under way, with its findings so far. */
interface DrillRun extends DrillJob {
  readonly problems: Map<string, FileProblem>;
  /** The files that are peers' copies. */
  readonly copies: Set<string>;
  readonly rebuilt: Map<string, RebuiltKey>;
  readonly configurations: ConfigurationResult[];
  readonly epochs: () => BackupEpochs;
  /** For each party that has a part in an earlier epoch: its folder, and its values for --epoch. */
  readonly fallbacks: Map<PartyName, { readonly folder: string; readonly epochs: Set<string> }>;
}

const FOLDERS_HINT =
  "name current copies of the folders of a quorum; to replace a damaged file, move it away at its party and run `ecdsa-mpc backup create --all` there, or `ecdsa-mpc refresh --all` for a peer's copy";
const SHARED_KEY_HINT =
  'give each party its own recovery key with `ecdsa-mpc backup setup`, run `ecdsa-mpc refresh --all`, and delete the old backups with `ecdsa-mpc backup prune`';

export async function runDrill(folders: readonly string[], job: DrillJob): Promise<Drill> {
  const { isWanted, onKey } = job;
  let epochs: BackupEpochs | undefined;
  const run: DrillRun = {
    ...job,
    problems: new Map(),
    copies: new Set(),
    rebuilt: new Map(),
    configurations: [],
    epochs: () => (epochs ??= new BackupEpochs(folders)),
    fallbacks: new Map(),
  };
  const found = readFolders(folders, run).filter(({ sharing }) => isWanted?.(sharing) ?? true);
  const keys: DrillResult[] = [];
  for (const key of found) {
    const verdict = await evaluateKey(key, run);
    keys.push(verdict);
    onKey?.(verdict);
  }
  const damaged = [...run.problems.values()];
  const needed = keys.filter((key) => key.needed);
  const failed = needed.filter(({ rebuilds }) => !rebuilds);
  const exposed = needed.filter(({ sharedRecoveryKey }) => sharedRecoveryKey !== undefined);
  const failures = [
    ...(needed.length > 0
      ? []
      : [`the folders hold no backup of ${isWanted ? 'that public key' : 'a key in use'}`]),
    ...(failed.length > 0 ? [`the folders do not rebuild ${listed(failed.map(labelOf))}`] : []),
    ...(damaged.length > 0 ? [`cannot use ${listed(damaged.map(({ file }) => file))}`] : []),
    ...(exposed.length > 0 ? [`one recovery key opens a quorum of ${listed(exposed.map(labelOf))}`] : []),
  ];
  const hint = exposed.length > 0 ? SHARED_KEY_HINT : FOLDERS_HINT;
  const error = failures.length === 0 ? undefined : new MpcError('BACKUP', failures.join('; '), { hint });
  const { configurations, rebuilt } = run;
  return { keys, damaged, configurations, commands: commandsOf(run), rebuilt, error };
}

const commandsOf = ({ fallbacks }: DrillRun): string[] =>
  Array.from(fallbacks, ([party, { folder, epochs }]) => {
    const others = [...fallbacks.keys()].filter((each) => each !== party);
    return [
      `ecdsa-mpc backup recover ${/^[\w./-]+$/.test(folder) ? folder : `'${folder.replaceAll("'", "'\\''")}'`}`,
      `--recovery-key recovery-${party}.key.pem --self ${party}`,
      ...(others.length > 0 ? [`--trust ${others.join()}`] : []),
      ...(epochs.size > 0 ? [`--epoch ${[...epochs].join()}`] : []),
    ].join(' ');
  });

/** Groups the files of all parties by key, and notes damaged files and configurations in `run`. */
function readFolders(folders: readonly string[], run: DrillRun): FoundKey[] {
  const { problems } = run;
  const keys = new Map<string, FoundKey>();
  const keyOf = (sharing: ClaimedSharing): FoundKey => {
    const id = printId(sharing.keyId);
    if (!keys.has(id)) keys.set(id, { sharing, files: [], manifests: [], uses: new Map() });
    return keys.get(id)!;
  };
  for (const folder of folders) {
    const all = readAllParties(folder);
    for (const each of all.problems) problems.set(each.file, each);
    for (const { party, folder: path, found } of all.parties) {
      for (const file of found.copies) run.copies.add(file);
      for (const each of found.damaged) problems.set(each.file, each);
      if (found.keys.flatMap(allOf).some(({ file }) => !found.copies.has(file)))
        run.configurations.push(checkConfiguration(path, party, found, run));
      for (const manifest of found.manifests.values()) keyOf(manifest.sharing).manifests.push(manifest);
      for (const each of [...found.keys, ...found.unused].flatMap(allOf))
        keyOf(each.backup.subject).files.push(each);
      for (const [id, uses] of found.uses)
        keys.get(id)?.uses.set(party, [...(keys.get(id)!.uses.get(party) ?? []), ...uses]);
    }
  }
  return [...keys.keys()].toSorted().map((id) => keys.get(id)!);
}

/**
 * A folder without a configuration still rebuilds its keys, and those of version 0.4 have none. So the
 * drill fails only if the file is there and does not count.
 */
function checkConfiguration(
  folder: string,
  party: PartyName,
  found: BackupFolder,
  run: DrillRun,
): ConfigurationResult {
  const saved = findConfiguration(folder, party, found);
  const { file } = saved;
  if (saved.state === 'damaged' || saved.state === 'unvouched')
    run.problems.set(file, { file, reason: saved.reason });
  if (saved.state !== 'valid') return { party, file, restores: false, reason: whyUnusable(saved) };
  return { party, file, restores: true, encrypted: 'encrypted' in saved.stored, warning: saved.warning };
}

async function evaluateKey(key: FoundKey, run: DrillRun): Promise<DrillResult> {
  const { sharing, files, manifests } = key;
  const newest = trustedManifest(manifests, files.map(subjectOf));
  const keyId = printId(sharing.keyId);
  const whyNotNeeded = run.isWanted === undefined ? whyUnused(newest, key, run) : undefined;
  const verdict = {
    keyId,
    name: newest?.attributes?.name ?? undefined,
    publicKey: toHex(sharing.publicKey.toUncompressed()),
    manifest: manifestFacts(newest),
    needed: whyNotNeeded === undefined,
    rebuilds: false,
    warnings: [],
  };
  if (whyNotNeeded !== undefined) return { ...verdict, reason: whyNotNeeded };

  let reason: string | undefined;
  for (const group of candidates(files, newest)) {
    const valid = await verified(group, run, ({ file }, { message }) =>
      run.problems.set(file, { file, keyId, reason: message }),
    );
    const counted = demandedAmong(valid, run);
    const backups = counted.map(({ backup }) => backup);
    if (backups.length === 0) continue;
    try {
      quorumOf(backups);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      reason ??= `${error.message}; ${error.hint}`;
      continue;
    }
    const { subject } = backups[0]!;
    const parties = ownersOf(counted);
    const withOwnBackup = ownersOf(counted.filter(({ file }) => !run.copies.has(file)));
    const behind = subject.parties.filter(
      (party) => !parties.includes(party) && files.some(({ backup }) => backup.subject.party === party),
    );
    run.rebuilt.set(keyId, { sharing: subject, behind });
    return {
      ...verdict,
      rebuilds: true,
      epoch: subject.epoch,
      parties,
      fromPeers: parties.filter((party) => !withOwnBackup.includes(party)),
      recoveryKeys: distinctRecoveryKeys(backups.map(recoveryKeyOfBackup)),
      sharedRecoveryKey: sharedAmong(valid.map(({ backup }) => backup)),
      warnings: [...warningsOn(key, subject, parties, newest, run), ...replacedKeysOf(key.uses)],
    };
  }
  const failed = { ...verdict, reason: reason ?? 'no backup of its current shares is valid' };
  const isUsable = (file: BackupFile): boolean =>
    !isOfOtherImport(file, newest?.sharing) && isDemanded(file, run);
  const earlier = await run.epochs().newestQuorum(keyId, { ...run, isUsable });
  if (earlier === undefined) return failed;
  noteFallback(earlier, key, run);
  return { ...failed, earlier: { epoch: epochOf(earlier[0]!), parties: ownersOf(earlier) } };
}

const isDemanded = ({ backup }: BackupFile, { recoveryKeys }: DrillJob): boolean =>
  recoveryKeys?.includes(fingerprint(backup.recipient)) ?? true;

/** Returns the backups that count. Notes those of the parties that have only others as problems. */
function demandedAmong(files: readonly BackupFile[], run: DrillRun): BackupFile[] {
  const counted = files.filter((each) => isDemanded(each, run));
  const parties = ownersOf(counted);
  for (const { file, backup } of files) {
    if (parties.includes(backup.subject.party)) continue;
    const reason = `it is encrypted to ${describeRecoveryKey(recoveryKeyOfBackup(backup))}, which --recovery-key does not name`;
    run.problems.set(file, { file, keyId: printId(backup.subject.keyId), reason });
  }
  return counted;
}

/** Notes that a party needs --epoch if a manifest would make a recovery skip its backup in `files`. */
function noteFallback(
  files: readonly CopiedBackup[],
  { manifests }: FoundKey,
  { fallbacks, copies }: DrillRun,
): void {
  // A party's own folder is the better source, because it has the configuration.
  const rankOf = ({ file }: CopiedBackup): number => Number(copies.has(file));
  for (const party of ownersOf(files)) {
    const { folder, file, backup } = files
      .filter((each) => each.backup.subject.party === party)
      .toSorted((a, b) => rankOf(a) - rankOf(b))[0]!;
    const { keyId, epoch } = backup.subject;
    if (!fallbacks.has(party)) fallbacks.set(party, { folder, epochs: new Set() });
    if (
      manifests.some(
        (each) => (each.party === party || copies.has(file)) && isSuperseded(backup.subject, each),
      )
    )
      fallbacks.get(party)!.epochs.add(`${printId(keyId).slice(0, 8)}=${epoch}`);
  }
}

function whyUnused(
  newest: BackupManifest | undefined,
  { files, manifests }: FoundKey,
  { copies }: DrillRun,
): string | undefined {
  if (manifests.length === 0 && files.every(({ file }) => copies.has(file)))
    return "there are only peers' copies of it, and no manifest";
  if (newest === undefined) return undefined;
  // A key counts as deleted only if the manifests of a quorum say so. These manifests must belong to the
  // current sharing. Otherwise a thief could fake a deletion by signing manifests with stolen old shares.
  const current = manifests.filter(({ sharing }) => isSameSharing(sharing, newest.sharing));
  const witnesses = new Set(current.filter(isDeleted).map(({ party }) => party));
  if (isDeleted(newest) && isSatisfied(newest.sharing.policy, witnesses))
    return `the manifest of ${newest.written} says that the key is deleted`;
  if (hasLeft(newest) && files.length === 0) return `${newest.sharing.parties.join(', ')} hold it now`;
  const isUnfinished = !isConfirmed(newest) && current.every(({ pending }) => pending !== null);
  return isUnfinished ? `its ${newest.pending} was not finished` : undefined;
}

/**
 * Groups the backups by sharing. Leaves out the backups that the manifest `newest` shows to be outdated. The
 * sharing of `newest` comes first, and the others follow from the highest epoch to the lowest.
 */
function candidates(files: readonly BackupFile[], newest: BackupManifest | undefined): BackupFile[][] {
  const usable = files.filter((each) => !isSuperseded(subjectOf(each), newest));
  const rankOf = ([first]: readonly BackupFile[]): number =>
    newest && isSameSharing(subjectOf(first!), newest.sharing) ? Infinity : epochOf(first!);
  return bySharing(usable).toSorted((a, b) => rankOf(b) - rankOf(a));
}

/**
 * Returns the warnings for a key that can be rebuilt. Each warning names a party whose backup or manifest is
 * missing or outdated.
 */
function warningsOn(
  { files, manifests }: FoundKey,
  { parties: holders, epoch }: ClaimedSharing,
  parties: readonly PartyName[],
  newest: BackupManifest | undefined,
  { copies }: DrillRun,
): string[] {
  return holders.flatMap((party) => {
    const own = manifests.filter((manifest) => manifest.party === party);
    if (!files.some(({ file, backup }) => backup.subject.party === party && !copies.has(file))) return [];
    if (!parties.includes(party)) return [`${party} has no valid backup of epoch ${epoch}`];
    if (own.length === 0)
      return [`${party} has no manifest that counts, so its folder does not restore the key's attributes`];
    return own.every((each) => newest && isNewer(newest, each))
      ? [`the manifest of ${party} is outdated`]
      : [];
  });
}
