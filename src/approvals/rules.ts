/**
 * Judges requests by the rules of the approval policy. A rule refuses a request when one of its conditions does not hold,
 * or cannot be judged because something is not known. Otherwise it allows the request, once enough people have approved.
 */

import { DIGITS, decimal } from '../content/amount.js';
import { graveOf } from '../content/grave.js';
import type { PartyName } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import { approversOf, consolesOf } from './checks.js';
import type { Judged, ReadRequest, SumName } from './condition.js';
import { Divider, hasDailyLimit, judgedBy, type Setting } from './division.js';
import { guardedNames } from './key-names.js';
import { type Part, partsOf, Tally } from './parts.js';
import type { ApprovalPolicy, Rule } from './policy.js';
import {
  contentRefusals,
  type Explanation,
  explain,
  type Failure,
  isEmpty,
  remoteness,
  requestRefusals,
} from './refusals.js';

/** What rules see of a request. An `ApprovalRequest` with the names of its key is one. */
export interface JudgedRequest extends ReadRequest {
  /** The names that the key takes or gives up by the request. */
  readonly names?: readonly string[] | undefined;
  /** The parties that take part. The request stands at their consoles only. */
  readonly parties?: readonly PartyName[] | undefined;
}

/** An approval that was checked, and whose time is not over. */
export interface Given {
  readonly person: string;
  readonly console: PartyName;
}

export interface Circumstances extends Pick<Judged, 'now' | 'spent' | 'replaced'> {
  /** People whose approvals do not count. */
  readonly suspended?: ReadonlySet<string> | undefined;
}

export interface RuleVerdict {
  readonly rule: string;
  readonly state: 'allows' | 'waits' | 'refuses';
  /** What it waits for, or why it refuses, in plain words. */
  readonly reasons: readonly string[];
  /** How many approvals it waits for, who can give them, and which of the reasons says so. */
  readonly missing?: { approvals: number; people: string[]; reason: string };
}

/** What has to be counted before anything is signed. */
export interface Count {
  readonly rule: string;
  /** Default: the amount. */
  readonly sum?: SumName | undefined;
  readonly amount: string;
  /** The most that the rule allows in 24 hours. */
  readonly perDay: string;
  /** Of a transaction that can be replaced: its place in the request, and its nonce or inputs. */
  readonly message?: number | undefined;
  readonly consumes?: readonly string[] | undefined;
}

export interface Judgement {
  readonly decision: 'approved' | 'waiting' | 'rejected';
  /** The first of `rules`. */
  readonly rule?: string | undefined;
  /** The rule that allows the request, or the rules that allow its calls together. */
  readonly rules: readonly string[];
  /** Where those rules have limits per day. */
  readonly counts: readonly Count[];
  readonly verdicts: readonly RuleVerdict[];
  /** The rules that come nearest to allowing the request, the nearest first. Never a rule for another key or operation. */
  readonly nearest: readonly { readonly rule: string; readonly failures: readonly Failure[] }[];
  /** The key for which a lot is not approved. */
  readonly key?: string;
  /** The people whose approvals have counted for `rules`, and for the names that rules guard. */
  readonly approvers: readonly string[];
  /** People who could still approve the request. */
  readonly people: readonly string[];
}

/** A request with all that it is judged by. */
interface Case extends Circumstances {
  readonly policy: ApprovalPolicy;
  readonly request: JudgedRequest;
  readonly given: readonly Given[];
}

/** What decides whether enough people have approved. */
interface ApprovalsCase extends Pick<Case, 'policy' | 'given' | 'suspended'> {
  readonly request: Pick<JudgedRequest, 'from' | 'parties'>;
}

export function judge(
  policy: ApprovalPolicy,
  request: JudgedRequest,
  given: readonly Given[],
  { now, spent, suspended, replaced }: Circumstances,
): Judgement {
  // Each rule asks for its sums once for each call of the request.
  const once = memoized((_: JudgedRequest, rule: string, sum: SumName) => spent(rule, sum));
  const asked: Case = {
    policy,
    request,
    given,
    now,
    spent: (...key) => once(request, ...key),
    suspended,
    replaced,
  };
  const met = policy.rules
    .filter((rule) => isEmpty(refusals(rule, asked)))
    .map((rule): Verdict => ({ rule, ...judgePeople(rule, asked) }));
  // Finding all reasons of the other rules costs more than deciding, and few callers read them for an approved request.
  const explained = (): Verdict[] =>
    policy.rules.map((rule) => met.find((each) => each.rule === rule) ?? { rule, ...judgeBy(rule, asked) });
  const allowing = met.filter(({ state }) => state === 'allows').map(({ rule }) => rule);
  // A rule without a limit per day leaves those of others untouched.
  const chosen = allowing.find((rule) => !hasDailyLimit(rule)) ?? allowing[0];
  if (chosen !== undefined)
    return approvedBy([[chosen, partsOf(request.messages, chosen)]], met, asked, explained);
  const judged = explained();
  const hasCalls = request.messages.some(({ calls }) => calls !== undefined);
  return hasCalls && partsOf(request.messages, { allow: [] }).length > 1
    ? judgeCalls(asked, judged)
    : notApproved(judged);
}

