/**
 * What a party that has lost its state folder counts for the limits per day. Every request that it has signed was signed by other
 * parties, too, and stands in their sums. So these give an upper bound.
 */
import type { Entry } from '../../approvals/spend-entries.js';
import { DIGITS, decimal, unitsOf } from '../../content/amount.js';
import type { PartyName } from '../../core/errors.js';
import { isSatisfied, type PolicyNode } from '../../crypto/access/policy.js';
import { lossesOf } from '../../party/backups/losses.js';
import { inForce } from '../../party/sharings.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';

/** For so long after a recovery, amounts of the lost machine count: a day, and the ten minutes of an entry. */
export const SUMS_MILLIS = (24 * 60 + 10) * 60_000;

/** The size of the smallest quorum. */
function fewestOf(node: PolicyNode): number {
  if (node.kind === 'leaf') return 1;
  const sizes = node.children.map(fewestOf).toSorted((a, b) => a - b);
  return sizes.slice(0, node.threshold).reduce((sum, size) => sum + size, 0);
}

export interface LostSums {
  readonly entries: readonly Entry[];
  /** The peers that have not told their sums, if they could have signed with this party alone. */
  readonly awaited: readonly PartyName[];
}

/** The sums that this party takes from its peers. */
export function lostSumsOf(store: Keystore, keys: readonly StoredKey[]): LostSums {
  const { folder, trusted } = lossesOf(store);
  if (folder === null) return { entries: [], awaited: [] };
  const sharings = keys.map((key) => inForce(key).sharing);
  const isHeard = (name: PartyName): boolean => Object.hasOwn(folder.sums, name);
  const awaited = new Set<PartyName>();
  // Each request of this party stands in the sums of at least so many peers that have answered.
  let witnesses = Number.POSITIVE_INFINITY;
  for (const { parties, policy } of sharings) {
    const silent = parties.filter((name) => !isHeard(name));
    if (isSatisfied(policy, new Set(silent))) for (const name of silent) awaited.add(name);
    witnesses = Math.min(witnesses, fewestOf(policy) - silent.length);
  }
  awaited.delete(store.party);
  const divisor = BigInt(Number.isFinite(witnesses) ? Math.max(1, witnesses) : 1);
  const entries = Object.values(folder.sums)
    .flat()
    .map((entry) => ({ ...entry, amount: decimal(unitsOf(entry.amount) / divisor, DIGITS) }));
  const isTrusted = trusted.length > 0 && trusted.every(isHeard);
  return { entries, awaited: folder.isHeld && !isTrusted ? [...awaited].toSorted() : [] };
}
