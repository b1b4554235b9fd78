/**
 * Judges requests by the rules of the approval policy. A rule refuses a request when one of its conditions does not hold,
 * or cannot be judged because something is not known. Otherwise it allows the request, once enough people have approved.
 */

import { type Fault, faultyFile } from '../config/json-file.js';
import { OPERATION_ROWS, ruleOperationOf } from '../config/operations.js';
import type { PartyName } from '../core/errors.js';
import { isKeyName } from '../storage/keystore/terms.js';
import { approversOf, checksumFaults, consolesOf } from './checks.js';
import { amountOf, CONTENT_ROWS, type Judged, REQUEST_ROWS, type ReadRequest } from './conditions.js';
import { guardedNames, namesOf } from './key-names.js';
import { parseAcceptedPolicy } from './parse.js';
import type { ApprovalPolicy, PolicyTest, Rule } from './policy.js';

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

export interface Circumstances extends Pick<Judged, 'now' | 'spent'> {
  /** People whose approvals do not count. */
  readonly suspended?: ReadonlySet<string> | undefined;
}

export interface RuleVerdict {
  readonly rule: string;
  readonly state: 'allows' | 'waits' | 'refuses';
  /** What it waits for, or why it refuses, in plain words. */
  readonly reasons: readonly string[];
}

/** What has to be counted before anything is signed. */
export interface Count {
  readonly rule: string;
  readonly amount: string;
  /** The most that the rule allows in 24 hours. */
  readonly perDay: string;
}

export interface Judgement {
  readonly decision: 'approved' | 'waiting' | 'rejected';
  /** The rule that allows the request. */
  readonly rule?: string | undefined;
  /** Where that rule has a limit per day. */
  readonly count?: Count | undefined;
  readonly verdicts: readonly RuleVerdict[];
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
  { now, spent, suspended }: Circumstances,
): Judgement {
  const asked: Case = { policy, request, given, now, spent, suspended };
  const judged = policy.rules.map((rule) => ({ rule, ...judgeBy(rule, asked) }));
  const verdicts = judged.map(({ rule: { name }, state, reasons }) => ({ rule: name, state, reasons }));
  const allowing = judged.filter(({ state }) => state === 'allows').map(({ rule }) => rule);
  // A rule without a limit per day leaves those of others untouched.
  const chosen = allowing.find(({ perDay }) => perDay === undefined) ?? allowing[0];
  if (chosen !== undefined) {
    const { name, perDay } = chosen;
    const count = perDay === undefined ? undefined : { rule: name, amount: amountOf(request), perDay };
    return { decision: 'approved', rule: name, count, verdicts, people: [] };
  }
  const people = new Set<string>();
  for (const each of judged) for (const person of each.people) people.add(person);
  return { decision: people.size > 0 ? 'waiting' : 'rejected', verdicts, people: [...people] };
}

export type RuleJudgement = Omit<RuleVerdict, 'rule'> & { readonly people: readonly string[] };

/** The reasons why the conditions of `rule` do not hold. */
function* refusals(rule: Rule, { policy, request, now, spent }: Case): Generator<string> {
  if (ruleOperationOf(request.operation) !== rule.operation) {
    yield `the rule is for ${rule.operation}`;
    return;
  }
  const judged: Judged = { rule, request, lists: policy.lists, now, spent };
  for (const row of REQUEST_ROWS) yield* row.refusals(rule[row.field], judged);
  if (rule.operation !== 'sign') return;
  // Every condition would hold for each of no messages.
  if (request.messages.length === 0) yield 'there is nothing to sign';
  for (const row of CONTENT_ROWS) yield* row.refusals(rule[row.field], judged);
}

