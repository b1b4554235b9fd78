/**
 * The entries that make up the spend totals. An entry is the amount or fee that one quorum has signed under
 * one rule in one time slot. This file decides how long an entry counts, and which rule it counts for after
 * the rules have changed.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { decimal, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { coinOf } from '../content/ethereum/assets.js';
import { invariant } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import type { TotalName } from './condition.js';
import { type Limit, limitsOf, type Period } from './limits.js';
import type { ApprovalPolicy, Rule } from './policy.js';

export const DAY_MILLIS = 24 * 60 * 60 * 1000;

/** The length of a time slot for limits per day. For a limit per month, the slot is the whole month. */
export const SLOT_MILLIS = 10 * 60 * 1000;

/** The longest time for which an entry of each period counts. A month can gain an hour by daylight saving. */
export const PERIOD_MILLIS: Readonly<Record<Period, number>> = {
  day: DAY_MILLIS,
  month: 31 * DAY_MILLIS + 60 * 60 * 1000,
};

/**
 * An entry *lies in the future* if it would count for longer than its period plus this margin. Then either
 * the clock is wrong, or it was wrong when the entry was created.
 */
const AHEAD_MILLIS = 60 * 60 * 1000;

export const entrySchema = z.strictObject({
  /** The name of the rule. */
  rule: z.string(),
  /**
   * For `asset` and `conditions`, see {@link SpendAccount}. Entries from version 1 of `spending.json` have
   * neither field.
   */
  asset: z.string().optional(),
  conditions: z.string().optional(),
  /** Missing in an entry for a limit per day. */
  period: z.literal('month').optional(),
  /** The label of the signers (see daemon/limits/quorum-labels.ts). Missing in entries of version 0.4. */
  quorum: z.string().optional(),
  /** The end of the entry's time slot, in milliseconds since 1970. */
  until: z.int(),
  amount: z.string().regex(/^\d+(\.\d+)?$/),
  /** The time at which the entry was found to lie in the future, if it was. */
  noticed: z.int().optional(),
  /**
   * The digest of a request's key and messages. An entry with this field is a *named part*: it adds nothing
   * to the total, but says how much of the total stems from those messages. If several quorums have signed
   * the same messages, the cluster can thus count them once.
   */
  digest: z.string().optional(),
});
export type SpendEntry = Readonly<z.output<typeof entrySchema>>;

/** Identifies one total of a policy: that of a rule's amounts or fees, over a day or a month. */
export interface TotalKey extends Pick<Limit, 'sum' | 'period'> {
  readonly rule: string;
}

export const periodOf = ({ period }: SpendEntry): Period => period ?? 'day';

/** Returns the time at which an entry stops counting: a day after its slot, or at the end of its month. */
export const endOf = ({ until, period }: SpendEntry): number =>
  until + (period === undefined ? DAY_MILLIS : 0);

export const liesInFuture = (entry: SpendEntry, time: number): boolean =>
  endOf(entry) > time + PERIOD_MILLIS[periodOf(entry)] + AHEAD_MILLIS;

/**
 * Whether an entry counts at `time`. Normally it counts until {@link endOf}.
 *
 * If the entry has `noticed`, one of the times `until` and `noticed` came from a wrong clock. Nobody knows
 * which one. So the entry counts twice: for one period from `noticed`, and in the last period before its end.
 */
export const countsAt = (entry: SpendEntry, time: number): boolean =>
  time < endOf(entry) &&
  (entry.noticed === undefined ||
    time < entry.noticed + PERIOD_MILLIS[periodOf(entry)] ||
    !liesInFuture(entry, time));

/** The properties by which entries are matched to a rule. */
interface SpendAccount {
  /**
   * Identifies what is counted:
   *
   * - For an amount of bitcoin: the symbol, such as `BTC`.
   * - For other amounts: the chain, followed by its native coin or by a token's address. The address is used
   *   so that a token keeps its totals if its symbol changes.
   * - For fees: the chain (or the symbol, for Bitcoin), followed by {@link FEES}.
   */
  readonly asset: string;
  /** A hash of all fields of the rule except its name. It is used to detect that a rule has been renamed. */
  readonly conditions: string;
  /** The periods for which the rule limits this sum. */
  readonly periods: readonly Period[];
}

const FEES = ' (fees)';

const totalNameOf = ({ asset }: SpendEntry): TotalName => (asset?.endsWith(FEES) ? 'fee' : 'amount');

/**
 * Returns a {@link SpendAccount} for each rule that can have a total of the type `sum` (amount or fee). The
 * map is indexed by rule name.
 */
