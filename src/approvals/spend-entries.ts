/**
 * The entries that make up the *spend totals*, which enforce the daily limits of approval rules. An entry is
 * the amount or fee that was signed under one rule in one short time slot. This file also decides which rule
 * an entry counts for after the rules have changed.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { decimal, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { coinOf } from '../content/ethereum/assets.js';
import { invariant } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import type { TotalName } from './condition.js';
import type { ApprovalPolicy, Rule } from './policy.js';

export const DAY_MILLIS = 24 * 60 * 60 * 1000;

export const entrySchema = z.strictObject({
  /** The name of the rule. */
  rule: z.string(),
  /**
   * For `asset` and `conditions`, see {@link SpendAccount}. Entries from version 1 of `spending.json` have
   * neither field.
   */
  asset: z.string().optional(),
  conditions: z.string().optional(),
  /**
   * The end of the entry's time slot, in milliseconds since 1970. The entry counts for 24 hours after this
   * time.
   */
  until: z.int(),
  amount: z.string().regex(/^\d+(\.\d+)?$/),
});
export type SpendEntry = Readonly<z.output<typeof entrySchema>>;

/** The properties by which entries are matched to a rule. */
interface SpendAccount {
  readonly rule: string;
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
  readonly hasLimit: boolean;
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
      rule: name,
      asset: assetOf(conditions),
      conditions: createHash('sha256').update(JSON.stringify(conditions)).digest('hex').slice(0, 16),
      hasLimit: conditions[sum === 'fee' ? 'feesPerDay' : 'perDay'] !== undefined,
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
 * asset, and a daily limit.
 */
function hasRule(entry: SpendEntry, policy: ApprovalPolicy): boolean {
  const accounts = accountsOf(policy, totalNameOf(entry));
  const sameNameAccount = accounts.get(entry.rule);
  if (!sameNameAccount?.hasLimit) return false;
  if (entry.asset === undefined) return true;
  if (sameNameAccount.asset !== entry.asset) return false;
  const isSame = ({ conditions }: SpendAccount): boolean => conditions === entry.conditions;
  // Suppose that the entry was made under the rule "daily", and that "daily" has other conditions today.
  // Normally the rule was just edited, and keeps its entries. But if another rule has the old conditions, the
  // original was renamed, and today's "daily" is a different rule.
  return isSame(sameNameAccount) || ![...accounts.values()].some(isSame);
}

const unitsIn = memoized(({ amount }: SpendEntry): bigint => unitsOf(amount));

/**
 * Returns the spend total of a rule. An entry counts for the rule that created it. If that rule was removed
 * or renamed, or has lost its daily limit, the entry counts for every rule with the same asset. An entry
 * without `asset` matches every asset.
 */
export function spentIn(
  entries: readonly SpendEntry[],
  policy: ApprovalPolicy,
  rule: string,
  sum: TotalName,
): string {
  const { asset } = accountOf(policy, rule, sum);
  const counts = (entry: SpendEntry): boolean =>
    totalNameOf(entry) === sum &&
    (entry.asset ?? asset) === asset &&
    (entry.rule === rule || !hasRule(entry, policy));
  return decimal(
    entries.reduce((total, entry) => (counts(entry) ? total + unitsIn(entry) : total), 0n),
    MAX_DECIMALS,
  );
}

type SpendAccountKey = Pick<SpendEntry, 'rule' | 'asset'>;

export const isSameAccount = (one: SpendAccountKey, other: SpendAccountKey): boolean =>
  one.rule === other.rule && one.asset === other.asset;

export const isSameSlot = (one: SpendEntry, other: SpendEntry): boolean =>
  one.until === other.until && isSameAccount(one, other) && one.conditions === other.conditions;

function withChange(entries: readonly SpendEntry[], change: SpendEntry, sign: bigint): readonly SpendEntry[] {
  const { rule, asset, conditions, until } = change;
  const before = entries.findLast((each) => isSameSlot(each, change));
  const units = unitsOf(before?.amount ?? '0') + sign * unitsOf(change.amount);
  const others = entries.filter((each) => each !== before);
  return units > 0n
    ? [...others, { rule, asset, conditions, until, amount: decimal(units, MAX_DECIMALS) }]
    : others;
}

/** Merges the entries that have the same time slot, rule, asset and conditions. */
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
