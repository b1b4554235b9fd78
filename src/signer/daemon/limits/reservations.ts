/** Computes what a signing session must reserve, and which limits that affects. */
import type { ApprovalPolicy } from '../../../policy/policy.js';
import {
  entriesFor,
  isSameAccount,
  merged,
  type SpendEntry,
  type TotalKey,
  totalKeysOf,
  unitsIn,
} from '../../../policy/spending/spend-entries.js';
import type { RequestSpendCount, SpendPlan } from '../../approvals/spending/spend-plan.js';

/** Returns the entries by which a plan raises the totals, followed by their named parts. */
export function entriesOf({ parts }: SpendPlan): SpendEntry[] {
  const all = [...parts.keys()];
  return [
    ...merged(all.map(({ digest: _, ...entry }) => entry)),
    ...all.filter(({ digest }) => digest !== undefined),
  ];
}

/** Whether `reserved` has at least as much in each account as `needed`. Time slots do not matter. */
export function covers(reserved: readonly SpendEntry[], needed: readonly SpendEntry[]): boolean {
  const available = reserved.filter(({ digest }) => digest === undefined);
  return needed.every(
    (entry) =>
      entry.digest !== undefined ||
      available.some((each) => isSameAccount(each, entry) && unitsIn(each) >= unitsIn(entry)),
  );
}

/**
 * Returns the totals that these entries raise. Only their limits are checked, so another limit that is
 * exceeded does not block the session. `unnamed` are amounts that raise no entry of this party, but may still
 * raise the cluster's total (see `Spending.unname`).
 */
export const keysOf = (
  policy: ApprovalPolicy,
  entries: readonly SpendEntry[],
  unnamed: readonly RequestSpendCount[] = [],
): TotalKey[] =>
  totalKeysOf(policy).filter(
    (key) =>
      entriesFor(entries, policy, key).length > 0 ||
      unnamed.some(
        ({ rule, sum = 'amount', amount }) => rule === key.rule && sum === key.sum && amount !== '0',
      ),
  );