/** A rule whose conditions do not hold has an `Explanation`. */
export interface RuleJudgement extends Omit<RuleVerdict, 'rule'>, Partial<Explanation> {
  readonly people: readonly string[];
  /** Of a rule that allows. */
  readonly approvers?: readonly string[];
}
type Verdict = RuleJudgement & { readonly rule: Rule };

const verdictsOf = (judged: readonly Verdict[]): readonly RuleVerdict[] =>
  judged.map(({ rule: { name }, state, reasons, missing }) => ({
    rule: name,
    state,
    reasons,
    ...(missing && { missing }),
  }));

const failuresOf = ({ failures, reasons }: RuleJudgement): readonly Failure[] =>
  failures ?? reasons.map((reason) => ({ field: 'approvals', reason }));

const refusing = ({ failures, distance }: Explanation): RuleJudgement => ({
  state: 'refuses',
  reasons: failures.map(({ reason }) => reason),
  failures,
  distance,
  people: [],
});

/** What a rule counts of its parts. Each transaction is counted by itself, since another may replace it. */
function countsOf(rule: Rule, parts: readonly Part[], { request, policy }: Case): Count[] {
  if (!hasDailyLimit(rule)) return [];
  const tallies = new Map<number | undefined, Tally>();
  for (const part of parts) {
    const message = request.messages[part.message]!.consumes && part.message;
    if (!tallies.has(message)) tallies.set(message, new Tally(rule, policy));
    tallies.get(message)!.add(part);
  }
  return [...tallies].flatMap(([message, { totals }]) => {
    const count = (sum: SumName, perDay: string | undefined): Count[] => {
      if (perDay === undefined) return [];
      const own = { rule: rule.name, sum, amount: decimal(totals[sum]!, DIGITS), perDay };
      return [
        message === undefined
          ? own
          : Object.assign(own, { message, consumes: request.messages[message]!.consumes }),
      ];
    };
    return [...count('amount', rule.perDay), ...count('fee', rule.feesPerDay)];
  });
}

function approvedBy(
  shares: readonly (readonly [Rule, readonly Part[]])[],
  judged: readonly Verdict[],
  asked: Case,
  explained = (): readonly Verdict[] => judged,
): Judgement {
  const counts = shares.flatMap(([rule, parts]) => countsOf(rule, parts, asked));
  const rules = shares.map(([{ name }]) => name);
  return {
    decision: 'approved',
    rule: rules[0],
    rules,
    counts,
    get verdicts() {
      return verdictsOf(explained());
    },
    nearest: [],
    approvers: [
      ...new Set(judged.flatMap(({ rule, approvers = [] }) => (rules.includes(rule.name) ? approvers : []))),
    ],
    people: [],
  };
}

function notApproved(judged: readonly Verdict[]): Judgement {
  const people = [...new Set(judged.flatMap((each) => each.people))];
  const decision = people.length > 0 ? 'waiting' : 'rejected';
  const sorted = judged
    .filter(({ distance = 0 }) => Number.isFinite(distance))
    .toSorted((a, b) => (a.distance ?? 0) - (b.distance ?? 0));
  // A rule that differs in one way, such as its function, may still be the rule that the asker had in mind.
  const most = Math.max(1, remoteness(sorted[0]?.distance ?? 0));
  const nearest = sorted.filter(({ distance = 0 }) => remoteness(distance) <= most);
  return {
    decision,
    rules: [],
    counts: [],
    verdicts: verdictsOf(judged),
    nearest: nearest.map((each) => ({ rule: each.rule.name, failures: failuresOf(each) })),
    approvers: [],
    people,
  };
}

