/**
 * The *holds* on payees. A list entry with `notBefore` matches no rule until that time, so that a fraudulent
 * payee can be noticed before it is paid. This file describes holds to approvers. `mustBeOne` in
 * comparisons.ts enforces them.
 *
 * A hold belongs to its list entry, and not to the address. Otherwise a hold in one list could stop payments
 * that other rules already allow.
 */

import { bisect, groupBy } from '../../core/collections.js';
import { memoized } from '../../core/memoized.js';
import { listedOf } from '../checks.js';
import { normalizedAddress } from '../content/addresses.js';
import { durationText } from '../content/duration.js';
import { countOf } from '../content/message-type.js';
import { holdEndText } from '../content/names.js';
import type { ApprovalPolicy } from '../policy.js';
import { joinedAbridged, titled } from '../wording.js';
import type { ItemDifference } from './differences.js';
import { payeeLists } from './lookups.js';

/** The end of the hold of a list entry that has none. */
const NO_HOLD = Number.NEGATIVE_INFINITY;
/** Approvers are warned about a new hold that has less than this time left. */
const SHORT_HOLD_MILLIS = 3_600_000;

interface ListEntry {
  readonly list: string;
  /** The address as it is written in the list. */
  readonly text: string;
  /** The end of the hold, in milliseconds since 1970. */
  readonly until: number;
}

/** Returns the list entries of each normalised address, by list. */
const entriesOf = memoized(
  ({ lists }: ApprovalPolicy): ReadonlyMap<string, ReadonlyMap<string, ListEntry>> => {
    const entries = new Map<string, Map<string, ListEntry>>();
    for (const [list, items] of lists)
      for (const text of items) {
        const address = normalizedAddress(text);
        if (address === undefined) continue;
        const until = lists.holds?.get(address)?.get(list) ?? NO_HOLD;
        entries.set(
          address,
          (entries.get(address) ?? new Map<string, ListEntry>()).set(list, { list, text, until }),
        );
      }
    return entries;
  },
);

/** Returns the entry of an address whose hold ends first, or undefined if no list has the address. */
const earliestOf = memoized(
  (policy: ApprovalPolicy, address: string): ListEntry | undefined =>
    [...(entriesOf(policy).get(address)?.values() ?? [])].sort(
      (a, b) => Number(a.until > b.until) - Number(a.until < b.until),
    )[0],
);

/** Yields the entries that have a hold, each with its normalised address. */
function* heldIn(policy: ApprovalPolicy): Generator<readonly [string, ListEntry]> {
  for (const [address, ends] of policy.lists.holds ?? [])
    for (const list of ends.keys()) yield [address, entriesOf(policy).get(address)!.get(list)!];
}

function payeeText(address: string, { text, list }: ListEntry, { names }: ApprovalPolicy): string {
  const name = names.get(address)?.name;
  return `${name === undefined ? text : titled(name)} in the list ${list}`;
}

const holdText = (address: string, entry: ListEntry, policy: ApprovalPolicy): string =>
  `${payeeText(address, entry, policy)} is on hold until ${holdEndText(entry.until)}`;

const runningAt = (policy: ApprovalPolicy, now: Date): readonly (readonly [string, ListEntry])[] =>
  [...heldIn(policy)].filter(([, { until }]) => now.getTime() < until);

/** Returns one line for each hold that has not ended at the time `now`. */
export const holdLinesOf = (policy: ApprovalPolicy, now: Date): readonly string[] =>
  runningAt(policy, now).map(([address, entry]) => holdText(address, entry, policy));

const listingCache = new WeakMap<
  ApprovalPolicy,
  { readonly ended: number; readonly names: ApprovalPolicy['names'] }
>();

