/** Checks that a sharing is confirmed only with its backups (G2). */
import type { Check } from './guarantees.js';
import { holdersOf, isIndispensable } from './state.js';
import type { Fact, Trace } from './trace.js';

/** Whether a resharing takes a share away: one of the sharing that it replaces, or of a later attempt. */
function isRevocation(trace: Trace, { key, epoch, policy, lost, n }: Fact<'confirmed'>): boolean {
  if (lost === undefined) return false;
  const confirmed = [
    ...trace.all('key', { key, share: 'complete' }, n),
    ...trace.all('confirmed', { key }, n),
  ];
  const replaced = Math.max(...confirmed.map((each) => each.epoch).filter((each) => each < epoch));
  const staying = holdersOf(policy).filter((holder) => !lost.includes(holder));
  return [...confirmed, ...trace.all('noted', { key }, n)]
    .filter((each) => each.epoch >= replaced && each.epoch < epoch)
    .some((each) => holdersOf(each.policy).some((holder) => !staying.includes(holder)));
}

export const BACKUP_CHECKS = {
  *'G2 backups first'(trace) {
    for (const confirmed of trace.honest('confirmed')) {
      const { party, key, sharing, epoch, policy, n } = confirmed;
      if (isRevocation(trace, confirmed)) continue;
      const holders = holdersOf(policy).filter((holder) => trace.isHonest(holder));
      // A share that comes back from a peer's folder brings no other backup with it.
      const keepers = holders.filter((holder) => !trace.last('from-copy', { party: holder, sharing }, n));
      for (const owner of holders.filter((holder) => trace.cast.backupSettings?.[holder] !== 'none'))
        for (const keeper of keepers)
          if (
            (keeper === owner || isIndispensable(owner, policy)) &&
            !trace.last('stored-backup', { party: keeper, owner, sharing }, n)
          )
            yield [
              confirmed,
              `${party} confirms epoch ${epoch} of ${key}, and ${keeper} has not stored the backup of ${owner}`,
            ];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
