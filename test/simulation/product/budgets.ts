/** Gives some plans a budget across the rules, and steps that change it. */
import { Dice } from '../world.js';
import type { Plan, Step } from './plan.js';

/** The first seeds of each kind have no budget, because tests rely on their histories. */
const SEEDS_WITHOUT = 100;

export interface PlannedBudget {
  /** The limits in ether. The month is that of the rules' limits. */
  readonly perDay?: string;
  readonly perMonth?: string;
  /** If set, only payments to the recipient with this index count. */
  readonly payee?: number | undefined;
  /** Whether the first policy lacks the budget, which a step then adds. */
  readonly isLate: boolean;
}

/** The small ones bind before the rules' own limits, and the large ones only what approvers allow. */
const SIZES = [
  { perDay: '0.8' },
  { perDay: '1.5' },
  { perDay: '4' },
  { perDay: '7' },
  { perMonth: '0.8' },
  { perMonth: '4' },
  { perDay: '1.5', perMonth: '2' },
];

export const BUDGET_EDITS = [
  'add the budget',
  'lower the budget',
  'rename the budget',
  'rename the budget, and keep its totals',
  'remove the budget',
] as const;

/** These have dice of their own, so that the other edits of a seed stay the same. */
export const SCOPE_EDITS = ['widen the budget', 'add a chain to the budget'] as const;

/** The budget has dice of its own, so the other steps are the same with and without it. */
export function withBudget(plan: Plan, founders: readonly string[]): Plan {
  const { seed, limits, paysInvoices, approval } = plan;
  const dice = new Dice(seed ^ 0x2b0d6e75);
  const mayHave = (limits ?? paysInvoices) && approval === 'policy' && seed % 1_000_000 > SEEDS_WITHOUT;
  if (!mayHave || dice.oneIn(2)) return plan;
  const payee = dice.oneIn(4) ? dice.pick([0, 0, 1]) : undefined;
  const budget = { ...dice.pick(SIZES), payee, isLate: dice.oneIn(4) };
  const edits = Array.from({ length: dice.below(3) }, () =>
    dice.pick([...BUDGET_EDITS, 'lower the budget'] as const),
  );
  if (budget.isLate) edits.unshift('add the budget');
  const times = edits.map(() => dice.pick(plan.steps).at + dice.pick([0, 0, 1_000])).sort((a, b) => a - b);
  const more = new Dice(seed ^ 0x5c09e);
  // The seeds that tests replay have other remainders.
  const ofScope = seed % 4 === 1 && more.oneIn(2) ? [more.pick(SCOPE_EDITS)] : [];
  times.push(...ofScope.map(() => more.pick(plan.steps).at));
  const changes = [...edits, ...ofScope].map(
    (edit, i): Step => ({
      ...{ action: 'change-policy', party: dice.pick(founders), at: times[i]!, afterMessages: 0 },
      ...{ edit, approver: 'ann', approveAfter: 500, isDurable: true },
    }),
  );
  return { ...plan, budget, steps: [...plan.steps, ...changes].sort((a, b) => a.at - b.at) };
}
