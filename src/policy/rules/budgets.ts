/**
 * Evaluates budgets. A *budget* caps what all rules together may spend, and allows nothing by itself. It
 * counts every decoded amount of its assets, whichever rule has allowed it. Its totals are kept like those of
 * rules.
 */
import { decimal, larger, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { coinOf } from '../content/ethereum/assets.js';
import type { DecodedFields } from '../content/message-type.js';
import { partsOf, type ReplacedTotals, type RequestPart } from '../parts.js';
import type { ApprovalPolicy, Budget } from '../policy.js';
import { limitsOf, type Period } from '../spending/limits.js';
import { assetIdOf, type SpendCount } from '../spending/spend-entries.js';
import { titled, word } from '../wording.js';
import { allows, asAddress } from './comparisons.js';
import type { ConditionContext } from './condition.js';
import { periodText } from './limit-conditions.js';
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
 * Whether the call pays a recipient that the budget covers. Recipients on hold are included, since their
 * payments would otherwise escape the budget. A recipient that is not decoded could be anybody.
 */
function isPaid({ to: wanted }: Budget, facts: DecodedFields, { lists }: ApprovalPolicy): boolean {
  if (wanted === undefined || facts.to === undefined) return true;
  return [...facts.to, facts.contract ?? []].flat().some((each) => allows(wanted, each, lists, asAddress));
}

/** Cancelling a signed transfer authorisation names an asset, but pays nothing. */
const isRevocation = ({ type, function: name }: DecodedFields): boolean =>
  type === 'CancelAuthorization' && name === 'cancelAuthorization';

/**
 * Returns what these calls pay in `asset`, or undefined if an amount is unknown. They all draw on the same
 * attached coin, so the result is the larger of that coin and their payments, and not the sum of both.
 */
function unitsOfPurse(parts: readonly RequestPart[], asset: string, isCoin: boolean): bigint | undefined {
  let paid = 0n;
  let attached = 0n;
  for (const { facts } of parts) {
    if (isCoin) attached = larger(attached, unitsOf(facts.value ?? '0'));
    if (facts.asset !== asset || isRevocation(facts)) continue;
    if (facts.amount === undefined) return undefined;
    paid += unitsOf(facts.amount);
  }
  return larger(paid, attached);
}

/**
 * Typed data of an old Safe names no chain. So that it counts only once, it is charged to the budget's first
 * asset with its symbol.
 */
const isOn = (chain: DecodedFields['chain'], asset: Asset, { assets }: Budget): boolean =>
  chain === undefined ? assets.find((each) => each.asset === asset.asset) === asset : chain === asset.chain;

function chargesOf(budget: Budget, policy: ApprovalPolicy, request: Judged['request']): Charge[] {
  if (budget.key?.every((each) => each !== request.key && each !== request.keyName)) return [];
  const purses = new Map<string, RequestPart[]>();
  for (const part of partsOf(request.messages, { allow: [] })) {
    if (!purses.has(part.purse)) purses.set(part.purse, []);
    purses.get(part.purse)!.push(part);
  }
  const paying = [...purses.values()].flatMap((parts) => {
    const own = parts.filter(({ facts }) => isPaid(budget, facts, policy));
    return own.length > 0 ? [own] : [];
  });
  return budget.assets.flatMap((asset) => {
    const isCoin = asset.chain !== undefined && asset.asset === coinOf(asset.chain, policy);
    const sums = new Map<number, bigint | undefined>();
    for (const parts of paying) {
      const [{ message, facts }] = parts as [RequestPart];
      const units = isOn(facts.chain, asset, budget) ? unitsOfPurse(parts, asset.asset, isCoin) : 0n;
      const before = sums.has(message) ? sums.get(message) : 0n;
      if (units === 0n || before === undefined) continue;
      sums.set(message, units === undefined ? undefined : before + units);
    }
    const id = assetIdOf(policy, asset, 'budget');
    return Array.from(sums, ([message, units]) => ({ message, asset: id, units }));
  });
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
      const count = {
        rule: budget.name,
        sum: 'budget',
        asset,
        amount: decimal(units, MAX_DECIMALS),
      } as const;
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
