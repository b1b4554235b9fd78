/**
 * The entries that make up the spend totals. An entry is the amount or fee that one quorum has signed under
 * one rule or budget in one time slot. Entries with the same name, asset, period and quorum belong to the
 * same *account*.
 */
import { z } from 'zod';
import { DAY_MILLIS } from '../../core/duration.js';
import { invariant } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { decimal, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { coinOf } from '../content/ethereum/assets.js';
import type { TotalKind } from '../parts.js';
import type { ApprovalPolicy, Budget, Rule } from '../policy.js';
import { type Limit, limitsOf, monthOf, type Period } from './limits.js';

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
  /** The name of the rule or budget. If that has a field `totals`, this is the name given there. */
  rule: z.string(),
  /** See {@link assetIdOf}. Missing in entries from version 1 of `spending.json`, which match every asset. */
  asset: z.string().optional(),
  /** Only versions up to 0.5 have written this. */
  conditions: z.string().optional(),
  /** Missing in an entry for a limit per day. */
  period: z.literal('month').optional(),
  /**
   * The label of the signers (see signer/daemon/limits/quorum-labels.ts). Missing in entries of version 0.4.
   */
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

/** Identifies one total of a policy: that of a rule's amounts or fees, or of a budget, over a period. */
export interface TotalKey {
  /** The name of the rule or budget. */
  readonly rule: string;
  readonly sum: TotalKind;
  readonly period: Period;
}

/** An amount that must be added to the spend totals before anything is signed. */
export interface SpendCount {
  /** The name of the rule or budget. */
  readonly rule: string;
  /** The total to which the amount is added. The default is `amount`. */
  readonly sum?: TotalKind | undefined;
  /** Which of a budget's assets it is, as {@link assetIdOf} names it. */
  readonly asset?: string | undefined;
  readonly amount: string;
  /**
   * `message` and `consumes` are set for a transaction that can be replaced. `message` is the transaction's
   * index in the request. `consumes` is its nonce or its Bitcoin inputs, which a replacement would reuse.
   */
  readonly message?: number | undefined;
  readonly consumes?: readonly string[] | undefined;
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
 * If the entry has `noticed`, either `until` or `noticed` came from a wrong clock, and nobody knows which. So
 * the entry counts during two periods: the one that begins at `noticed`, and the last one before its end.
 */
export const countsAt = (entry: SpendEntry, time: number): boolean =>
  time < endOf(entry) &&
  (entry.noticed === undefined ||
    time < entry.noticed + PERIOD_MILLIS[periodOf(entry)] ||
    !liesInFuture(entry, time));

/** The totals of a rule's amounts, of its fees, or of a budget. */
interface SpendAccount {
  /** The name under which the entries are kept. */
  readonly totals: string;
  /** See {@link assetIdOf}. Only a budget has several. */
  readonly assets: readonly string[];
  readonly limits: readonly Limit[];
  readonly monthZone: string | undefined;
}

const SUFFIXES = { amount: '', fee: ' (fees)', budget: ' (budget)' } satisfies Record<TotalKind, string>;

export const kindOf = ({ asset = '' }: SpendEntry): TotalKind =>
  asset.endsWith(SUFFIXES.fee) ? 'fee' : asset.endsWith(SUFFIXES.budget) ? 'budget' : 'amount';

/**
 * Returns the id under which an asset is counted. Tokens are identified by address, so that renaming one does
 * not reset its totals. The id consists of:
 *
 * - for Bitcoin, the symbol;
 * - for fees on other chains, the chain;
 * - for amounts on other chains, the chain and either its native coin or the token's address.
 */
export function assetIdOf(
  { tokens }: ApprovalPolicy,
  { chain, asset = '' }: Pick<Rule, 'chain' | 'asset'>,
  kind: TotalKind,
): string {
  if (kind === 'fee' || chain === undefined) return `${chain ?? asset}${SUFFIXES[kind]}`;
  const token = tokens.find((each) => each.chain === chain && each.symbol === asset);
  // The policy can change the symbol of the coin of a chain that is not built in.
  return `${chain} ${token?.address.toLowerCase() ?? coinOf(chain) ?? 'coin'}${SUFFIXES[kind]}`;
}

/** Returns the accounts of one kind, by the name of their rule or budget. */
export const accountsOf = memoized(
  (policy: ApprovalPolicy, kind: TotalKind): ReadonlyMap<string, SpendAccount> => {
    const owners: readonly (Rule | Budget)[] = kind === 'budget' ? policy.budgets : policy.rules;
    return new Map(
      owners.flatMap((owner) => {
        const { name, totals = name, monthZone } = owner;
        const limits = limitsOf(owner).filter(({ sum }) => (sum === 'fee') === (kind === 'fee'));
        const assets = ('assets' in owner ? owner.assets : [owner]).map((each) =>
          assetIdOf(policy, each, kind),
        );
        return limits.length > 0 ? [[name, { totals, assets, limits, monthZone }] as const] : [];
      }),
    );
  },
);

export function accountOf(policy: ApprovalPolicy, name: string, kind: TotalKind): SpendAccount {
  const account = accountsOf(policy, kind).get(name);
  invariant(account !== undefined, 'a total was asked of something that has no limit');
  return account;
}

export const slotEndOf = (time: number): number => (Math.floor(time / SLOT_MILLIS) + 1) * SLOT_MILLIS;

/** Returns the entries for an amount that `quorum` signs at `time`, one for each period with a limit. */
export function entriesAt(
  policy: ApprovalPolicy,
  { rule: name, sum = 'amount', asset: given, amount }: SpendCount,
  quorum: string,
  time: number,
): SpendEntry[] {
  const { totals: rule, assets, limits, monthZone } = accountOf(policy, name, sum);
  const asset = given ?? assets[0];
  return limits.map(({ period }) =>
    period === 'day'
      ? { rule, asset, quorum, until: slotEndOf(time), amount }
      : { rule, asset, period, quorum, until: monthOf(time, monthZone).end, amount },
  );
}

export const totalKeysOf = memoized((policy: ApprovalPolicy): readonly TotalKey[] =>
  (['amount', 'fee', 'budget'] as const).flatMap((sum) =>
    [...accountsOf(policy, sum)].flatMap(([rule, { limits }]) =>
      limits.map(({ period }) => ({ rule, sum, period })),
    ),
  ),
);

export const limitOf = (policy: ApprovalPolicy, { rule, sum, period }: TotalKey): bigint =>
  unitsOf(accountOf(policy, rule, sum).limits.find((each) => each.period === period)?.limit ?? '0');

const hasAsset = ({ assets }: SpendAccount, { asset }: SpendEntry): boolean =>
  asset === undefined || assets.includes(asset);

/**
 * Whether the entry was written by version 0.5 or earlier, for a rule that has since been renamed or removed.
 * Such an entry counts for every rule of its asset, as those versions told the approvers of the change.
 */
const isOrphan = (entry: SpendEntry, policy: ApprovalPolicy): boolean =>
  (entry.conditions !== undefined || entry.asset === undefined) &&
  ![...accountsOf(policy, kindOf(entry)).values()].some(
    (account) =>
      account.totals === entry.rule &&
      hasAsset(account, entry) &&
      account.limits.some(({ period }) => period === periodOf(entry)),
  );

export const unitsIn = memoized(({ amount }: SpendEntry): bigint => unitsOf(amount));

export function entriesFor(
  entries: readonly SpendEntry[],
  policy: ApprovalPolicy,
  { rule, sum, period }: TotalKey,
): SpendEntry[] {
  const account = accountOf(policy, rule, sum);
  return entries.filter(
    (entry) =>
      periodOf(entry) === period &&
      kindOf(entry) === sum &&
      hasAsset(account, entry) &&
      (entry.rule === account.totals || isOrphan(entry, policy)),
  );
}

/** Whether two entries differ at most in their time slots, their amounts, and the version that made them. */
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

/** Merges the entries that have the same time slot and account. */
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
