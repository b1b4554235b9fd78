/**
 * Estimates the spend totals of a party that has lost its state folder. Spend totals are the amounts that a
 * party has signed in the last 24 hours. The party needs them to enforce daily limits.
 *
 * Every request that the party signed was also signed by some of its peers, and is included in their spend
 * totals. So once enough peers have sent their totals, the sum is an upper bound for the lost ones.
 */
import type { SpendEntry } from '../../approvals/spend-entries.js';
import { decimal, MAX_DECIMALS, unitsOf } from '../../content/amount.js';
import type { PartyName } from '../../core/errors.js';
import { isSatisfied, type PolicyNode } from '../../crypto/access/policy.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { inForce } from '../../party/sharings.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';

/**
 * How long the estimated totals count after a recovery: one day and ten minutes. Amounts are stored in time
 * slots of ten minutes, and count for one day after the end of their slot.
 */
export const SPEND_TOTALS_MILLIS = (24 * 60 + 10) * 60_000;

/** Returns the size of the smallest quorum. */
function smallestQuorumSize(node: PolicyNode): number {
  if (node.kind === 'leaf') return 1;
  const sizes = node.children.map(smallestQuorumSize).toSorted((a, b) => a - b);
  return sizes.slice(0, node.threshold).reduce((sum, size) => sum + size, 0);
}

export interface LostSpendTotals {
  readonly entries: readonly SpendEntry[];
  /**
   * The peers whose spend totals are still needed. Suppose that the peers that have not answered form a
   * quorum with this party. That quorum could have signed requests that no total received so far includes. So
   * all those peers are needed.
   *
   * The list is empty once all peers named with `backup recover --trust` have answered.
   */
  readonly awaited: readonly PartyName[];
}

/** Estimates this party's lost spend totals from the totals that its peers have sent. */
export function lostSpendTotalsOf(store: Keystore, keys: readonly StoredKey[]): LostSpendTotals {
  const { folder: recoveryRecord, trusted } = recoveryStateOf(store);
  if (recoveryRecord === null) return { entries: [], awaited: [] };
  const sharings = keys.map((key) => inForce(key).sharing);
  const hasAnswered = (name: PartyName): boolean => Object.hasOwn(recoveryRecord.sums, name);
  const awaited = new Set<PartyName>();
  // The sum of the peers' totals counts a request once for each peer that signed it. With a policy of 3 of 3
  // and answers from both peers, each request is counted twice. In general, each is counted at least
  // `witnesses` times. So the sum divided by `witnesses` is still an upper bound.
  let witnesses = Number.POSITIVE_INFINITY;
  for (const { parties, policy } of sharings) {
    // This party never answers itself, so `silent` includes this party.
    const silent = parties.filter((name) => !hasAnswered(name));
    if (isSatisfied(policy, new Set(silent))) for (const name of silent) awaited.add(name);
    witnesses = Math.min(witnesses, smallestQuorumSize(policy) - silent.length);
  }
  awaited.delete(store.party);
  const divisor = BigInt(Number.isFinite(witnesses) ? Math.max(1, witnesses) : 1);
  const entries = Object.values(recoveryRecord.sums)
    .flat()
    .map((entry) => ({ ...entry, amount: decimal(unitsOf(entry.amount) / divisor, MAX_DECIMALS) }));
  const isTrusted = trusted.length > 0 && trusted.every(hasAnswered);
  return { entries, awaited: recoveryRecord.isHeld && !isTrusted ? [...awaited].toSorted() : [] };
}