/** Judges a request whose calls may meet different rules. `whole` is what each rule says of all calls together. */
function judgeCalls(asked: Case, whole: readonly Verdict[]): Judgement {
  const setting = settingOf(asked);
  const people = new Map(
    asked.policy.rules
      .filter((rule) => rule.allow !== undefined && isEmpty(requestRefusals(rule, judgedBy(rule, setting))))
      .map((rule) => [rule, judgeApprovals(rule, asked)]),
  );
  const divider = new Divider([...people.keys()], setting);
  const now = divider.among((rule) => people.get(rule)!.state === 'allows');
  const { left } =
    now.left === undefined ? now : divider.among((rule) => people.get(rule)!.state !== 'refuses');
  const judged = whole.map((verdict): Verdict => {
    const { rule } = verdict;
    const own = people.get(rule);
    if (own === undefined || verdict.state !== 'refuses') return verdict;
    if (left !== undefined) {
      const { failures, distance } = explain(rule, left.reasons(rule));
      const placed = (failures.length > 0 ? failures : failuresOf(own)).map((failure) => ({
        ...failure,
        reason: `${placeOf(left.part, asked)}: ${failure.reason}`,
      }));
      return { rule, ...refusing({ failures: placed, distance }) };
    }
    const parts = now.left === undefined ? (now.shares.get(rule) ?? []) : divider.partsFor(rule);
    return parts.length === 0
      ? verdict
      : { rule, ...own, reasons: [`only for ${placesOf(parts, asked)}`, ...own.reasons] };
  });
  if (now.left !== undefined) return notApproved(judged);
  return approvedBy([...now.shares], judged, asked);
}

/** Such as `call 2`, or `call 2 of message 1`. */
function placeOf({ message, call }: Part, { request }: Case): string {
  if (call === undefined) return `message ${message + 1}`;
  return request.messages.length === 1 ? `call ${call + 1}` : `call ${call + 1} of message ${message + 1}`;
}

function placesOf(parts: readonly Part[], asked: Case): string {
  const places = parts.slice(0, 3).map((part) => placeOf(part, asked));
  return `${places.join(', ')}${parts.length > places.length ? ` and ${parts.length - places.length} more` : ''}`;
}

const settingOf = ({ policy: { lists, chains }, request, now, spent, replaced }: Case): Setting => ({
  replaced,
  request,
  lists,
  chains,
  now,
  spent,
});

/** Why the conditions of `rule` do not hold. */
function* refusals(rule: Rule, asked: Case): Generator<Failure> {
  const judged = judgedBy(rule, settingOf(asked));
  yield* requestRefusals(rule, judged);
  if (rule.operation !== 'sign' || asked.request.operation !== 'sign') return;
  // Every condition would hold for each of no messages.
  if (judged.parts.length === 0) yield { field: 'kind', reason: 'there is nothing to sign' };
  yield* contentRefusals(rule, judged);
}

/** A rule without `allow` may refuse only since it sees too little. Its own reasons would then mislead. */
function lackOfAllow(rule: Rule, asked: Case): Explanation | undefined {
  const { messages } = asked.request;
  if (rule.allow !== undefined || !messages.some(({ basicFacts, calls }) => basicFacts ?? calls))
    return undefined;
  const allow = graveOf(...messages.map(({ grave }) => grave));
  if (!isEmpty(refusals({ ...rule, allow: [...allow] }, asked))) return undefined;
  const reason =
    allow.length === 0
      ? 'the rule needs an allow field to match the fully decoded message'
      : `the rule does not allow ${allow.join(', ')}`;
  return { failures: [{ field: 'allow', reason }], distance: 1 };
}

function judgeBy(rule: Rule, asked: Case): RuleJudgement {
  const refused = explain(rule, refusals(rule, asked));
  if (refused.failures.length > 0) return refusing(lackOfAllow(rule, asked) ?? refused);
  return judgePeople(rule, asked);
}

/** The verdict of a rule whose conditions hold. */
function judgePeople(rule: Rule, asked: Case): RuleJudgement {
  const own = judgeApprovals(rule, asked);
  const names = guardedNames(asked.policy, rule, asked.request.names);
  if (names.length === 0) return own;
  const change: Case = { ...asked, request: { ...asked.request, operation: 'approvals', names: [] } };
  return withNames(own, names, asked.policy, (other) => judgeBy(other, change));
}

/**
 * What a rule says (`own`) where the key takes or gives up `names`, which rules mention. That changes what those rules
 * allow, as a change of the file does. So a rule for `approvals` must agree, too; `judgeChange` asks one.
 */
