/** Describes the cluster's limits for the console and the command line, and implements `ignore-totals`. */

import { unitOf } from '../approvals/limit-conditions.js';
import { limitsOf } from '../approvals/limits.js';
import type { ApprovalPolicy, Rule } from '../approvals/policy.js';
import { decimal, larger, MAX_DECIMALS } from '../content/amount.js';
import type { PublicContext } from '../daemon/context.js';
import type { LimitFigure } from './limit-schemas.js';
import type { CommandParams, CommandResult } from './schemas.js';

const amountOf = (units: bigint): string => decimal(units, MAX_DECIMALS);

/** Returns the cluster's figure for each limit of `rule`. */
export function limitFiguresOf(
  { limits: { totals }, clock }: Pick<PublicContext, 'limits' | 'clock'>,
  policy: ApprovalPolicy,
  rule: Rule,
): LimitFigure[] {
  return limitsOf(rule).map(({ sum, period }) => {
    const key = { rule: rule.name, sum, period };
    const now = totals.describe(policy, key, clock.now().getTime());
    const { limit, used, next } = now;
    return {
      ...key,
      unit: unitOf(rule, policy, sum),
      limit: amountOf(limit),
      used: amountOf(used),
      left: amountOf(larger(0n, limit - used)),
      awaitsReports: now.isUnknown || undefined,
      next: next && {
        at: new Date(next.at).toISOString(),
        left: amountOf(limit - used + next.freed),
      },
      quorums: now.quorums.map(({ signers, units, party, contradiction }) => ({
        signers: [...signers],
        used: amountOf(units),
        reportedBy: party,
        contradiction: contradiction && {
          used: amountOf(contradiction.units),
          reportedBy: contradiction.party,
        },
      })),
    };
  });
}

/** Throws `USAGE` if `peer` is unknown, and `FILE` if the choice cannot be stored. */
export function ignoreTotals(
  { context: { self, limits, record, sync } }: { readonly context: PublicContext },
  { peer, on }: CommandParams<'ignore-totals'>,
): CommandResult<'ignore-totals'> {
  limits.checkOther(peer);
  // Ignoring weakens the limits. So it is recorded before it begins and after it ends, whatever fails.
  if (!on) limits.ignore(peer, false);
  record({ event: 'totals-ignored', peer, ignored: on });
  sync();
  if (on) limits.ignore(peer, true);
  return { event: 'totals-ignored', party: self, peer, ignored: on };
}
