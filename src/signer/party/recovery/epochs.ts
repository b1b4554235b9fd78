/**
 * Finds the backups of a key's earlier epochs. Copies that were made on different days have different current
 * epochs, but each still has the earlier backups, until they are pruned.
 */
import { setImmediate } from 'node:timers/promises';
import { randomBytes, toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { verifyBackup } from '../../../mpc/backup/backup.js';
import { encodeBackup } from '../../../mpc/backup/backup-file.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { inlineCompute } from '../../../mpc/protocol/compute/inline.js';
import { type ClaimedSharing, isProven, printId } from '../../../mpc/protocol/key-share.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';
import { displayPath } from '../../storage/files/files.js';
import { isFaultOfFile } from '../backups/faults.js';
import { lacksChainCodeOf } from '../backups/manifest-rank.js';
import type { BackupFile } from '../backups/restore.js';
import { addTo, bySharing, ownersOf, readIfBackup } from './files.js';
import type { BackupFolder } from './folder.js';
import { filesIn, partsOfName } from './listing.js';

/** A backup, and the folder that the user has named for it. */
export type CopiedBackup = BackupFile & { readonly folder: string };

interface ListedFile {
  readonly folder: string;
  readonly file: string;
  readonly party: PartyName;
  readonly epoch: number;
}

export interface QuorumSearch {
  readonly compute?: Compute | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Limits the search to some of the backups. */
  readonly isUsable?: (file: BackupFile) => boolean;
}

/** The backups in some folders, by key and epoch. A file with a daemon's name is read only when needed. */
export class BackupEpochs {
  /** The files by the first eight digits of their key id. */
  readonly #files = new Map<string, ListedFile[]>();

  constructor(folders: readonly string[], party: PartyName = '') {
    for (const folder of folders)
      for (const file of filesIn(folder, party)) {
        const parts = partsOfName(file) ?? partsOfContent(file);
        if (parts === undefined || parts.epoch === Infinity) continue;
        addTo(this.#files, parts.key, { folder, file, party: parts.party, epoch: parts.epoch });
      }
  }

  /** Returns the readable backups of one epoch of a key. Their proofs are not verified. */
  read(keyId: string, epoch: number): CopiedBackup[] {
    return this.#listed(keyId).flatMap(({ folder, file, epoch: named }) => {
      const backup = named === epoch ? readIfBackup(file) : undefined;
      const isWanted = backup?.subject.epoch === epoch && printId(backup.subject.keyId) === keyId;
      return isWanted ? { folder, file, backup } : [];
    });
  }

  /**
   * Returns the verified backups of the newest sharing of which the folders have a quorum, or undefined if
   * there is none. Unlike the drill, this includes sharings that a manifest has superseded.
   */
  async newestQuorum(keyId: string, search: QuorumSearch = {}): Promise<CopiedBackup[] | undefined> {
    const owners = new Map<number, Set<PartyName>>();
    for (const { epoch, party } of this.#listed(keyId))
      owners.set(epoch, (owners.get(epoch) ?? new Set()).add(party));
    const epochs = [...owners.keys()].sort((a, b) => b - a);
    // A quorum nearly always has several parties. So skip an earlier epoch that only one party has.
    for (const epoch of epochs.filter((each, at) => at === 0 || owners.get(each)!.size > 1)) {
      const usable = this.read(keyId, epoch).filter(search.isUsable ?? (() => true));
      for (const files of bySharing(usable).filter(isQuorum)) {
        const valid = await verified(files, search);
        if (isQuorum(valid)) return valid;
      }
    }
    return undefined;
  }

  #listed(keyId: string): readonly ListedFile[] {
    return this.#files.get(keyId.slice(0, 8)) ?? [];
  }
}

/**
 * Whether the backup has another chain code than `current`, the sharing of the key's manifest. It then
 * belongs to another import of the key, with its own epochs and other derived keys.
 */
export const isOfOtherImport = (
  { backup: { subject } }: BackupFile,
  current: ClaimedSharing | undefined,
): boolean => current !== undefined && isProven(subject) && lacksChainCodeOf(subject, current);

/** Whether the parties of these backups, which belong to one sharing, satisfy its signing policy. */
export const isQuorum = (files: readonly BackupFile[]): boolean =>
  files.length > 0 && isSatisfied(files[0]!.backup.subject.policy, new Set(ownersOf(files)));

/** Returns the backups whose proofs are valid. `invalid` is called for each of the others. */
export async function verified<F extends BackupFile>(
  files: readonly F[],
  { signal, compute = inlineCompute(randomBytes) }: QuorumSearch,
  invalid?: (file: F, error: MpcError) => void,
): Promise<F[]> {
  const valid: F[] = [];
  // Each peer has the same copy of a backup, and a proof is slow to verify.
  const proved = new Set<string>();
  for (const each of files) {
    await setImmediate();
    throwIfAborted(signal);
    try {
      const { subject, recipient, ciphertext } = each.backup;
      const content = toHex(encodeBackup(subject, recipient, ciphertext));
      if (!proved.has(content)) await verifyBackup(compute, each.backup);
      proved.add(content);
      valid.push(each);
    } catch (error) {
      if (!isFaultOfFile(error)) throw error;
      invalid?.(each, error);
    }
  }
  return valid;
}

function partsOfContent(file: string): ReturnType<typeof partsOfName> {
  const subject = readIfBackup(file)?.subject;
  return subject && { party: subject.party, key: printId(subject.keyId).slice(0, 8), epoch: subject.epoch };
}

/**
 * Implements `backup recover --epoch`: replaces the backups of some keys in `found` by those of an earlier
 * epoch. A later manifest is dropped, because it would erase that share. Throws `USAGE` or `BACKUP` if the
 * folder lacks a key or an epoch.
 */
export function withEpochs(
  folder: string,
  party: PartyName,
  found: BackupFolder,
  wanted: ReadonlyMap<string, number>,
): BackupFolder {
  const epochs = new BackupEpochs([folder], party);
  const keys = new Map(found.keys.map((key) => [key.keyId, key]));
  const ids = [...new Set([...found.uses.keys(), ...found.manifests.keys()])];
  for (const [digits, epoch] of wanted) {
    const [keyId, other] = ids.filter((id) => id.startsWith(digits));
    if (keyId === undefined || other !== undefined)
      throw new MpcError(
        'USAGE',
        `--epoch: ${displayPath(folder)} has ${keyId ? 'several keys' : 'no key'} of ${party} whose id begins with ${digits}`,
        { hint: 'copy the command that `ecdsa-mpc backup verify FOLDER...` prints' },
      );
    const newest = epochs.read(keyId, epoch).filter(({ backup }) => backup.subject.party === party);
    if (newest.length === 0)
      throw new MpcError('BACKUP', `${displayPath(folder)} has no backup of epoch ${epoch} of ${digits}`, {
        hint: '`ecdsa-mpc backup verify FOLDER...` names the newest epoch that a quorum has',
      });
    const { manifest } = keys.get(keyId) ?? {};
    keys.set(keyId, {
      keyId,
      manifest: manifest?.sharing.epoch === epoch ? manifest : undefined,
      newest,
      earlier: [],
    });
  }
  // The backup of the manifest's epoch may be the one that is missing, and it is not needed.
  const isChosen = (keyId = ''): boolean => [...wanted.keys()].some((digits) => keyId.startsWith(digits));
  return {
    ...found,
    keys: [...keys.values()],
    damaged: found.damaged.filter(({ keyId }) => !isChosen(keyId)),
    missing: found.missing.filter(({ keyId }) => !isChosen(keyId)),
  };
}
