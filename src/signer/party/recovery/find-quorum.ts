/** Finds the backups from which `backup export` rebuilds a whole key. */
import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { isTrusteeBackup } from '../../../mpc/backup/opening.js';
import { fingerprint, type RecipientPrivateKey } from '../../../mpc/backup/recipient.js';
import type { BackupManifest } from '../backups/manifest-file.js';
import { trustedManifest } from '../backups/manifest-rank.js';
import type { BackupFile } from '../backups/restore.js';
import { BackupEpochs, isOfOtherImport } from './epochs.js';
import { addTo, labelOf, subjectOf } from './files.js';
import { allOf, type KeyBackups, readAllParties } from './folder.js';

/**
 * Returns a quorum's backups of the newest epoch that the recovery keys open. Every epoch gives the same key,
 * so the copies may be from different days. An earlier import of the key has other derived keys, so it is
 * left out if `needsChainCode` is set.
 */
export async function findInFolders(
  folders: readonly string[],
  wanted: string | undefined,
  keys: readonly RecipientPrivateKey[],
  needsChainCode: boolean,
  signal: AbortSignal,
): Promise<BackupFile[]> {
  const manifests = keysIn(folders);
  const keyId = chooseKey(
    new Map(Array.from(manifests, ([id, manifest]) => [id, manifest?.attributes?.name ?? undefined])),
    wanted,
  );
  const epochs = new BackupEpochs(folders);
  const current = needsChainCode ? manifests.get(keyId)?.sharing : undefined;
  const quorumAmong = (isUsable: (file: BackupFile) => boolean): Promise<BackupFile[] | undefined> =>
    epochs.newestQuorum(keyId, {
      signal,
      isUsable: (each) => isUsable(each) && !isOfOtherImport(each, current),
    });
  const given = keys.map(({ recipient }) => fingerprint(recipient));
  const opens = ({ backup }: BackupFile): boolean => given.includes(fingerprint(backup.recipient));
  const found =
    (await quorumAmong(opens)) ?? (await quorumAmong((each) => opens(each) || isTrusteeBackup(each.backup)));
  if (found !== undefined) return found;
  if ((await quorumAmong(() => true)) !== undefined)
    throw new MpcError('BACKUP', `the recovery keys open too few backups of the key ${keyId.slice(0, 8)}`, {
      hint: 'name the recovery keys of a quorum with --recovery-key',
    });
  throw new MpcError(
    'BACKUP',
    `the folders have no quorum's backups of one epoch of the key ${keyId.slice(0, 8)}`,
    {
      hint: 'see what is missing: ecdsa-mpc backup verify FOLDER...',
    },
  );
}

/** Returns the trusted manifest of each key that has backups in the folders, by key id in hex. */
function keysIn(folders: readonly string[]): Map<string, BackupManifest | undefined> {
  const keys = new Map<string, KeyBackups[]>();
  for (const folder of folders)
    for (const { found } of readAllParties(folder).parties)
      for (const key of [...found.keys, ...found.unused]) addTo(keys, key.keyId, key);
  return new Map(
    Array.from(keys, ([keyId, copies]) => {
      const manifests = copies.flatMap(({ manifest }) => manifest ?? []);
      return [keyId, trustedManifest(manifests, copies.flatMap(allOf).map(subjectOf))];
    }),
  );
}

/** Returns the id of the one key that `wanted` names. Throws `USAGE` otherwise. */
function chooseKey(keys: ReadonlyMap<string, string | undefined>, wanted: string | undefined): string {
  if (keys.size === 0)
    throw new MpcError('BACKUP', 'the folders hold no valid backup', {
      hint: 'name the folders of a quorum',
    });
  const named = [...keys].filter(([, name]) => wanted === undefined || name === wanted);
  const fitting = named.length > 0 ? named : [...keys].filter(([id]) => id.startsWith(wanted!.toLowerCase()));
  if (fitting.length === 1) return fitting[0]![0];
  const choices = (fitting.length > 0 ? fitting : [...keys])
    .slice(0, 20)
    .map(([keyId, name]) => labelOf({ keyId, name }));
  const what = fitting.length > 0 ? 'several keys' : 'no key';
  throw new MpcError(
    'USAGE',
    `the folders hold ${what}${wanted === undefined ? '' : ` called ${quoted(wanted)}`}`,
    {
      hint: `give a name or id with --key: ${choices.join(', ')}`,
    },
  );
}