/** Returns each address that has a hold, with the time from which some list allows it, earliest first. */
const firstEndsOf = memoized((policy: ApprovalPolicy): readonly (readonly [string, number])[] =>
  [...(policy.lists.holds?.keys() ?? [])]
    .map((address) => [address, earliestOf(policy, address)!.until] as const)
    .filter(([, until]) => until !== NO_HOLD)
    .sort(([, a], [, b]) => a - b),
);

/**
 * Returns the listed addresses at the time `now`. A rule without `to` can pay an address that is on hold,
 * so its approvers must not take it for an established payee.
 */
export function listingsAt(policy: ApprovalPolicy, now: Date): ApprovalPolicy['names'] {
  const ends = firstEndsOf(policy);
  const ended = bisect(ends, ([, until]) => now.getTime() < until);
  if (ended === ends.length) return policy.names;
  const cached = listingCache.get(policy);
  if (cached?.ended === ended) return cached.names;
  const names = new Map(policy.names);
  for (const [address, until] of ends.slice(ended))
    names.set(address, { ...names.get(address)!, heldUntil: until });
  listingCache.set(policy, { ended, names });
  return names;
}

/** Returns the time from which each payee can be paid, by normalised address. */
const payableFromOf = memoized((policy: ApprovalPolicy): ReadonlyMap<string, number> => {
  const lists = new Set(payeeLists(policy));
  const times = new Map<string, number>();
  for (const [address, entries] of entriesOf(policy))
    for (const { list, until } of entries.values())
      if (lists.has(list)) times.set(address, Math.min(until, times.get(address) ?? until));
  for (const text of policy.payees) times.set(normalizedAddress(text)!, NO_HOLD);
  return times;
});

/**
 * Returns the earliest time at which an edit may let a new entry for `address` be paid, or undefined if it
 * needs no hold. A known address keeps the hold that it has, so that a second list is no way around it.
 */
export function leastHoldEndOf(address: string, policy: ApprovalPolicy, now: Date): number | undefined {
  if (policy.holdNewPayeesMillis === undefined) return undefined;
  const end = payableFromOf(policy).get(address) ?? now.getTime() + policy.holdNewPayeesMillis;
  return end > now.getTime() ? end : undefined;
}

/** Yields the holds that a change adds, moves or removes. A removed entry is reported with its list. */
export function* holdDifferences(before: ApprovalPolicy, after: ApprovalPolicy): Generator<ItemDifference> {
  if (!before.lists.holds?.size && !after.lists.holds?.size) return;
  const changed = [...entriesOf(after)].flatMap(([address, entries]) =>
    [...entries.values()].flatMap((entry) => {
      const was = entriesOf(before).get(address)?.get(entry.list)?.until ?? NO_HOLD;
      return entry.until === was ? [] : { payee: payeeText(address, entry, after), was, until: entry.until };
    }),
  );
  for (const alike of groupBy(changed, ({ was, until }) => `${was} ${until}`).values()) {
    const { was, until, payee } = alike[0]!;
    const [payees, each] =
      alike.length === 1 ? [payee, []] : [countOf(alike.length, 'payee'), alike.map((one) => one.payee)];
    const earlier = was === NO_HOLD ? [] : [`no longer: on hold until ${holdEndText(was)}`];
    if (until === NO_HOLD)
      yield { headline: `removes the hold on ${payees}`, details: [...earlier, ...each] };
    else
      yield {
        headline: `${was === NO_HOLD ? 'holds' : `${until < was ? 'shortens' : 'extends'} the hold on`} ${payees} until ${holdEndText(until)}`,
        details: [...earlier, 'the hold ends at this time, however late this change is approved', ...each],
      };
  }
}

/**
 * Warns about the new addresses of a change that have less than `holdNewPayees` left at the time `now`, and
 * about the other holds that it sets, if they have ended or nearly ended.
 */