export function withNames(
  own: RuleJudgement,
  names: readonly string[],
  { rules }: ApprovalPolicy,
  judgeChange: (rule: Rule) => RuleJudgement,
): RuleJudgement {
  const changes = rules.flatMap((rule) =>
    rule.operation === 'approvals' ? [{ name: rule.name, ...judgeChange(rule) }] : [],
  );
  if (own.state === 'refuses') return own;
  const allowing = changes.find(({ state }) => state === 'allows');
  if (allowing !== undefined)
    return { ...own, approvers: [own, allowing].flatMap(({ approvers = [] }) => approvers) };
  const waiting = changes.filter(({ state }) => state === 'waits');
  const told = (waiting.length > 0 ? waiting : changes).map(
    ({ name, state, reasons }) => `"${name}" ${state === 'waits' ? '' : 'refuses: '}${reasons.join(', ')}`,
  );
  const reasons = [
    `also needs the approvers of a rule for approvals: the key takes or gives up the name ${names.join(' and the name ')}`,
    ...(changes.length === 0 ? ['there is no rule for approvals'] : told),
  ];
  if (waiting.length === 0) return { state: 'refuses', reasons, people: [] };
  const people = [own, ...waiting].flatMap((each) => each.people);
  return { ...own, state: 'waits', reasons: [...own.reasons, ...reasons], people };
}

/** Whether enough people have approved, at enough consoles. All conditions hold. */
export function judgeApprovals(
  rule: Rule,
  { policy, request, given, suspended }: ApprovalsCase,
): RuleJudgement {
  const { approvals } = rule;
  const consoles = consolesOf(rule);
  const all = approversOf(rule, policy);
  const isAble = (person: string): boolean =>
    !suspended?.has(person) && !policy.people.get(person)?.asks.includes(request.from);
  const able = all.filter(isAble);
  const counted = given.filter(({ person }) => able.includes(person));
  const people = new Set(counted.map(({ person }) => person));
  const places = new Set(counted.map((each) => each.console));
  const morePeople = approvals - people.size;
  const morePlaces = consoles - places.size;
  const isIndependent = independent(counted) >= Math.min(approvals, consoles);
  if (morePeople <= 0 && morePlaces <= 0 && isIndependent)
    return { state: 'allows', reasons: [], people: [], approvers: approvals === 0 ? [] : [...people] };

  const who = rule.of === undefined ? '' : ` of ${rule.of.join(', ')}`;
  const others = able.filter((person) => !people.has(person));
  const excluded = all
    .filter((person) => !isAble(person))
    .map((person) =>
      suspended?.has(person)
        ? `${person} is suspended`
        : `${person} does not count: this approver operates ${request.from}`,
    );
  const refuse = (why: string) => ({ state: 'refuses', reasons: [why, ...excluded], people: [] }) as const;
  if (others.length < morePeople)
    return refuse(`the rule needs ${approvals} approvals${who}, and only ${able.length} can be given`);
  if (policy.consoles.size < consoles)
    return refuse(`the rule needs ${consoles} consoles, and there are ${policy.consoles.size}`);
  const showing = request.parties?.filter((party) => policy.consoles.has(party));
  if (showing !== undefined && new Set([...showing, ...places]).size < consoles)
    return refuse(`the rule needs ${consoles} consoles, and the request is shown at only ${showing.length}`);

  const reasons: string[] = [];
  if (morePeople > 0) reasons.push(`waits for ${morePeople} more${who}: ${others.join(', ')}`);
  if (morePlaces > 0 && places.size > 0)
    reasons.push(`waits for an approval at a console other than that of ${[...places].join(', ')}`);
  if (reasons.length === 0)
    reasons.push(`waits until ${consoles} approvers have approved at ${consoles} different consoles`);
  return {
    state: 'waits',
    reasons: [...reasons, ...excluded],
    ...(morePeople > 0 && { missing: { approvals: morePeople, people: others, reason: reasons[0]! } }),
    people: morePeople > 0 ? others : able,
  };
}

/**
 * How many approvals there are of which no two share a person or a console: the largest matching. By the theorem of Konig,
 * that is also the least number of bad people and lying consoles that could have brought about all of `given`.
 */
export function independent(given: readonly Given[]): number {
  /** The person to whom each console is given. */
  const owners = new Map<PartyName, string>();
  const find = (person: string, tried: Set<PartyName>): boolean =>
    given.some((each) => {
      if (each.person !== person || tried.has(each.console)) return false;
      tried.add(each.console);
      const owner = owners.get(each.console);
      if (owner !== undefined && !find(owner, tried)) return false;
      owners.set(each.console, person);
      return true;
    });
  for (const person of new Set(given.map((each) => each.person))) find(person, new Set());
  return owners.size;
}
