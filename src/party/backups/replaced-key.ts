/**
 * Keeps a recovered party from going back to a replaced recovery key. Its settings may come from an old copy.
 * So a recovery notes the key of the newest backups, and settings that name another key get no share until the
 * operator has run `backup setup`.
 */
import { randomBytes } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { verifyBackup } from '../../protocol/backup/backup.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { fingerprint } from '../../protocol/backup/recipient.js';
import { inlineCompute } from '../../protocol/compute/inline.js';
import type { Compute } from '../../protocol/session/run.js';
import { isSameSharing } from '../../protocol/stored-sharing.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';
import { lossesOf } from './losses.js';
import { dateInLabel } from './stored-backup.js';

/** A backup was made to the recovery key with this fingerprint. */
export interface KeyUse {
  readonly recipient: string;
  /** ISO 8601, or empty if the label has no date. */
  readonly madeAt: string;
}

export const useOf = ({ subject, recipient }: Backup): KeyUse => ({
  recipient: fingerprint(recipient),
  madeAt: dateInLabel(subject.label) ?? '',
});

/** Of two uses in the same second, the first counts. */
export const laterOf = (a: KeyUse, b: KeyUse | undefined): KeyUse =>
  b !== undefined && b.madeAt.slice(0, 19) > a.madeAt.slice(0, 19) ? b : a;

/**
 * The newest backup that the store has a record of. It is no evidence against a backup with a newer share than
 * the store has: the store then comes from an old copy, and its daemon may have used old settings, too.
 */
export function lastUseIn(store: PublicStore, { subject }: Backup): KeyUse | undefined {
  const [stored] = store.list([subject.keyId]);
  if (stored?.sharings.every(({ sharing }) => sharing.epoch < subject.epoch)) return undefined;
  const records = store.list().flatMap(({ backups }): readonly KeyUse[] => backups);
  return records.length === 0 ? undefined : records.reduce(laterOf);
}

/**
 * The newest backup of the share in `opened`, which may be one of `others`. Such a backup counts only with a
 * valid proof, which nobody can make without the share.
 */
export async function lastUseOf(
  opened: Backup,
  others: readonly Backup[],
  compute: Compute = inlineCompute(randomBytes),
): Promise<KeyUse> {
  const own = useOf(opened);
  const later = others
    .filter(({ subject }) => isSameSharing(subject, opened.subject))
    .map((backup) => ({ backup, use: useOf(backup) }))
    .filter(({ use }) => laterOf(own, use) === use)
    .toSorted((a, b) => b.use.madeAt.localeCompare(a.use.madeAt));
  if (later.every(({ use }) => use.recipient === own.recipient)) return own;
  for (const { backup, use } of later) {
    try {
      await verifyBackup(compute, backup);
      return use;
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
    }
  }
  return own;
}

/** The reason to encrypt nothing to `configured`, the recovery key of the settings. Undefined if there is none. */
export function replacedKeyError(store: PublicStore, configured: string): MpcError | undefined {
  const other = lossesOf(store).recoveryKeys.find((each) => each !== configured);
  if (other === undefined) return undefined;
  return new MpcError(
    'CONFIG',
    `the newest recovered backups of ${store.party} are for the recovery key SHA-256 ${other}, so the one in the settings (SHA-256 ${configured}) may have been replaced`,
    {
      hint: 'backups and refreshes fail until you run `ecdsa-mpc backup setup PUBLIC-KEY` with the right one',
    },
  );
}

/** Throws `CONFIG` if the recovery key of the settings may have been replaced. */
export function checkNotReplaced(store: PublicStore, configured: string): void {
  const error = replacedKeyError(store, configured);
  if (error !== undefined) throw error;
  // The settings are current, so a later change of them is the operator's choice.
  lossesOf(store).acceptRecoveryKey();
}
