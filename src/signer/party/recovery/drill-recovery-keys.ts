/**
 * What the restore drill finds out about recovery keys. A valid proof shows only that the owner of some key
 * can open a backup, so the drill names that key.
 */
import { groupBy } from '../../../core/collections.js';
import type { PartyName } from '../../../core/errors.js';
import { announcementOf } from '../../../mpc/backup/announcement.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { isTrustees } from '../../../mpc/backup/trustees.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { type SharedRecoveryKey, sharedRecoveryKey } from '../../../mpc/protocol/backup-step.js';
import type { RecoveryKeyUse } from '../backups/replaced-key.js';

export interface NamedRecoveryKey {
  readonly party: PartyName;
  /** The SHA-256 of the public recovery key, or of the trustees' keys and policy, in hex. */
  readonly recoveryKey: string;
  /** Who must open the backup together, in words. Undefined for a single recovery key. */
  readonly trustees: string | undefined;
}

export const recoveryKeyOfBackup = ({ subject, recipient }: Backup): NamedRecoveryKey => ({
  party: subject.party,
  recoveryKey: fingerprint(recipient),
  trustees: isTrustees(recipient) ? policyWords(formatPolicy(recipient.policy)) : undefined,
});

/** Returns each pair of a party and a recovery key once, sorted by party. */
export const distinctRecoveryKeys = (all: readonly NamedRecoveryKey[]): NamedRecoveryKey[] =>
  [...new Map(all.map((each) => [`${each.party} ${each.recoveryKey}`, each])).values()].toSorted((a, b) =>
    a.party.localeCompare(b.party),
  );

export const describeRecoveryKey = ({ recoveryKey, trustees }: NamedRecoveryKey): string =>
  `${trustees === undefined ? 'the recovery key' : `the trustees ${trustees},`} SHA-256 ${recoveryKey}`;

/**
 * Finds a recovery key that opens a quorum among the backups of one sharing. A party's backup to a recovery
 * key that it has replaced still opens, so all of its backups count.
 */
export function sharedAmong(backups: readonly Backup[]): SharedRecoveryKey | undefined {
  const announced = Array.from(
    groupBy(backups, ({ subject }) => subject.party),
    ([party, own]) => {
      const all = own.map(({ recipient }) => announcementOf(recipient));
      return [party, { ...all[0]!, openers: all.flatMap(({ openers }) => openers) }] as const;
    },
  );
  return sharedRecoveryKey(backups[0]!.subject.policy, new Map(announced));
}

/**
 * Returns a warning for each party that has changed its recovery key. The operator keeps a copy of the
 * party's settings for a recovery, and that copy may still name the old recovery key.
 */
export function replacedKeysOf(uses: ReadonlyMap<PartyName, readonly RecoveryKeyUse[]>): string[] {
  return [...uses].flatMap(([party, all]) => {
    const [last, ...earlier] = all
      .toSorted((a, b) => b.madeAt.localeCompare(a.madeAt))
      .map(({ recipient }) => recipient);
    const other = earlier.find((each) => each !== last);
    if (other === undefined) return [];
    // `earlier` is sorted newest first. The condition is true if the party has used the recovery key `last`,
    // then `other`, and then `last` again.
    return earlier.lastIndexOf(last!) > earlier.indexOf(other)
      ? `${party} has gone back to the recovery key SHA-256 ${last}, which SHA-256 ${other} had replaced`
      : `${party} has replaced the recovery key SHA-256 ${other} with SHA-256 ${last}: check that you have the new one`;
  });
}
