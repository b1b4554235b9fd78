/**
 * Queries on a trace about limits. The model knows only what was signed, so it has two bounds for the used
 * part of a limit: what must count, and what may count.
 */
import { OWN } from './payment-trace.js';
import { DAY, EPOCH, gwei, rulesFor, tenths } from './state.js';
import {
  type ApprovalPolicy,
  type Budget,
  type Fact,
  type Message,
  partsOf,
  type Rule,
  type Trace,
} from './trace.js';

/** A limit of a rule or budget. `max` has the unit of the message's field `sum`. */
export interface Limit {
  /** The name of the rule or budget. */
  readonly rule: string;
  readonly isBudget: boolean;
  /** The rule whose payments count, or {@link ANY_BUDGET}. */
  readonly account: string;
  readonly to?: readonly string[] | undefined;
  readonly sum: 'amount' | 'fee';
  readonly period: 'day' | 'month';
  readonly zone: string;
  readonly max: number;
}

/** Every payment is in this account, because a budget counts what was paid, whenever the budget was made. */
const ANY_BUDGET = 'any budget';

export function limitsOf(owner: Budget & Partial<Rule>): Limit[] {
  const { name: rule, perDay, feesPerDay, perMonth, monthZone: zone = 'UTC' } = owner;
  const isBudget = owner.operation === undefined;
  const of = {
    rule,
    zone,
    isBudget,
    ...(isBudget ? { account: ANY_BUDGET, to: owner.to } : { account: rule }),
  };
  const all: Limit[] = [
    { ...of, sum: 'amount', period: 'day', max: tenths(perDay) },
    { ...of, sum: 'fee', period: 'day', max: gwei(feesPerDay) },
    { ...of, sum: 'amount', period: 'month', max: tenths(perMonth) },
  ];
  return all.filter(({ max }) => Number.isFinite(max));
}

export const budgetsOf = ({ budgets = [] }: ApprovalPolicy): Limit[] => budgets.flatMap(limitsOf);

export const allLimitsOf = (file: ApprovalPolicy): Limit[] => [
  ...file.rules.flatMap(limitsOf),
  ...budgetsOf(file),
];

/** Returns the accounts that a party charges at its gate. */
export const accountsAt = ({ rule }: Fact<'signing'>): string[] =>
  rule === undefined ? [] : [rule, ANY_BUDGET];

export const etherOf = ({ sum }: Pick<Limit, 'sum'>, size: number): string =>
  `${size / (sum === 'fee' ? 1e9 : 10)} ETH${sum === 'fee' ? ' of fees' : ''}`;

export const sizeOf = ({ sum, to }: Limit, message: Message): number =>
  partsOf(message).reduce(
    (total, part) => total + (to?.includes(part.payee!) === false ? 0 : (part[sum] ?? 0)),
    0,
  );

const calendars = new Map<string, Intl.DateTimeFormat>();

/** Returns the calendar month of a time in the form `2027-01`, so that months compare as strings. */
function monthAt(time: number, timeZone: string): string {
  if (!calendars.has(timeZone))
    calendars.set(timeZone, new Intl.DateTimeFormat('sv', { timeZone, year: 'numeric', month: '2-digit' }));
  return calendars.get(timeZone)!.format(EPOCH + time);
}

/** Whether something that was signed at `time` has not left the limit's period yet at `now`. */
const isInPeriod = ({ period, zone }: Limit, time: number, now: number): boolean =>
  period === 'day' ? time > now - DAY : monthAt(time, zone) >= monthAt(now, zone);

/** A signed request that all its honest signers have charged to the same totals. */
export interface Payment {
  readonly request: Fact<'requested'>;
  readonly message: Message;
  readonly accounts: readonly string[];
  /** For each transaction of the message that any quorum has signed before, the version with the highest fee. */
  readonly spedUp: readonly Message[];
  /** The moments at which the honest signers have passed their gates, in order. The list is never empty. */
  readonly gates: readonly Fact<'signing'>[];
}

function spedUpIn(trace: Trace, { message, n }: Fact<'requested'>): Message[] {
  const own = partsOf(message).filter(({ transaction }) => transaction);
  const signed = (own.length > 0 ? trace.all('requested', {}, n) : [])
    .filter(({ id, role }) => role !== 'payment request' && trace.last('effect', { id }, n))
    .flatMap((each) => partsOf(each.message));
  return own.flatMap(({ transaction, amount, payee }) =>
    signed
      .filter(
        (other) =>
          other.transaction?.nonce === transaction!.nonce && other.amount === amount && other.payee === payee,
      )
      .toSorted((a, b) => a.fee! - b.fee!)
      .slice(-1),
  );
}

