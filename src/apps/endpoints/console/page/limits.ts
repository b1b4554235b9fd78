/** Renders how much the cluster has used of each limit, and what is wrong with those figures. */
import type { LimitView, PolicyView } from '../sections/policy-view.js';
import type { ConsoleState } from '../state.js';
import { notice } from './components.js';
import { type DomContent, element } from './elements.js';
import { money, withCents } from './money.js';
import { list, time } from './words.js';

const PERIODS = { day: 'in 24 hours', month: 'this month' } satisfies Record<LimitView['period'], string>;

/** `owner` names the rule or budget for screen readers. */
export const limitBars = (limits: readonly LimitView[], owner: string): DomContent =>
  limits.length === 0
    ? undefined
    : element(
        'div',
        { class: 'limits' },
        limits.map((each) => limitBar(each, owner)),
      );

function limitBar(limit: LimitView, owner: string): HTMLElement {
  const { sum, period, unit, most, spent, left, share, awaitsReports, next, quorums } = limit;
  const what = `${sum === 'fee' ? ' for fees' : ''}${period === 'month' ? ' this month' : ''}`;
  return element(
    'div',
    {},
    element('p', {}, element('strong', {}, money(left, unit)), ` of ${withCents(most)} left${what}`),
    element('progress', {
      max: '1',
      value: String(share),
      class: share < 0.15 ? 'low' : undefined,
      'aria-label': `Left${what} under ${owner}`,
    }),
    element(
      'p',
      { class: 'quiet small' },
      awaitsReports
        ? 'Counts as used up while spend totals are missing after a recovery'
        : `${money(spent, unit)} used ${PERIODS[period]}`,
      next && [`; ${money(next.left, unit)} left from `, time(next.at)],
    ),
    quorums.map((quorum) => quorumLine(quorum, unit)),
  );
}

function quorumLine(
  { signers, used, reportedBy, contradiction: other }: LimitView['quorums'][number],
  unit: string,
): HTMLElement {
  const text = `${money(used, unit)} ${signers.length === 0 ? 'before version 0.5' : `by ${list(signers)}`}`;
  return other === undefined
    ? element('p', { class: 'quiet small' }, text)
    : element(
        'p',
        { class: 'warning small' },
        `${text}, as ${reportedBy} reports, but ${other.reportedBy} reports ${money(other.used, unit)}`,
      );
}

export const limitProblems = ({ limitProblems }: ConsoleState['status']): DomContent =>
  limitProblems?.map((problem) => notice('caution', element('strong', {}, 'Limits: '), problem));

/** Says why the figures may be wrong or incomplete. */
export const limitNotices = (
  { status, approvals: { unreached } }: ConsoleState,
  { rules, budgets, ignoredTotals }: PolicyView,
): DomContent => [
  limitProblems(status),
  ignoredTotals.length === 0
    ? undefined
    : notice(
        'caution',
        `The operator of ${status.party} ignores the spend totals of ${list(ignoredTotals)}, which weakens the limits.`,
      ),
  unreached === undefined || [...rules, ...budgets].every(({ limits }) => limits.length === 0)
    ? undefined
    : notice(
        'plain',
        `Not connected to ${list(unreached)}, whose latest payments may be missing from the limits.`,
      ),
];