export function* lateHoldWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  now: Date,
): Generator<string> {
  const short = shortOfHold(before, after, now);
  for (const [until, addresses] of groupBy(short, (address) => payableFromOf(after).get(address)!)) {
    const names = addresses.map((each) => nameOrAddress(each, after));
    const from = until <= now.getTime() ? 'as soon as this change is approved' : `from ${holdEndText(until)}`;
    yield `${joinedAbridged(names)} can be paid ${from}, although the policy holds a new address for ${durationText(before.holdNewPayeesMillis! / 1000)}`;
  }
  const late = [...heldIn(after)].filter(
    ([address, { list, until }]) =>
      until - now.getTime() < SHORT_HOLD_MILLIS &&
      before.lists.holds?.get(address)?.get(list) !== until &&
      (before.holdNewPayeesMillis === undefined || payableFromOf(before).has(address)),
  );
  for (const [hasEnded, entries] of groupBy(late, ([, { until }]) => until <= now.getTime())) {
    const hold = `the hold on ${joinedAbridged(entries.map(([address, entry]) => payeeText(address, entry, after)))}`;
    yield hasEnded
      ? `${hold} has already ended, so the address can be paid as soon as this change is approved`
      : `${hold} ends in less than ${durationText(SHORT_HOLD_MILLIS / 1000)}`;
  }
}

function nameOrAddress(address: string, { names }: ApprovalPolicy): string {
  const name = names.get(address)?.name;
  return name === undefined ? address : titled(name);
}

function shortOfHold(before: ApprovalPolicy, after: ApprovalPolicy, now: Date): readonly string[] {
  const hold = before.holdNewPayeesMillis;
  if (hold === undefined) return [];
  // A hold runs from the proposal. Without some slack, every proposal would get the warning at once.
  const least = now.getTime() + hold - Math.min(SHORT_HOLD_MILLIS, hold / 24);
  return [...payableFromOf(after)].flatMap(([address, until]) =>
    until < least && !payableFromOf(before).has(address) ? address : [],
  );
}

/** Warns if a change lets an address that is on hold be paid sooner, also by moving it to another list. */
export function* shortenedHoldWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  now: Date,
): Generator<string> {
  const named = new Set(after.rules.flatMap(({ to = [] }) => to));
  for (const [address, old] of heldIn(before)) {
    const entry = entriesOf(after).get(address)?.get(old.list) ?? earliestOf(after, address);
    if (entry === undefined || old.until <= Math.max(entry.until, now.getTime())) continue;
    // If the address has only left this list, its other entries allow no more than they did. But a rule that
    // names the payee has waited for all its holds.
    const name = after.names.get(address)?.name;
    const isNamed = name !== undefined && named.has(name);
    if (!isNamed && entriesOf(before).get(address)!.get(entry.list)?.until === entry.until) continue;
    const from = entry.until <= now.getTime() ? 'at once' : `from ${holdEndText(entry.until)}`;
    yield `${payeeText(address, entry, after)} can be paid ${from}, although it is on hold until ${holdEndText(old.until)}`;
  }
}

/** Warns about running holds whose address another list, or a rule itself, allows sooner. */
export function* warningsOfHolds(policy: ApprovalPolicy, now: Date): Generator<string> {
  const running = runningAt(policy, now);
  if (running.length === 0) return;
  const ruleNaming = new Map(
    policy.rules.flatMap((rule) =>
      listedOf(rule).flatMap(([, texts]) =>
        texts.map((text) => [normalizedAddress(text), rule.name] as const),
      ),
    ),
  );
  const used = new Set(policy.rules.flatMap((rule) => listedOf(rule).flatMap(([, texts]) => texts)));
  for (const [address, entry] of running) {
    const rule = ruleNaming.get(address);
    const other = [...entriesOf(policy).get(address)!.values()].find(
      ({ list, until }) => until < entry.until && used.has(`@${list}`),
    );
    const hold = (): string => holdText(address, entry, policy);
    if (rule !== undefined) yield `${hold()}, but ${titled(rule)} names the address itself`;
    else if (other !== undefined) yield `${hold()}, but the list ${other.list} allows it sooner`;
  }
}
