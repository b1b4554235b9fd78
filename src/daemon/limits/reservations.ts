/** Computes what a signing session must reserve, and which limits that affects. */
import { limitsOf } from '../../approvals/limits.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import {
  isSameAccount,
  merged,
  type SpendEntry,
  type TotalKey,
  unitsIn,
} from '../../approvals/spend-entries.js';
import type { RequestSpendCount, SpendPlan } from '../../approvals/spend-plan.js';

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

/** Returns the totals that these amounts count against. */
export function keysOf({ rules }: ApprovalPolicy, counts: readonly RequestSpendCount[]): TotalKey[] {
  const names = new Set(counts.map(({ rule }) => rule));
  return rules
    .filter(({ name }) => names.has(name))
    .flatMap((rule) => limitsOf(rule).map(({ sum, period }) => ({ rule: rule.name, sum, period })));
}
