/**
 * The *holds* on payees. A list entry with `notBefore` matches no rule until that time, so that a fraudulent
 * payee can be noticed before it is paid. This file describes holds to approvers. `mustBeOne` in
 * comparisons.ts enforces them.
 *
 * A hold belongs to its list entry, and not to the address. Otherwise a hold in one list could stop payments
 * that other rules already allow.
 */
import { normalizedAddress } from '../../content/addresses.js';
import { durationText } from '../../content/duration.js';
import { holdEndText, shownName } from '../../content/names.js';
import { memoized } from '../../core/memoized.js';
import { listedOf } from '../checks.js';
import type { ApprovalPolicy } from '../policy.js';
import { titled } from '../wording.js';
import type { ItemDifference } from './differences.js';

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
const earliestOf = (address: string, policy: ApprovalPolicy): ListEntry | undefined =>
  [...(entriesOf(policy).get(address)?.values() ?? [])].sort(
    (a, b) => Number(a.until > b.until) - Number(a.until < b.until),
  )[0];

/** Yields the entries that have a hold, each with its normalised address. */
function* heldIn(policy: ApprovalPolicy): Generator<readonly [string, ListEntry]> {
  for (const [address, ends] of policy.lists.holds ?? [])
    for (const list of ends.keys()) yield [address, entriesOf(policy).get(address)!.get(list)!];
}

function payeeText(address: string, { text, list }: ListEntry, { names }: ApprovalPolicy): string {
  const name = names.get(address)?.name;
  const label = name === undefined ? '' : ` (${shownName(name)})`;
  return `${text}${label} in the list ${list}`;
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
  { readonly held: number; readonly names: ApprovalPolicy['names'] }
>();

/** Returns each address that has a hold, with the time from which some list allows it. */
const firstEndsOf = memoized((policy: ApprovalPolicy): readonly (readonly [string, number])[] =>
  Array.from(policy.lists.holds?.keys() ?? [], (address) => [address, earliestOf(address, policy)!.until]),
);

/**
 * Returns the listed addresses at the time `now`. A rule without `to` can pay an address that is on hold,
 * so its approvers must not take it for an established payee.
 */
export function listingsAt(policy: ApprovalPolicy, now: Date): ApprovalPolicy['names'] {
  const held = firstEndsOf(policy).filter(([, until]) => now.getTime() < until);
  if (held.length === 0) return policy.names;
  const cached = listingCache.get(policy);
  if (cached?.held === held.length) return cached.names;
  const names = new Map(policy.names);
  for (const [address, until] of held) names.set(address, { ...names.get(address)!, heldUntil: until });
  listingCache.set(policy, { held: held.length, names });
  return names;
}

/** Yields the holds that a change adds, moves or removes. A removed entry is reported with its list. */
export function* holdDifferences(before: ApprovalPolicy, after: ApprovalPolicy): Generator<ItemDifference> {
  if (!before.lists.holds?.size && !after.lists.holds?.size) return;
  for (const [address, entries] of entriesOf(after))
    for (const entry of entries.values()) {
      const [was, { until }] = [entriesOf(before).get(address)?.get(entry.list)?.until ?? NO_HOLD, entry];
      if (until === was) continue;
      const payee = payeeText(address, entry, after);
      const earlier = was === NO_HOLD ? [] : [`no longer: on hold until ${holdEndText(was)}`];
      if (until === NO_HOLD) yield { headline: `removes the hold on ${payee}`, details: earlier };
      else
        yield {
          headline: `${was === NO_HOLD ? 'holds' : `${until < was ? 'shortens' : 'extends'} the hold on`} ${payee} until ${holdEndText(until)}`,
          details: [...earlier, 'the hold ends at this time, however late this change is approved'],
        };
    }
}

/** Warns about the holds that a change sets, if they have ended or nearly ended at the time `now`. */
export function* lateHoldWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  now: Date,
): Generator<string> {
  for (const [address, entry] of heldIn(after)) {
    const left = entry.until - now.getTime();
    if (left >= SHORT_HOLD_MILLIS || before.lists.holds?.get(address)?.get(entry.list) === entry.until)
      continue;
    const hold = `the hold on ${payeeText(address, entry, after)}`;
    yield left > 0
      ? `${hold} ends in less than ${durationText(SHORT_HOLD_MILLIS / 1000)}`
      : `${hold} has already ended, so the address can be paid as soon as this change is approved`;
  }
}

/** Warns if a change lets an address that is on hold be paid sooner, also by moving it to another list. */
export function* shortenedHoldWarnings(
  before: ApprovalPolicy,
  after: ApprovalPolicy,
  now: Date,
): Generator<string> {
  const named = new Set(after.rules.flatMap(({ to = [] }) => to));
  for (const [address, old] of heldIn(before)) {
    const entry = entriesOf(after).get(address)?.get(old.list) ?? earliestOf(address, after);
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
    const hold = holdText(address, entry, policy);
    if (rule !== undefined) yield `${hold}, but ${titled(rule)} names the address itself`;
    else if (other !== undefined) yield `${hold}, but the list ${other.list} allows it sooner`;
  }
}