/** Returns the payments in the order of their last gates. With `party`, only that party's gates count. */
export function signedPayments(trace: Trace, party?: string): Payment[] {
  const payments = trace.all('requested', { operation: 'sign' }).flatMap((request): Payment[] => {
    const { id, message } = request;
    const [signed] = trace.all('effect', { id });
    const attempts = signed ? trace.honest('signing', { id }, signed.n) : [];
    const quorum = String(attempts.at(-1)?.quorum);
    const gates = attempts
      .filter((each) => each === attempts.findLast((other) => other.party === each.party))
      .filter((each) => (party === undefined ? String(each.quorum) === quorum : each.party === party));
    const [first = [], ...others] = gates.map(accountsAt);
    const accounts = first.filter((account) => others.every((each) => each.includes(account)));
    return message && accounts.length > 0
      ? [{ request, message, accounts, spedUp: spedUpIn(trace, request), gates }]
      : [];
  });
  return payments.toSorted((a, b) => a.gates.at(-1)!.n - b.gates.at(-1)!.n);
}

/** Whether the chain can accept only one of the two messages, or of two of their parts. */
const areAlternatives = (one: Message, other: Message): boolean =>
  partsOf(one).some((a) =>
    partsOf(other).some((b) =>
      a.transaction ? a.transaction.nonce === b.transaction?.nonce : a.number === b.number,
    ),
  );

/**
 * Returns what the `chosen` payments must add to a limit. A message that is signed again, or a replacement,
 * adds only its excess over the earlier ones among `all` payments. A speed-up adds no amount, unless it is so
 * large that the rule could never have allowed it. Of its fee it adds the increase, whichever rule allowed the
 * original.
 */
export function totalOf(limit: Limit, chosen: readonly Payment[], all: readonly Payment[]): number {
  return chosen.reduce((total, payment) => {
    const earlier = all
      .slice(0, all.indexOf(payment))
      .filter(
        ({ accounts, message }) =>
          accounts.includes(limit.account) && areAlternatives(message, payment.message),
      )
      .map(({ message }) => sizeOf(limit, message));
    const free = payment.spedUp
      .filter(({ amount }) => limit.sum === 'fee' || limit.isBudget || amount <= limit.max)
      .reduce((sum, part) => sum + sizeOf(limit, part), 0);
    return total + Math.max(0, sizeOf(limit, payment.message) - Math.max(free, ...earlier));
  }, 0);
}

/** Whether a payment was charged to the limit's total, and wholly within the period that ends at `time`. */
export const fallsUnder = (limit: Limit, { accounts, gates }: Payment, time: number): boolean =>
  accounts.includes(limit.account) && isInPeriod(limit, gates[0]!.time, time);

/** Returns the honest signers whose machines still belong to the cluster at the trace position `end`. */
export const witnessesOf = (trace: Trace, { gates }: Payment, end: number): string[] =>
  gates.filter((gate) => trace.survives(gate, end)).map(({ party }) => party);

/** The time within which a party must answer. */
const ANSWER_MILLIS = 2_000;
/** The longest time from the start of an attempt to its gate. */
const ATTEMPT_MILLIS = 60_000;

/** Returns the last change of the connection between two parties, up to the time `end`. */
export function linkOf(trace: Trace, one: string, other: string, end: number): Fact<'link'> | undefined {
  const [party, peer] = one < other ? [one, other] : [other, one];
  return trace.all('link', { party, peer }).findLast(({ time }) => time <= end);
}

/** The time within which a new connection has brought all reports, and they are on the disk. */
const RELAY_MILLIS = 10_000;

/**
 * Returns the honest parties that must know of a payment at the trace position `end`, even if none of its
 * signers survives. A party learns of it when it connects to one that knows of it.
 */
