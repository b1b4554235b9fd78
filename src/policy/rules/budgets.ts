/**
 * Evaluates budgets. A *budget* caps what all rules together may spend, and allows nothing by itself. It
 * counts every decoded amount of its assets, whichever rule has allowed it. Its totals are kept like those of
 * rules, and each signer computes them anew when the policy changes (signer/approvals/spending/meters.ts).
 */
import { decimal, larger, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { isForCoin, type ReplacedTotals } from '../parts.js';
import type { ApprovalPolicy, Budget } from '../policy.js';
import { limitsOf, type Period } from '../spending/limits.js';
import { assetIdOf, type SpendCount } from '../spending/spend-entries.js';
import { titled, word } from '../wording.js';
import { allows, asAddress } from './comparisons.js';
import type { ConditionContext } from './condition.js';
import { periodText } from './limit-conditions.js';
import { type Outflow, outflowsOf, type Purses } from './outflows.js';
import type { ConditionFailure } from './refusals.js';

type Asset = Budget['assets'][number];
type Judged = Pick<ConditionContext, 'request' | 'spent' | 'replaced'>;

/** What one message pays in one asset of a budget. `units` is undefined if that is not known. */
interface Charge {
  readonly message: number;
  readonly asset: string;
  readonly units: bigint | undefined;
}

/** A budget adds up its assets one to one, without exchange rates, so its unit can be `USDC or USDT`. */
export const unitOfBudget = ({ assets }: Budget): string =>
  [...new Set(assets.map(({ asset }) => word(asset)))].join(' or ');

/**
 * Whether an outflow goes to a recipient that the budget covers. Recipients on hold are included, since their
 * payments would otherwise escape the budget. A recipient that is not decoded could be anybody.
 */
export const coversRecipient = (
  { to: wanted }: Budget,
  { to, lists: listed }: Outflow,
  { lists }: ApprovalPolicy,
): boolean =>
  wanted === undefined ||
  to === undefined ||
  wanted.some((each) => listed?.includes(each)) ||
  to.some((each) => allows(wanted, each, lists, asAddress));

/** `names` are the id and the names of one key. */
export const coversKey = ({ key }: Budget, names: readonly (string | undefined)[]): boolean =>
  key?.some((each) => names.includes(each)) ?? true;

/**
 * Typed data of an old Safe names no chain. So that it counts only once, it is charged to the budget's first
 * asset with its symbol.
 */
const isOn = (chain: Outflow['chain'], asset: Asset, { assets }: Budget): boolean =>
  chain === undefined ? assets.find((each) => each.asset === asset.asset) === asset : chain === asset.chain;

/**
 * Returns what one message pays in an asset of a budget, or undefined if an amount is unknown. The calls of a
 * purse draw on the same attached coin, so it pays the larger of that coin and their amounts, and not both.
 */
export function unitsPaid(
  policy: ApprovalPolicy,
  budget: Budget,
  asset: Asset,
  purses: Purses,
): bigint | undefined {
  let sum = 0n;
  for (const purse of purses) {
    let paid = 0n;
    let attached = 0n;
    for (const outflow of purse) {
      const { chain, amount, value = '0' } = outflow;
      if (!isOn(chain, asset, budget) || !coversRecipient(budget, outflow, policy)) continue;
      if (isForCoin(asset, policy)) attached = larger(attached, unitsOf(value));
      if (outflow.asset !== (chain === undefined ? asset.asset : assetIdOf(policy, asset, 'budget')))
        continue;
      if (amount === undefined) return undefined;
      paid += unitsOf(amount);
    }
    sum += larger(paid, attached);
  }
  return sum;
}

export const budgetCountOf = ({ name }: Budget, asset: string, units: bigint): SpendCount => ({
  rule: name,
  sum: 'budget',
  asset,
  amount: decimal(units, MAX_DECIMALS),
});

function chargesOf(budget: Budget, policy: ApprovalPolicy, request: Judged['request']): Charge[] {
  if (!coversKey(budget, [request.key, request.keyName])) return [];
  const outflows = outflowsOf(policy, request.messages);
  return budget.assets.flatMap((asset) =>
    outflows.flatMap((purses, message) => {
      const units = unitsPaid(policy, budget, asset, purses);
      return units === 0n ? [] : { message, asset: assetIdOf(policy, asset, 'budget'), units };
    }),
  );
}

/**
 * Returns what the charges add to the budget's total. Of transactions that replace each other, only the
 * largest counts.
 */
function raiseOf({ name }: Budget, charges: readonly Charge[], { replaced }: Judged): bigint {
  const largest = new Map<ReplacedTotals, Map<string, bigint>>();
  let raise = 0n;
  for (const { message, asset, units = 0n } of charges) {
    const group = replaced?.[message];
    const before =
      group === undefined ? 0n : (largest.get(group)?.get(asset) ?? group(name, 'budget', asset));
    raise += larger(0n, units - before);
    if (group) largest.set(group, (largest.get(group) ?? new Map()).set(asset, larger(before, units)));
  }
  return raise;
}

/** Returns why the budgets do not allow a request. The budget with the least left comes first. */
export function budgetFailures(policy: ApprovalPolicy, judged: Judged): ConditionFailure[] {
  const failures: ConditionFailure[] = [];
  for (const budget of policy.budgets) {
    const charges = chargesOf(budget, policy, judged.request);
    const name = titled(budget.name);
    if (charges.some(({ units }) => units === undefined)) {
      const reason = `the amount is not known, so the budget ${name} cannot count it`;
      failures.push({ field: 'budget', reason, cause: `the budget ${name} cannot count the amount` });
      continue;
    }
    const raise = raiseOf(budget, charges, judged);
    const text = (units: bigint): string => `${decimal(units, MAX_DECIMALS)} ${unitOfBudget(budget)}`;
    for (const { period, limit } of raise > 0n ? limitsOf(budget) : []) {
      const spent = unitsOf(judged.spent(budget.name, 'budget', period));
      const most = unitsOf(limit);
      if (spent + raise <= most) continue;
      const left = larger(0n, most - spent);
      failures.push({
        field: 'budget',
        reason: `the amount ${text(raise)} would make ${text(spent + raise)} ${periodText(period, budget)}, above the budget ${name} of ${text(most)}`,
        cause: `Over ${period === 'day' ? "today's" : "this month's"} budget ${name}: ${text(left)} left`,
        total: { rule: budget.name, sum: 'budget', period },
        left,
        isTooLarge: raise > most,
      });
    }
  }
  return failures.sort(({ left: a = -1n }, { left: b = -1n }) => Number(a - b));
}

/**
 * Returns what a request adds to the totals of budgets. A transaction that was signed before, and changes
 * only its fees, adds nothing.
 */
export const budgetCounts = (policy: ApprovalPolicy, request: Judged['request']): SpendCount[] =>
  policy.budgets.flatMap((budget) =>
    chargesOf(budget, policy, request).flatMap(({ message, asset, units = 0n }): SpendCount[] => {
      const { consumes, signedFee } = request.messages[message]!;
      const count = budgetCountOf(budget, asset, units);
      if (signedFee !== undefined) return [];
      return [consumes === undefined ? count : Object.assign({}, count, { message, consumes })];
    }),
  );

/** A limit of a budget, the `amount` that a request would add to its total, and what would then be `left`. */
export interface BudgetUse {
  readonly budget: string;
  readonly period: Period;
  readonly unit: string;
  readonly limit: string;
  readonly amount: string;
  readonly left: string;
}

export const budgetUses = (policy: ApprovalPolicy, judged: Judged): BudgetUse[] =>
  policy.budgets.flatMap((budget) => {
    const raise = raiseOf(budget, chargesOf(budget, policy, judged.request), judged);
    return (raise > 0n ? limitsOf(budget) : []).map(({ period, limit }) => {
      const left = unitsOf(limit) - unitsOf(judged.spent(budget.name, 'budget', period)) - raise;
      return {
        budget: budget.name,
        period,
        unit: unitOfBudget(budget),
        limit,
        amount: decimal(raise, MAX_DECIMALS),
        left: decimal(larger(0n, left), MAX_DECIMALS),
      };
    });
  });
