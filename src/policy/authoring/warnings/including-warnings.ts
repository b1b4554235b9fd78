/** Warns if the approvers that a rule names in `including` can be bypassed. */
import { memoized } from '../../../core/memoized.js';
import { approversOf, consolesOf } from '../../checks.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import {
  consolesOfSeats,
  countEmpty,
  entriesText,
  type Seat,
  seatsAmong,
  seatsOf,
} from '../../rules/including.js';
import { mayShareKey } from '../../rules/key-names.js';
import { matchingSize } from '../../rules/matching.js';
import { joinedAbridged, titled } from '../../wording.js';

/**
 * Returns how many of `people` must approve under `rule`, even if everybody else approves. The result is
 * infinite if the rule can never be met.
 */
const neededOf = memoized((policy: ApprovalPolicy, index: number, ...people: string[]): number => {
  const rule = policy.rules[index]!;
  const absent = new Set(people);
  const approvers = approversOf(rule, policy);
  const seats = seatsOf(rule, policy);
  if (approvers.length < rule.approvals || countEmpty(seats) > 0) return Number.POSITIVE_INFINITY;
  const isOther = (person: string): boolean => !absent.has(person);
  return Math.max(rule.approvals - approvers.filter(isOther).length, countEmpty(seatsAmong(seats, isOther)));
});

/** Returns those `seats` whose approvers `rule` needs less often than the seats do. */
function bypassedBy(rule: Rule, policy: ApprovalPolicy, seats: readonly Seat[]): readonly Seat[] {
  const index = policy.rules.indexOf(rule);
  return seats.filter(({ people }) => {
    const members = new Set(people);
    const within = seats.filter(
      (each) => each.people.length > 0 && each.people.every((one) => members.has(one)),
    );
    return people.length > 0 && neededOf(policy, index, ...people) < within.length;
  });
}

const textOf = (seats: readonly Seat[]): string => entriesText(seats.map(({ entry }) => entry));

/**
 * Yields the warnings for a rule. Each warning is a sentence without a subject: the caller puts the rule's
 * name in front.
 */
export function* warningsOfIncluding(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const seats = seatsOf(rule, policy);
  if (seats.length === 0) return;
  const bypass = (others: readonly Rule[], danger: string): string[] => {
    const other = others.find((each) => bypassedBy(each, policy, seats).length > 0);
    if (other === undefined) return [];
    const who = textOf(bypassedBy(other, policy, seats));
    return [
      `needs ${who}, but under ${titled(other.name)} the other approvers can ${danger} without ${who}: add including there too`,
    ];
  };
  // A rule for policy changes allows every change, so this also covers a new member of a group, and a new
  // passkey under the name of an included approver.
  yield* bypass(
    policy.rules.filter(({ operation }) => operation === 'approvals'),
    'remove this rule',
  );
  if (rule.operation !== 'sign') return;
  const keys = rule.key && new Set(rule.key);
  const resharings = policy.rules.filter(
    ({ operation, key }) => operation === 'reshare' && (!keys || !key || mayShareKey(keys, key)),
  );
  yield* bypass(resharings, 'give the key to parties that ignore this rule');
}

/**
 * Yields a warning if `rule` can be met without approvers that `old`, its version in the policy `before`,
 * includes. The cause may also be a new member of a group.
 */
export function* lostSeatWarnings(
  old: Rule,
  before: ApprovalPolicy,
  rule: Rule,
  after: ApprovalPolicy,
): Generator<string> {
  const lost = bypassedBy(rule, after, seatsOf(old, before));
  const withPeople = (entry: string): string =>
    `${entry} (${joinedAbridged(lost.find((each) => each.entry === entry)!.people)})`;
  if (lost.length > 0)
    yield `${titled(rule.name)} no longer needs the approval of ${entriesText(
      lost.map(({ entry }) => entry),
      withPeople,
    )}`;
}

/** Whether all approvals that satisfy `narrow` also fill the seats of `wide`. */
export function coversSeats(wide: Rule, narrow: Rule, policy: ApprovalPolicy): boolean {
  const seats = seatsOf(wide, policy);
  if (seats.length === 0) return true;
  // If `wide` needs its seats at several consoles, a rule with more approvals may take those consoles from
  // other approvers.
  if (wide.approvals < narrow.approvals && (consolesOfSeats(wide) > 1 || consolesOf(wide) > wide.approvals))
    return false;
  const reserved = seatsOf(narrow, policy).map(({ people }) => people);
  const free = Math.min(seats.length, narrow.approvals - reserved.length);
  const sources = [...reserved, ...Array<readonly string[]>(free).fill(approversOf(narrow, policy))];
  const choices = seats.map(({ people }) => {
    const fitting = new Set(people);
    return sources.flatMap((source, at) => (source.every((person) => fitting.has(person)) ? [`${at}`] : []));
  });
  return matchingSize(choices) === seats.length;
}
