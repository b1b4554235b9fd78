/** Warns about what a policy change does to limits, budgets and the payees that they name. */

import { memoized } from '../../core/memoized.js';
import { decimal, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { movedSince, seenAs } from '../lists.js';
import type { TotalKind } from '../parts.js';
import type { ApprovalPolicy, Budget } from '../policy.js';
import { distinct, isSubset } from '../rules/comparisons.js';
import type { Period } from '../spending/limits.js';
import {
  accountOf,
  accountsOf,
  assetIdOf,
  limitOf,
  type TotalKey,
  totalKeysOf,
} from '../spending/spend-entries.js';
import { joinedAbridged, titled, withThousandsSeparators } from '../wording.js';
import { textOfAsset } from './sentences.js';
import { addressesOf, isLess, maximaOf } from './warnings/overlaps.js';
import type { Surroundings } from './warnings/surroundings.js';

const fieldOf = (sum: TotalKind, period: Period): string =>
  sum === 'fee' ? 'feesPerDay' : period === 'day' ? 'perDay' : 'perMonth';

const ownerOf = ({ rule, sum }: TotalKey): string =>
  `${sum === 'budget' ? 'the budget ' : ''}${titled(rule)}`;

const byTotals = memoized(
  (policy: ApprovalPolicy, sum: TotalKind) =>
    new Map(Array.from(accountsOf(policy, sum), ([name, { totals }]) => [totals, name])),
);

/** Returns the total of `before` that has the name and period of a total of `after`, whatever its assets. */
function formerKeyOf(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  { rule, sum, period }: TotalKey,
): TotalKey | undefined {
  const name = byTotals(before, sum).get(accountOf(after, rule, sum).totals);
  const isLimited = name && accountOf(before, name, sum).limits.some((each) => each.period === period);
  return isLimited ? { rule: name, sum, period } : undefined;
}

const assetsOf = (policy: ApprovalPolicy, { rule, sum }: TotalKey): readonly string[] =>
  accountOf(policy, rule, sum).assets;

/** A daemon reports its totals only for the policy in force. This finds them in a draft. */
export const carriedOver =
  (inForce: ApprovalPolicy, usedInForce: (key: TotalKey) => bigint): Surroundings['used'] =>
  (policy, key) => {
    const old = formerKeyOf(inForce, policy, key);
    return old && isSubset(assetsOf(inForce, old), assetsOf(policy, key)) ? usedInForce(old) : 0n;
  };

/** Warns about each limit that is set below what is used, or that takes the totals of another. */
export function* totalsWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  { used: usedOf }: Surroundings,
): Generator<string> {
  for (const key of totalKeysOf(after)) {
    const old = formerKeyOf(before, after, key);
    const limit = limitOf(after, key);
    const isGrown = !old || !isSubset(assetsOf(after, key), assetsOf(before, old));
    if (key.sum !== 'budget' && old && old.rule !== key.rule && accountsOf(before, key.sum).has(key.rule))
      yield `${ownerOf(key)} drops what it has used, and takes the totals of ${titled(old.rule)}`;
    if (!isGrown && limit === limitOf(before, old)) continue;
    const used = usedOf?.(after, key) ?? 0n;
    const text = (units: bigint): string => withThousandsSeparators(decimal(units, MAX_DECIMALS));
    if (used > limit)
      yield `${fieldOf(key.sum, key.period)} of ${ownerOf(key)} is ${text(limit)}, and ${text(used)} is used already: it allows nothing until enough of that has expired`;
  }
}

/** Warns if `perDay` is raised and `perFile` stays behind, since a new policy gives both the same value. */
export function* perFileWarnings(before: ApprovalPolicy, after: ApprovalPolicy): Generator<string> {
  for (const rule of after.rules) {
    const { name, totals = name, perFile } = rule;
    if (perFile === undefined) continue;
    const old = before.rules.find((each) => (each.totals ?? each.name) === totals);
    const { file, day } = maximaOf(rule);
    if (old?.perFile === perFile && old.perDay === perFile && isLess(file, day))
      yield `${titled(name)} still allows only ${withThousandsSeparators(perFile)} in one payment file: to allow more, raise perFile too`;
  }
}