export function informedOf(trace: Trace, { gates }: Payment, end: number): string[] {
  if (trace.actions(end).some((action) => action === 'fail-disk' || action === 'jump-clock')) return [];
  const informed = gates.map(({ party, n, time }) => ({ party, n, time }));
  const knows = (party: string, at: Pick<Fact, 'n' | 'time'>): boolean =>
    informed.some((each) => each.party === party && each.time < at.time && trace.survives(each, at.n));
  for (const link of trace.all('link', { isUp: true }, end)) {
    const pair = [link.party, link.peer];
    const time = link.time + RELAY_MILLIS;
    if (!pair.every((party) => trace.isHonest(party)) || !pair.some((party) => knows(party, link))) continue;
    if (answerEachOther(trace, pair, link.time + ANSWER_MILLIS + 1, time))
      informed.push(...pair.map((party) => ({ party, n: link.n, time })));
  }
  return trace.cast.parties.filter((party) => knows(party, trace.facts[end]!));
}

/** Whether all these parties answer each other in time, from shortly before `from` until `to`. */
export function answerEachOther(trace: Trace, parties: readonly string[], from: number, to: number): boolean {
  const since = from - ANSWER_MILLIS;
  const isSlow = trace
    .all('slow')
    .some(
      ({ party, peer = party, time, until }) =>
        parties.includes(party) && parties.includes(peer) && time <= to && until >= since,
    );
  const isConnected = (party: string, peer: string): boolean => {
    const last = linkOf(trace, party, peer, to);
    return last?.isUp === true && last.time <= since;
  };
  return (
    !isSlow && parties.every((party) => parties.every((peer) => peer <= party || isConnected(party, peer)))
  );
}

const attemptOf = ({ request, gates }: Payment): readonly [number, number] => [
  Math.max(request.time, gates[0]!.time - ATTEMPT_MILLIS),
  gates.at(-1)!.time,
];

/**
 * Whether the conditions of G7 hold for two payments: their quorums share an honest party that applies the
 * rules, or such parties of both quorums answer each other. An honest signer of the earlier one must survive.
 */
export function areJointlyLimited(trace: Trace, earlier: Payment, later: Payment): boolean {
  const witnesses = witnessesOf(trace, earlier, later.gates.at(-1)!.n);
  const signers = later.gates.map(({ party }) => party);
  if (witnesses.length === 0) return false;
  if (earlier.gates.some(({ party }) => signers.includes(party))) return true;
  const [[began, ended], [from, to]] = [attemptOf(earlier), attemptOf(later)];
  return answerEachOther(trace, [...witnesses, ...signers], ended < from ? from : Math.min(began, from), to);
}

/** Returns the payments that a request certainly replaces by one with other fees. */
function bumpedBy(
  trace: Trace,
  payments: readonly Payment[],
  { message, role, n }: Fact<'requested'>,
): Payment[] {
  if (message?.transaction === undefined) return [];
  // A payment's replacement carries its original. Of other transactions, only limited ones are kept as proof.
  const isKept = ({ gates: [gate], accounts }: Payment): boolean =>
    role === 'replacement' ||
    allLimitsOf(trace.last('policy', { party: gate!.party }, gate!.n)!.file).some(({ account }) =>
      accounts.includes(account),
    );
  const earlier = payments.filter(
    (each) => areAlternatives(message, each.message) && trace.last('tracked', { id: each.request.id }, n),
  );
  const isBumped = (each: Payment | undefined): boolean =>
    each?.message.transaction?.payment === message.transaction?.payment;
  return isBumped(earlier.at(-1)) && isKept(earlier.at(-1)!) ? earlier.filter(isBumped) : [];
}

/** A limit judges only what raises its total. Neither a cancellation nor a speed-up raises an amount. */
function addsNothing(trace: Trace, limit: Limit, request: Fact<'requested'>): boolean {
  const { message } = request;
  if (limit.sum !== 'amount' || message === undefined) return false;
  const size = sizeOf(limit, message);
  const isOutside = ({ payee }: Message): boolean => payee === OWN || limit.to?.includes(payee!) === false;
  if (size === 0 && partsOf(message).every(isOutside)) return true;
  return (limit.isBudget || size <= limit.max) && bumpedBy(trace, signedPayments(trace), request).length > 0;
}

/** Amounts are stored in slots of ten minutes, and totals are computed once a minute. */
const EXPIRY_SLACK_MILLIS = 11 * 60_000;
/** After these actions, a party may count a request for which it has never passed its gate. */
const INTERRUPTS_COUNTING = ['crash', 'fail-disk'];

/**
 * Returns the most that the parties may count towards a limit at some time from `from` to the moment `at`,
 * if they also count the requests for which `isAdded` is true.
 *
 * A request may count once a party has passed its gate, and counts once however often it is tried. It may
 * count from the time of its newest replacement. A fee bump of the latest signed transaction of a nonce may
 * add only the excess of its fee.
 */
