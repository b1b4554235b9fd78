/** Describes the cluster's limits for the console and the command line, and implements `ignore-totals`. */

import { decimal, larger, MAX_DECIMALS } from '../../../policy/content/amount.js';
import type { ApprovalPolicy, Budget, Rule } from '../../../policy/policy.js';
import { unitOfBudget } from '../../../policy/rules/budgets.js';
import { unitOf } from '../../../policy/rules/limit-conditions.js';
import { limitsOf } from '../../../policy/spending/limits.js';
import type { TotalKey } from '../../../policy/spending/spend-entries.js';
import type { BudgetFigure, LimitFigure, TotalFigure } from '../../api/limit-schemas.js';
import type { CommandParams, CommandResult } from '../../api/schemas.js';
import type { PublicContext } from '../../daemon/context.js';

const amountOf = (units: bigint): string => decimal(units, MAX_DECIMALS);

type FigureContext = Pick<PublicContext, 'limits' | 'clock'>;

function figureOf(
  { limits: { totals }, clock }: FigureContext,
  policy: ApprovalPolicy,
  key: TotalKey,
  unit: string,
): TotalFigure {
  const now = totals.describe(policy, key, clock.now().getTime());
  const { limit, used, next } = now;
  return {
    period: key.period,
    unit,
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
}

export const limitFiguresOf = (context: FigureContext, policy: ApprovalPolicy, rule: Rule): LimitFigure[] =>
  limitsOf(rule).map(({ sum, period }) => ({
    rule: rule.name,
    sum,
    ...figureOf(context, policy, { rule: rule.name, sum, period }, unitOf(rule, policy, sum)),
  }));

export const budgetFiguresOf = (
  context: FigureContext,
  policy: ApprovalPolicy,
  budget: Budget,
): BudgetFigure[] =>
  limitsOf(budget).map(({ period }) => ({
    budget: budget.name,
    ...figureOf(context, policy, { rule: budget.name, sum: 'budget', period }, unitOfBudget(budget)),
  }));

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

/** Returns a text that changes with the used part of a limit, and with who contradicts it. */
export function spentText(
  { limits: { totals }, clock }: FigureContext,
  policy: ApprovalPolicy,
  key: TotalKey,
): string {
  const now = clock.now().getTime();
  if (totals.used(policy, key, now) === 0n) return '0';
  const { used, quorums } = totals.describe(policy, key, now);
  return [amountOf(used), ...quorums.flatMap(({ contradiction }) => contradiction?.party ?? [])].join(' ');
}