function judgeBy(rule: Rule, asked: Case): RuleJudgement {
  const reasons = [...new Set(refusals(rule, asked))];
  if (reasons.length > 0) return { state: 'refuses', reasons, people: [] };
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
  if (own.state === 'refuses' || changes.some(({ state }) => state === 'allows')) return own;
  const waiting = changes.filter(({ state }) => state === 'waits');
  const told = (waiting.length > 0 ? waiting : changes).map(
    ({ name, state, reasons }) => `"${name}" ${state === 'waits' ? '' : 'refuses: '}${reasons.join(', ')}`,
  );
  const reasons = [
    `needs the people of a rule for approvals, too: the key takes or gives up the name ${names.join(' and the name ')}`,
    ...(changes.length === 0 ? ['there is no rule for approvals'] : told),
  ];
  if (waiting.length === 0) return { state: 'refuses', reasons, people: [] };
  const people = [own, ...waiting].flatMap((each) => each.people);
  return { state: 'waits', reasons: [...own.reasons, ...reasons], people };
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
    return { state: 'allows', reasons: [], people: [] };

  const who = rule.of === undefined ? '' : ` of ${rule.of.join(', ')}`;
  const others = able.filter((person) => !people.has(person));
  const excluded = all
    .filter((person) => !isAble(person))
    .map((person) =>
      suspended?.has(person)
        ? `${person} is suspended`
        : `${person} does not count: this person can ask as ${request.from}`,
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
    reasons.push(`waits for an approval at another console than that of ${[...places].join(', ')}`);
  if (reasons.length === 0)
    reasons.push(`waits until ${consoles} people have approved at ${consoles} different consoles`);
  return {
    state: 'waits',
    reasons: [...reasons, ...excluded],
    people: morePeople > 0 ? others : able,
  };
}

/**
 * How many approvals there are of which no two share a person or a console: the largest matching. By the theorem of Konig,
 * that is also the least number of bad people and lying consoles that could have brought about all of `given`.
 */
function independent(given: readonly Given[]): number {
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

/**
 * The approval policy that `content` is, for a new file: it must have no flaws. Errors call the file `shown`. Throws `CONFIG`,
 * one line that names the field or test and the fix.
 */
export function readApprovalPolicy(content: string, shown: string): ApprovalPolicy {
  const policy = parseAcceptedPolicy(content, shown);
  checkFlawless(policy, shown);
  return policy;
}

/** Throws `CONFIG` for the first flaw. */
export function checkFlawless(policy: ApprovalPolicy, shown: string): void {
  for (const flaw of flawsOf(policy)) throw faultyFile(shown, flaw);
}

/**
 * Addresses with a wrong checksum, and tests that the rules decide otherwise than expected. A file that an earlier version has
 * accepted may have such flaws, and stays in force with them.
 */
export function* flawsOf(policy: ApprovalPolicy): Generator<Fault> {
  yield* checksumFaults(policy);
  for (const [index, test] of policy.tests.entries()) {
    const { decision, rule, verdicts } = judgeTest(policy, test);
    if (decision !== test.expect)
      yield {
        what: `tests[${index}] ("${test.name}") expects ${test.expect}, and the rules say ${decision}`,
        hint: `correct the test or the rules: ${rule === undefined ? explained(policy, verdicts, test.request.operation) : `"${rule}" allows the request`}`,
      };
  }
}

/** Why no rule allows the request. Rules for other operations say nothing about that. */
const explained = ({ rules }: ApprovalPolicy, verdicts: readonly RuleVerdict[], operation: string): string =>
  verdicts
    .filter((_, index) => rules[index]!.operation === operation)
    .map(({ rule, reasons }) => `"${rule}": ${reasons.join(', ')}`)
    .join('; ') || `there is no rule for ${operation}`;

function judgeTest(policy: ApprovalPolicy, { request, approvals, at, spent }: PolicyTest): Judgement {
  const { operation, from, client, key, name, kind, ...facts } = request;
  // A test calls its key by the name or by the id.
  const stored = key === undefined ? undefined : { name: isKeyName(key) ? key : null };
  const asked = {
    operation,
    from,
    client,
    key,
    ...namesOf(stored, operation, OPERATION_ROWS[operation].keyName === 'freed' ? null : name),
    messages: kind === undefined ? [] : [{ kind, facts }],
  };
  const given = Object.entries(approvals).flatMap(([person, places]) =>
    [...new Set(places)].map((place) => ({ person, console: place })),
  );
  return judge(policy, asked, given, {
    now: at === undefined ? undefined : new Date(at),
    spent: () => spent,
  });
}
