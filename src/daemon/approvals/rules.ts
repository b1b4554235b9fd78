/**
 * Judges requests by the rules of the approval policy. A rule refuses a request when one of its conditions does not hold,
 * or cannot be judged because something is not known. Otherwise it allows the request, once enough people have approved.
 */
import { approversOf, consolesOf, itemsOf } from '../../config/approval-checks.js';
import {
  type ApprovalPolicy,
  type PolicyTest,
  parseApprovalPolicy,
  type Rule,
} from '../../config/approval-policy.js';
import { faultyFile } from '../../config/json-file.js';
import { plainAddress } from '../../content/addresses.js';
import { sumOf, unitsOf } from '../../content/amount.js';
import type { Facts } from '../../content/kind.js';
import type { PartyName } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';

/** What rules see of a request. An `ApprovalRequest` with the name of its key is one. */
export interface JudgedRequest {
  readonly from: PartyName;
  readonly client?: string | undefined;
  readonly operation: string;
  /** Id of the key, hex. */
  readonly key?: string | undefined;
  /** What this party calls the key. */
  readonly keyName?: string | undefined;
  readonly messages: readonly Message[];
}

interface Message {
  readonly kind: string;
  readonly facts: Facts;
}

/** An approval that was checked, and whose time is not over. */
export interface Given {
  readonly person: string;
  readonly console: PartyName;
}