/** Says what the budget `next` of `after` no longer counts. */
function* lossesOf(
  old: Budget,
  before: ApprovalPolicy,
  next: Budget,
  after: ApprovalPolicy,
): Generator<string> {
  const kept = new Set(next.assets.map((each) => assetIdOf(after, each, 'budget')));
  for (const each of old.assets)
    if (!kept.has(assetIdOf(before, each, 'budget'))) yield textOfAsset(each, before);
  if (!isSubset(old.key, next.key)) yield 'some keys';
  const paid = ({ to }: Budget, policy: ApprovalPolicy) => to?.flatMap((text) => addressesOf(policy, text));
  // A payee that has moved to another address is still counted.
  const counted = paid(next, after);
  const names = new Set(counted?.map((address) => after.names.get(address)?.name));
  const moved = movedSince(before.names, after.names);
  const left = new Set(counted?.map((address) => moved.get(address)));
  const hasMoved = (address: string): boolean => {
    const name = before.names.get(address)?.name;
    return left.has(address) || (name !== undefined && names.has(name) && !after.names.has(address));
  };
  if (
    !isSubset(
      paid(old, before)?.filter((address) => !hasMoved(address)),
      counted,
    )
  )
    yield 'some recipients';
}

/** Warns about each budget that is removed, raised or narrowed. */
export function* loosenedBudgetWarnings(before: ApprovalPolicy, after: ApprovalPolicy): Generator<string> {
  for (const old of before.budgets) {
    const name = byTotals(after, 'budget').get(old.totals ?? old.name) ?? old.name;
    const next = after.budgets.find((each) => each.name === name);
    const title = `the budget ${titled(name)}`;
    if (next === undefined) {
      yield `${title} is removed, so it no longer limits what the rules allow`;
      continue;
    }
    for (const field of ['perDay', 'perMonth'] as const) {
      const was = old[field];
      const is = next[field];
      if (was !== undefined && (is === undefined || unitsOf(is) > unitsOf(was)))
        yield `${title} is raised: ${field} goes from ${withThousandsSeparators(was)} to ${withThousandsSeparators(is ?? 'no limit')}`;
    }
    const losses = [...lossesOf(old, before, next, after)];
    if (losses.length > 0) yield `${title} is narrowed: it no longer counts ${joinedAbridged(losses)}`;
  }
}

/** Warns if a known name gets a new address. Approvers know a payee by its name, and so do rules. */
export function* payeeWarnings(before: ApprovalPolicy, after: ApprovalPolicy): Generator<string> {
  const alike = new Map(Array.from(before.lists.payees ?? [], ([name, all]) => [seenAs(name), all]));
  const named = new Set(after.rules.flatMap(({ to = [] }) => to));
  // Thousands of names can look like one that has thousands of addresses.
  const goneOf = memoized((old: ReadonlySet<string>) => [...old].filter((each) => !after.names.has(each)));
  const moved = movedSince(before.names, after.names);
  for (const [name, addresses] of after.lists.payees ?? []) {
    const old = distinct(
      before.lists.payees?.get(name) ??
        alike.get(seenAs(name)) ??
        addresses.map((each) => moved.get(each) ?? each),
    );
    const added = [...new Set(addresses)].filter((address) => !old.has(address));
    const gone = goneOf(old);
    const instead = gone.length === 0 ? '' : `, in place of ${joinedAbridged(gone)}`;
    if (added.length > 0)
      yield `the payee ${titled(name)} gets another address, ${joinedAbridged(added)}${instead}${named.has(name) ? ', and the rules that name the payee then pay it' : ''}: confirm it with the payee, by a channel that you already trust`;
  }
}