export const accountsOf = memoized(
  ({ rules, tokens }: ApprovalPolicy, sum: TotalName): ReadonlyMap<string, SpendAccount> => {
    const assetOf = ({ chain, asset = '' }: Omit<Rule, 'name'>): string => {
      if (sum === 'fee') return `${chain ?? asset}${FEES}`;
      if (chain === undefined) return asset;
      const token = tokens.find((each) => each.chain === chain && each.symbol === asset);
      // For a chain that is not built in, use the fixed word `coin` in place of the symbol. The policy can
      // then change the symbol without resetting the totals.
      return `${chain} ${token?.address.toLowerCase() ?? coinOf(chain) ?? 'coin'}`;
    };
    const describe = ({ name, ...conditions }: Rule): SpendAccount => ({
      asset: assetOf(conditions),
      conditions: createHash('sha256').update(JSON.stringify(conditions)).digest('hex').slice(0, 16),
      periods: limitsOf(conditions).flatMap((limit) => (limit.sum === sum ? limit.period : [])),
    });
    const hasSum = ({ asset, chain }: Rule): boolean =>
      asset !== undefined || (sum === 'fee' && chain !== undefined);
    return new Map(rules.filter(hasSum).map((rule) => [rule.name, describe(rule)]));
  },
);

export function accountOf(policy: ApprovalPolicy, rule: string, sum: TotalName): SpendAccount {
  const account = accountsOf(policy, sum).get(rule);
  invariant(account !== undefined, 'a sum was asked of a rule without an asset');
  return account;
}

/**
 * Whether the rule that created `entry` is still in the policy. The rule must still have the same name and
 * asset, and a limit for the entry's period.
 */
function hasRule(entry: SpendEntry, policy: ApprovalPolicy): boolean {
  const accounts = accountsOf(policy, totalNameOf(entry));
  const sameNameAccount = accounts.get(entry.rule);
  if (!sameNameAccount?.periods.includes(periodOf(entry))) return false;
  if (entry.asset === undefined) return true;
  if (sameNameAccount.asset !== entry.asset) return false;
  const isSame = ({ conditions }: SpendAccount): boolean => conditions === entry.conditions;
  // Suppose that the entry was made under the rule "daily", and that "daily" has other conditions today.
  // Normally the rule was just edited, and keeps its entries. But if another rule has the old conditions, the
  // original was renamed, and today's "daily" is a different rule.
  return isSame(sameNameAccount) || ![...accounts.values()].some(isSame);
}

export const unitsIn = memoized(({ amount }: SpendEntry): bigint => unitsOf(amount));

/**
 * Returns the entries that count for a total. An entry counts for the rule that created it. If that rule was
 * removed or renamed, or has lost its limit, the entry counts for every rule with the same asset. An entry
 * without `asset` matches every asset.
 */
export function entriesFor(
  entries: readonly SpendEntry[],
  policy: ApprovalPolicy,
  { rule, sum, period }: TotalKey,
): SpendEntry[] {
  const { asset } = accountOf(policy, rule, sum);
  return entries.filter(
    (entry) =>
      periodOf(entry) === period &&
      totalNameOf(entry) === sum &&
      (entry.asset ?? asset) === asset &&
      (entry.rule === rule || !hasRule(entry, policy)),
  );
}

/** Whether two entries differ at most in their time slots, their amounts, and edits of their rule. */
export const isSameAccount = (one: SpendEntry, other: SpendEntry): boolean =>
  one.rule === other.rule &&
  one.asset === other.asset &&
  one.period === other.period &&
  one.quorum === other.quorum;

export const isSameSlot = (one: SpendEntry, other: SpendEntry): boolean =>
  one.until === other.until && isSameAccount(one, other) && one.conditions === other.conditions;

function withChange(entries: readonly SpendEntry[], change: SpendEntry, sign: bigint): readonly SpendEntry[] {
  const before = entries.findLast((each) => isSameSlot(each, change));
  const units = unitsOf(before?.amount ?? '0') + sign * unitsOf(change.amount);
  const others = entries.filter((each) => each !== before);
  return units > 0n ? [...others, { ...change, amount: decimal(units, MAX_DECIMALS) }] : others;
}

/** Merges the entries that have the same time slot, account and conditions. */
export const merged = (entries: readonly SpendEntry[]): readonly SpendEntry[] =>
  entries.reduce<readonly SpendEntry[]>((all, each) => withChange(all, each, 1n), []);

export interface SpendChanges {
  readonly added: SpendEntry[];
  readonly removed: SpendEntry[];
}

export const changed = (
  entries: readonly SpendEntry[],
  { added, removed }: SpendChanges,
): readonly SpendEntry[] =>
  merged(removed).reduce(
    (all, each) => withChange(all, each, -1n),
    merged(added).reduce((all, each) => withChange(all, each, 1n), entries),
  );