export interface Circumstances {
  /** Without a time, rules with hours refuse. */
  readonly now: Date | undefined;
  /** What was signed by a rule in the last 24 hours, as a decimal number. */
  readonly spent: (rule: string) => string;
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
  /** Who could still approve it. */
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
  readonly request: Pick<JudgedRequest, 'from'>;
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

type RuleJudgement = Omit<RuleVerdict, 'rule'> & { readonly people: readonly string[] };

function judgeBy(rule: Rule, asked: Case): RuleJudgement {
  const reasons = [...new Set(refusals(rule, asked))];
  return reasons.length > 0 ? { state: 'refuses', reasons, people: [] } : judgeApprovals(rule, asked);
}

/** Why the conditions of `rule` do not hold. */
function* refusals(rule: Rule, asked: Case): Generator<string> {
  const { request, policy, now } = asked;
  const { operation, messages } = request;
  if (operation !== rule.operation) {
    yield `${OTHER_OPERATION}${rule.operation}`;
    return;
  }
  yield* mustBeOne('party that asks', request.from, rule.from);
  yield* mustBeOne('client', request.client, rule.client);
  const { key, keyName = key } = request;
  if (key === undefined || !rule.key?.includes(key)) yield* mustBeOne('key', keyName, rule.key);
  if (rule.hours !== undefined && !isWithin(rule.hours, now))
    yield now === undefined
      ? 'the time is not known'
      : `it is for ${rule.hours.days.join(', ')}, ${rule.hours.from} to ${rule.hours.to} (${rule.hours.zone})`;
  if (operation !== 'sign') return;
  // Every condition would hold for each of no messages.
  if (messages.length === 0) yield 'there is nothing to sign';
  for (const message of messages) yield* refusalsOfMessage(rule, message, policy, now);
  yield* sumRefusals(rule, asked);
}

/** Facts that are one text each, with their names in reasons. */
const TEXTS = {
  function: 'function',
  type: 'type',
  user: 'user',
  host: 'server',
  namespace: 'namespace',
  issuer: 'issuer',
  subject: 'subject',
} as const;

function* refusalsOfMessage(
  rule: Rule,
  { kind, facts }: Message,
  { lists }: ApprovalPolicy,
  now: Date | undefined,
): Generator<string> {
  yield* mustBeOne('kind', kind, rule.kind);
  if (kind === 'digest' && rule.kind === undefined)
    yield 'nobody can read a bare digest, and the rule does not name its kind';
  yield* mustBeOne('asset', facts.asset, rule.asset === undefined ? undefined : [rule.asset]);
  if (rule.chain !== undefined && facts.chain !== rule.chain)
    yield facts.chain === undefined
      ? 'the chain is not known'
      : `the chain is ${facts.chain}, not ${rule.chain}`;
  // The token of an Ethereum-like chain could be called BTC.
  if (rule.asset !== undefined && rule.chain === undefined && facts.chain !== undefined)
    yield `the asset is on chain ${facts.chain}, and the rule names none`;
  for (const [field, title] of Object.entries(TEXTS) as [keyof typeof TEXTS, string][])
    yield* mustBeOne(title, facts[field], rule[field], lists);
  yield* mustBeOne('contract', facts.contract, rule.contract, lists, asAddress);
  yield* mustAllBe('recipient', facts.to, rule.to, lists, asAddress);
  yield* mustAllBe('name', facts.names, rule.names, lists, asName);
  yield* mustAllBe('audience', facts.audience, rule.audience, lists);
  if (facts.ca && !rule.ca) yield 'the certificate makes its holder a CA';
  if (rule.days !== undefined) {
    const days = daysOf(facts, now);
    if (days === undefined) yield 'how long it is valid is not known';
    else if (days > rule.days) yield `it is valid for ${days} days, and ${rule.days} are allowed`;
  }
}

/** How a condition is compared with a fact: both become texts that are the same where the condition allows the fact. */
interface Comparison {
  readonly allowed: (text: string) => string;
  readonly forms: (value: string) => readonly string[];
}
const exactly: Comparison = { allowed: (text) => text, forms: (value) => [value] };
const asAddress: Comparison = {
  allowed: (text) => plainAddress(text) ?? text,
  forms: (value) => [plainAddress(value) ?? value],
};
/** `*.example.com` stands for itself and for one label in place of the asterisk, as in certificates. */
const asName: Comparison = {
  allowed: (text) => text,
  forms: (name) => [name, name.replace(/^[\w-]+(?=\.)/, '*')],
};

/**
 * What each condition allows, with the items of lists. It is put together once: a list can be long, and so can the recipients
 * of a request that nobody has approved yet.
 */
const known = new WeakMap<readonly string[], ReadonlySet<string>>();

function allowedBy(
  condition: readonly string[],
  lists: ApprovalPolicy['lists'],
  { allowed }: Comparison,
): ReadonlySet<string> {
  const before = known.get(condition);
  if (before !== undefined) return before;
  const texts = new Set(itemsOf(condition, lists).map(allowed));
  known.set(condition, texts);
  return texts;
}

const seen = new WeakMap<readonly string[], ReadonlySet<string>>();

/** Each value once. All rules judge the same list of recipients, as long as the request waits. */
function distinct(values: readonly string[]): ReadonlySet<string> {
  const once = seen.get(values) ?? new Set(values);
  seen.set(values, once);
  return once;
}

const NO_LISTS: ApprovalPolicy['lists'] = new Map();

function* mustBeOne(
  title: string,
  value: string | undefined,
  allowed: readonly string[] | undefined,
  lists = NO_LISTS,
  comparison = exactly,
): Generator<string> {
  if (allowed === undefined) return;
  if (value === undefined) yield `the ${title} is not known`;
  else if (!comparison.forms(value).some((form) => allowedBy(allowed, lists, comparison).has(form)))
    yield `the ${title} ${shown(value)} is not ${shownAll(allowed)}`;
}

/** Tells the first that is not allowed. */
function* mustAllBe(
  title: string,
  values: readonly string[] | undefined,
  allowed: readonly string[] | undefined,
  lists: ApprovalPolicy['lists'],
  comparison = exactly,
): Generator<string> {
  if (allowed === undefined) return;
  if (values === undefined || values.length === 0) yield `there is no ${title}`;
  for (const value of distinct(values ?? []))
    for (const reason of mustBeOne(title, value, allowed, lists, comparison)) {
      yield reason;
      return;
    }
}

/** Texts of others. */
const shown = (text: string): string => (/^[-\w.:*/=@]{1,100}$/.test(text) ? text : quoted(text, 60));
const shownAll = (texts: readonly string[]): string =>
  texts.length > 5 ? `one of ${texts.length}` : texts.map(shown).join(', ');

const DAY_MILLIS = 24 * 60 * 60 * 1000;

/** How long a certificate or token is valid. */
const daysOf = ({ days, expires }: Facts, now: Date | undefined): number | undefined =>
  days ??
  (expires === undefined || now === undefined
    ? undefined
    : Math.ceil((expires * 1000 - now.getTime()) / DAY_MILLIS));

/** The sum of all messages. */
const amountOf = ({ messages }: JudgedRequest): string =>
  sumOf(messages.map(({ facts }) => facts.amount ?? '0'));

/** Amounts are those of the whole request. */
function* sumRefusals({ name, amount, fee, perDay }: Rule, { request, spent }: Case): Generator<string> {
  const { messages } = request;
  const isUnknown = (fact: 'amount' | 'fee'): boolean =>
    messages.some(({ facts }) => facts[fact] === undefined);
  if (fee !== undefined) {
    const cost = sumOf(messages.map(({ facts }) => facts.fee ?? '0'));
    if (isUnknown('fee')) yield 'the fee is not known';
    else if (unitsOf(cost) > unitsOf(fee)) yield `the fee ${cost} is above ${fee}`;
  }
  if (amount === undefined && perDay === undefined) return;
  if (isUnknown('amount')) {
    yield 'the amount is not known';
    return;
  }
  const sum = amountOf(request);
  if (amount !== undefined && unitsOf(sum) > unitsOf(amount)) yield `the amount ${sum} is above ${amount}`;
  if (perDay === undefined) return;
  const total = sumOf([sum, spent(name)]);
  if (unitsOf(total) > unitsOf(perDay))
    yield `the amount ${sum} would make ${total} in 24 hours, above ${perDay}`;
}

/** By time zone: to make one takes longer than to judge a request. */
const clocks = new Map<string, Intl.DateTimeFormat>();

function clockOf(zone: string): Intl.DateTimeFormat {
  // Otherwise a peer could propose one zone in millions of spellings.
  const timeZone = zone.toLowerCase();
  const clock =
    clocks.get(timeZone) ??
    new Intl.DateTimeFormat('en-GB', {
      timeZone,
      weekday: 'short',
      hour: '2-digit',
      minute: '2-digit',
      hourCycle: 'h23',
    });
  clocks.set(timeZone, clock);
  return clock;
}

/** Whether `now` is one of these hours at their place. */
function isWithin({ days, from, to, zone }: NonNullable<Rule['hours']>, now: Date | undefined): boolean {
  if (now === undefined) return false;
  const parts = new Map(
    clockOf(zone)
      .formatToParts(now)
      .map(({ type, value }) => [type, value]),
  );
  const time = `${parts.get('hour')}:${parts.get('minute')}`;
  const day = parts.get('weekday')?.toLowerCase();
  return days.some((each) => each === day) && from <= time && time < to;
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
    return refuse(`it needs ${approvals} approvals${who}, and only ${able.length} can be given`);
  if (policy.consoles.size < consoles)
    return refuse(`it needs ${consoles} consoles, and there are ${policy.consoles.size}`);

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
 * The approval policy that `content` is, if its rules decide the tests of the file as these expect. Errors call the file
 * `shown`. Throws `CONFIG`, one line that names the field or test and the fix.
 */
export function readApprovalPolicy(content: string, shown: string): ApprovalPolicy {
  const policy = parseApprovalPolicy(content, shown);
  for (const [index, test] of policy.tests.entries()) {
    const { decision, rule, verdicts } = judgeTest(policy, test);
    if (decision !== test.expect)
      throw faultyFile(shown, {
        what: `tests[${index}] ("${test.name}") expects ${test.expect}, and the rules say ${decision}`,
        hint: `correct one of them: ${rule === undefined ? explained(verdicts, test.request.operation) : `"${rule}" allows it`}`,
      });
  }
  return policy;
}

/** Why no rule allows it. Rules for other operations say nothing about that. */
const explained = (verdicts: readonly RuleVerdict[], operation: string): string =>
  verdicts
    .filter(({ reasons: [first] }) => !first?.startsWith(OTHER_OPERATION))
    .map(({ rule, reasons }) => `"${rule}": ${reasons.join(', ')}`)
    .join('; ') || `there is no rule for ${operation}`;

const OTHER_OPERATION = 'it is for ';

function judgeTest(policy: ApprovalPolicy, { request, approvals, at, spent }: PolicyTest): Judgement {
  const { operation, from, client, key, kind, ...facts } = request;
  const asked = {
    operation,
    from,
    client,
    key,
    keyName: key,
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