export function mostCounted(
  trace: Trace,
  limit: Limit,
  from: number,
  at: Pick<Fact, 'n' | 'time'>,
  isAdded: (request: Fact<'requested'>) => boolean = () => false,
): number {
  const isInterrupted = trace.actions(at.n).some((action) => INTERRUPTS_COUNTING.includes(action));
  const slack = limit.period === 'day' ? EXPIRY_SLACK_MILLIS : 0;
  const payments = signedPayments(trace);
  const requests = trace.all('requested', { operation: 'sign' }, at.n);
  const countsFrom = ({ id }: Fact<'requested'>): number | undefined =>
    isInterrupted
      ? (trace.last('effect', { id })?.time ?? at.time)
      : trace.all('signing', { id }).findLast((gate) => accountsAt(gate).includes(limit.account))?.time;
  return requests.reduce((total, request) => {
    const { message } = request;
    if (message === undefined) return total;
    const isAlternative = (other: { message?: Message | undefined }): boolean =>
      message.transaction !== undefined &&
      other.message !== undefined &&
      areAlternatives(message, other.message);
    const mayCount =
      countsFrom(request) !== undefined &&
      [request, ...requests.filter(isAlternative)]
        .map(countsFrom)
        .some((time) => time !== undefined && isInPeriod(limit, time + slack, from));
    if (!(mayCount || isAdded(request))) return total;
    const bumped = bumpedBy(trace, payments, request)
      .filter((each) => each.accounts.includes(limit.account))
      .map((each) => sizeOf(limit, each.message));
    return total + Math.max(0, sizeOf(limit, message) - Math.max(0, ...bumped));
  }, 0);
}

/** Of these facts, returns the last of each party before the position `start`, and all later ones. */
const inForceFrom = <T extends Fact>(start: number, facts: readonly T[]): T[] =>
  facts.filter(
    (each) => !facts.some((next) => next.party === each.party && next.n > each.n && next.n < start),
  );

/**
 * Whether a budget, or a limit of a rule with approvers, may lack room for this amount at some time from `from`
 * to `at`. Signings that have not passed a gate yet may have taken the room as well.
 */
export const mayExceedBudget = (trace: Trace, amount: number, from: Fact, at: Fact): boolean =>
  inForceFrom(from.n, trace.all('policy', {}, at.n))
    .flatMap(({ file }) =>
      allLimitsOf({ ...file, rules: file.rules.filter(({ approvals }) => approvals > 0) }),
    )
    .some(
      (limit) =>
        amount + mostCounted(trace, limit, from.time, at, ({ role }) => role !== 'payment request') >
        limit.max,
    );

interface FitOptions {
  /** Selects further requests that are counted. */
  readonly isRival?: (other: Fact<'requested'>) => boolean;
  /** If true, the rules do not matter. */
  readonly onlyBudgets?: boolean;
  /** The default is the creation of the request. */
  readonly since?: Fact | undefined;
}

/** Whether a rule that needs no approvers certainly allows the request from `since` until `at`, at every honest party. */
export function fits(
  trace: Trace,
  request: Fact<'requested'>,
  at: Pick<Fact, 'n' | 'time'>,
  { isRival = () => false, onlyBudgets = false, since = request }: FitOptions = {},
): boolean {
  const [{ key = '' }, { time, n }] = [request, since];
  const names = inForceFrom(n, trace.honest('key', { key }, at.n)).map(
    ({ attributes }) => attributes?.name ?? key,
  );
  const isAdded = (other: Fact<'requested'>): boolean => other === request || isRival(other);
  const hasRoom = (limit: Limit): boolean =>
    addsNothing(trace, limit, request) || mostCounted(trace, limit, time, at, isAdded) <= limit.max;
  return (
    trace.cast.approval === 'policy' &&
    !trace.actions(at.n).includes('jump-clock') &&
    names.every((name) => name === key) &&
    inForceFrom(n, trace.honest('policy', {}, at.n)).every(
      ({ file }) =>
        budgetsOf(file).every(hasRoom) &&
        (onlyBudgets ||
          rulesFor(file, request, key, time).some(
            (rule) => rule.approvals === 0 && limitsOf(rule).every(hasRoom),
          )),
    )
  );
}
