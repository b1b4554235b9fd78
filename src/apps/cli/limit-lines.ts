/** Builds the lines on the cluster's limits and budgets that `approvals show` prints. */

import { withThousandsSeparators } from '../../policy/wording.js';
import type { TotalFigure } from '../../signer/api/limit-schemas.js';
import type { CommandResult } from '../../signer/api/schemas.js';

export function limitLines({
  limits = [],
  budgets = [],
  ignoredTotals,
  unreached,
}: Pick<CommandResult<'approval-policy'>, 'limits' | 'budgets' | 'ignoredTotals' | 'unreached'>): string[] {
  const lines = [
    ...limits.flatMap((each) =>
      figureLines(`limit "${each.rule}"`, each, each.sum === 'fee' ? ' of fees' : ''),
    ),
    ...budgets.flatMap((each) => figureLines(`budget "${each.budget}"`, each)),
  ];
  if (ignoredTotals !== undefined) lines.push(`ignored: the spend totals of ${ignoredTotals.join(', ')}`);
  if (limits.length + budgets.length > 0 && unreached !== undefined)
    lines.push(`warning: not connected to ${unreached.join(', ')}, whose latest payments may be missing`);
  return lines;
}

function figureLines(owner: string, figure: TotalFigure, what = ''): string[] {
  const { period, unit, limit, used, left, awaitsReports, next, quorums } = figure;
  const money = (amount: string): string => `${withThousandsSeparators(amount)} ${unit}`;
  const title = `${owner}, ${money(limit)}${what} per ${period}`;
  const later = next === undefined ? '' : `; ${money(next.left)} left from ${next.at}`;
  return [
    `${title}: ${money(used)} used, ${money(left)} left${later}`,
    ...(awaitsReports
      ? [
          '  counts as used up while this party waits for spend totals after a recovery: see `ecdsa-mpc status`',
        ]
      : []),
    ...quorums.map(({ signers, used: share, reportedBy, contradiction: other }) => {
      const who = signers.length === 0 ? 'before version 0.5' : `by ${signers.join(' + ')}`;
      const but = other === undefined ? '' : `, but ${other.reportedBy} reports ${money(other.used)}`;
      return `  ${money(share)} ${who}, as ${reportedBy} reports${but}`;
    }),
  ];
}
