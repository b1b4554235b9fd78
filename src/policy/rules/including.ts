/**
 * The rule field `including`, as in "two approvers, one of them the CFO". Each entry reserves one of the
 * rule's approvals for a person, or for a member of a group. Such an approval is called a *seat*. Nobody can
 * fill two seats.
 */
import { memoized } from '../../core/memoized.js';
import { approversOf, consolesOf } from '../checks.js';
import type { ApprovalPolicy, Rule } from '../policy.js';
import { joined, joinedAbridged } from '../wording.js';
import { expand } from './comparisons.js';
import { matchingSize } from './matching.js';

export interface Seat {
  /** The entry of `including`: an approver's name, or `@group`. */
  readonly entry: string;
  /** The approvers who can fill the seat. */
  readonly people: readonly string[];
}

export const seatsOf = (rule: Rule, policy: ApprovalPolicy): readonly Seat[] =>
  rule.including === undefined ? [] : cachedSeats(rule)(policy);

const cachedSeats = memoized((rule: Rule) =>
  memoized((policy: ApprovalPolicy): readonly Seat[] => {
    const approvers = new Set(approversOf(rule, policy));
    return rule.including!.map((entry) => ({
      entry,
      people: [...new Set(expand(entry, policy.groups))].filter((person) => approvers.has(person)),
    }));
  }),
);

/** Returns the seats with only those approvers for whom `isKept` returns true. */
export const seatsAmong = (seats: readonly Seat[], isKept: (person: string) => boolean): readonly Seat[] =>
  seats.map(({ entry, people }) => ({ entry, people: people.filter(isKept) }));

const countFilled = (seats: readonly Seat[]): number => matchingSize(seats.map(({ people }) => people));

/** Returns how many seats stay empty if all their approvers approve. */
export const countEmpty = (seats: readonly Seat[]): number => seats.length - countFilled(seats);

/**
 * Returns the seats at which one more approver would help, if all their approvers have approved. These can be
 * more than {@link countEmpty} says, because an approver who fits two seats can move to the other one.
 */
function openSeats(seats: readonly Seat[]): readonly Seat[] {
  const filled = countFilled(seats);
  return seats.filter((seat) => countFilled(seats.filter((other) => other !== seat)) === filled);
}

/** Describes the entries of `including`, as in `cfo and 2 of @board`. */
export function entriesText(
  entries: readonly string[],
  groupText = (entry: string): string => entry,
): string {
  const textOf = (entry: string): string => {
    const { length } = entries.filter((each) => each === entry);
    return entry.startsWith('@') ? `${length} of ${groupText(entry)}` : entry;
  };
  return joined([...new Set(entries)].map(textOf));
}

/** Describes the seats that cannot be filled. Returns undefined if all can be filled at once. */
export function unfillableText(seats: readonly Seat[]): string | undefined {
  return countEmpty(seats) === 0 ? undefined : entriesText(openSeats(seats).map(({ entry }) => entry));
}

export interface AwaitedSeats {
  readonly count: number;
  /** The approvers whose approval would fill one of these seats. */
  readonly people: readonly string[];
  /** The seats in words, such as `cfo and 1 of @legal (dan, eve)`. */
  readonly text: string;
}

/** Returns the seats that are still empty after the approvals of `approved`, if there are any. */
export function awaitedSeats(
  seats: readonly Seat[],
  approved: ReadonlySet<string>,
): AwaitedSeats | undefined {
  const filled = seatsAmong(seats, (person) => approved.has(person));
  const count = countEmpty(filled);
  if (count === 0) return undefined;
  const openEntries = new Set(openSeats(filled).map(({ entry }) => entry));
  const open = seatsAmong(seats, (person) => !approved.has(person)).filter(
    ({ entry, people }) => openEntries.has(entry) && people.length > 0,
  );
  const entries = open.map(({ entry }) => entry);
  const withPeople = (entry: string): string =>
    entry.startsWith('@') ? `${entry} (${joinedAbridged(open[entries.indexOf(entry)]!.people)})` : entry;
  return {
    count,
    people: [...new Set(open.flatMap(({ people }) => people))],
    text:
      open.length === count
        ? entriesText(entries, withPeople)
        : `${count} more of ${joined([...new Set(entries)].map(withPeople))}`,
  };
}

/**
 * Returns at how many different consoles the seats must be filled. The rule's other approvals can each add
 * only one console.
 *
 * Approvals beyond those that the rule needs must not make up the number. Otherwise, under "two approvers,
 * including the CEO and the CFO", one compromised console could fake both, and any third approver would
 * supply the second console.
 */
export const consolesOfSeats = (rule: Rule): number =>
  Math.min(rule.approvals, consolesOf(rule)) - (rule.approvals - (rule.including?.length ?? 0));

/** Whether the approvals can fill seats at as many different consoles as {@link consolesOfSeats} requires. */
export function areSeatsIndependent(
  rule: Rule,
  policy: ApprovalPolicy,
  given: readonly { readonly person: string; readonly console: string }[],
): boolean {
  const needed = consolesOfSeats(rule);
  if (needed <= 0) return true;
  // Count the disjoint paths from a seat through an approver to a console. In the matching, each approver
  // takes their own name, and must move on to one of their consoles if a seat takes that name.
  const options = new Map<string, string[]>();
  for (const { person, console } of given)
    options.set(person, [...(options.get(person) ?? [person]), `at ${console}`]);
  const seats = seatsAmong(seatsOf(rule, policy), (person) => options.has(person));
  return matchingSize([...options.values(), ...seats.map(({ people }) => people)]) - options.size >= needed;
}
