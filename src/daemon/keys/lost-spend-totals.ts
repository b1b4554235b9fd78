/**
 * Estimates the spend totals of a party that has lost its state folder, so that it can still enforce daily
 * limits. Every request that the party signed was also signed by other parties, and is included in their
 * spend totals. Their totals therefore give an upper bound.
 */
import type { SpendEntry } from '../../approvals/spend-entries.js';
import { DIGITS, decimal, unitsOf } from '../../content/amount.js';
import type { PartyName } from '../../core/errors.js';
import { isSatisfied, type PolicyNode } from '../../crypto/access/policy.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { inForce } from '../../party/sharings.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';

/**
 * How long after a recovery the amounts of the lost machine still count: one day, plus the ten minutes that
 * one spend entry spans.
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
   * The peers that have not sent their spend totals yet, if they could have formed a quorum with this party
   * without any peer that has.
   */
  readonly awaited: readonly PartyName[];
}

/** Computes this party's spend totals from the totals that its peers have sent. */
export function lostSpendTotalsOf(store: Keystore, keys: readonly StoredKey[]): LostSpendTotals {
  const { folder, trusted } = recoveryStateOf(store);
  if (folder === null) return { entries: [], awaited: [] };
  const sharings = keys.map((key) => inForce(key).sharing);
  const hasAnswered = (name: PartyName): boolean => Object.hasOwn(folder.sums, name);
  const awaited = new Set<PartyName>();
  // Each request that this party signed is included in the totals of at least this many of the peers that
  // have answered. So the reported amounts can be divided by this number.
  let witnesses = Number.POSITIVE_INFINITY;
  for (const { parties, policy } of sharings) {
    const silent = parties.filter((name) => !hasAnswered(name));
    if (isSatisfied(policy, new Set(silent))) for (const name of silent) awaited.add(name);
    witnesses = Math.min(witnesses, smallestQuorumSize(policy) - silent.length);
  }
  awaited.delete(store.party);
  const divisor = BigInt(Number.isFinite(witnesses) ? Math.max(1, witnesses) : 1);
  const entries = Object.values(folder.sums)
    .flat()
    .map((entry) => ({ ...entry, amount: decimal(unitsOf(entry.amount) / divisor, DIGITS) }));
  const isTrusted = trusted.length > 0 && trusted.every(hasAnswered);
  return { entries, awaited: folder.isHeld && !isTrusted ? [...awaited].toSorted() : [] };
}
