/**
 * The conditions of a rule: who asks, for which key, when, and what is signed. A condition that cannot be judged, because
 * something is not known, does not hold.
 */
import { itemsOf } from '../../config/approval-checks.js';
import type { ApprovalPolicy, Rule } from '../../config/approval-policy.js';
import { plainAddress } from '../../content/addresses.js';
import { sumOf, unitsOf } from '../../content/amount.js';
import { hasWrongChecksum } from '../../content/checksums.js';
import type { Facts } from '../../content/kind.js';
import { ANY_PURPOSE, purposeName, TLS_PURPOSES } from '../../content/purposes.js';
import type { PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { quoted } from '../../core/untrusted.js';

/** What conditions see of a request. */
export interface ReadRequest {
  readonly from: PartyName;
  readonly client?: string | undefined;
  readonly operation: string;
  /** Id of the key, hex. */
  readonly key?: string | undefined;
  /** The name by which this party judges the key: see `namesOf`. */
  readonly keyName?: string | undefined;
  readonly messages: readonly Message[];
}

interface Message {
  readonly kind: string;
  readonly facts: Facts;
}

/** A request with all that conditions judge it by. */
export interface ConditionsCase {
  readonly policy: ApprovalPolicy;
  readonly request: ReadRequest;
  /** Without a time, rules with hours refuse. */
  readonly now: Date | undefined;
  /** What counts for a rule of the last 24 hours, as a decimal number. */
  readonly spent: (rule: string) => string;
}

/** The reason of a rule for another operation begins with this. */
export const OTHER_OPERATION = 'it is for ';

/** Why the conditions of `rule` do not hold. */
export function* refusals(rule: Rule, asked: ConditionsCase): Generator<string> {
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
  yield* nameRefusals(rule, facts, lists);
  yield* purposeRefusals(rule, facts);
  yield* mustAllBe('audience', facts.audience, rule.audience, lists);
  if (facts.ca && !rule.ca) yield 'the certificate makes its holder a CA';
  if (rule.days !== undefined) {
    const days = daysOf(facts, now);
    if (days === undefined) yield 'how long it is valid is not known';
    else if (days > rule.days)
      yield `it is valid for ${days} days${days === (facts.days ?? days) ? '' : ' from now'}, and ${rule.days} are allowed`;
  }
}

/** A certificate for `*.example.com` passes for every host there, also for those of others. So a rule must ask for that. */
function* nameRefusals(rule: Rule, { names }: Facts, lists: ApprovalPolicy['lists']): Generator<string> {
  if (rule.names === undefined) return;
  yield* mustAllBe('name', names, rule.names, lists, asName);
  const wildcard = rule.wildcards ? undefined : names?.find((name) => name.startsWith('*.'));
  if (wildcard !== undefined) yield `the name ${shown(wildcard)} is a wildcard, and the rule allows none`;
}

/** A CA is exempt: it can issue certificates for every purpose. */
function* purposeRefusals(rule: Rule, { purposes, ca }: Facts): Generator<string> {
  if (ca || (rule.purposes === undefined && !purposes?.length)) return;
  yield* mustAllBe('purpose', purposes, rule.purposes ?? TLS_PURPOSES, NO_LISTS, asPurpose);
}

/** How a condition is compared with a fact: both become texts that are the same where the condition allows the fact. */
interface Comparison {
  readonly allowed: (text: string, lists: ApprovalPolicy['lists']) => readonly string[];
  readonly forms: (value: string) => readonly string[];
}
const exactly: Comparison = { allowed: (text) => [text], forms: (value) => [value] };
/** An address with a wrong checksum, which a policy in force may have, allows nothing: it is probably mistyped. */
const asAddress: Comparison = {
  allowed: (text, lists) => (isMistyped(lists, text) ? [] : [plainAddress(text) ?? text]),
  forms: (value) => [plainAddress(value) ?? value],
};
/** Computed once for each file, because a hundred rules can name one long list. */
const isMistyped = memoized((_file: ApprovalPolicy['lists'], text: string) => hasWrongChecksum(text));
/** `*.example.com` stands for one label in place of the asterisk, as in certificates. */
const asName: Comparison = {
  allowed: (text) => [text],
  forms: (name) => [name, name.replace(/^[\w-]+(?=\.)/, '*')],
};
/** A certificate for any purpose serves TLS, too. Other purposes must be named: it cannot answer about revocation, for one. */
const asPurpose: Comparison = {
  allowed: (text) =>
    purposeName(text) === ANY_PURPOSE ? [ANY_PURPOSE, ...TLS_PURPOSES] : [purposeName(text)],
  forms: (purpose) => [purposeName(purpose)],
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
  const texts = new Set(itemsOf(condition, lists).flatMap((text) => allowed(text, lists)));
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

/** A certificate that begins now by the clock of its author may begin so much later by the clock of this party. */
const CLOCK_MILLIS = 5 * 60 * 1000;

/** How long a certificate or token is valid: the larger of its lifetime and the time that is left. */
function daysOf({ days, expires }: Facts, now: Date | undefined): number | undefined {
  if (expires === undefined) return days;
  if (now === undefined) return undefined;
  const left = expires * 1000 - now.getTime();
  return days === undefined
    ? Math.ceil(left / DAY_MILLIS)
    : Math.max(days, Math.ceil((left - CLOCK_MILLIS) / DAY_MILLIS));
}

/** The sum of all messages. */
export const amountOf = ({ messages }: ReadRequest): string =>
  sumOf(messages.map(({ facts }) => facts.amount ?? '0'));

/** Amounts are those of the whole request. */
function* sumRefusals(
  { name, amount, fee, perDay }: Rule,
  { request, spent }: ConditionsCase,
): Generator<string> {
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
