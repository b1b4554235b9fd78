/**
 * Checks limits in both directions: nothing beyond a limit is signed (G7), and a payment that fits is neither
 * denied nor stuck (G8).
 */
import { questionsAbout, rejectionsOf, requestsFor, spellingsOf } from './decision-state.js';
import type { Check } from './guarantees.js';
import {
  accountsAt,
  allLimitsOf,
  answerEachOther,
  areJointlyLimited,
  budgetsOf,
  etherOf,
  fallsUnder,
  fits,
  informedOf,
  type Limit,
  limitsOf,
  linkOf,
  mostCounted,
  type Payment,
  signedPayments,
  sizeOf,
  totalOf,
  witnessesOf,
} from './limit-state.js';
import { holdersOf, quorumsOf, rulesAt, sharingOf } from './state.js';
import { type Fact, partsOf, type Trace } from './trace.js';

/** Returns all limits in the approval policy of a party at this moment. */
const limitsAt = (trace: Trace, { party, n }: Fact): Limit[] =>
  allLimitsOf(trace.last('policy', { party }, n)!.file);

/**
 * Yields each limit that a payment exceeds together with earlier `payments`. Two payments are added up only
 * if `areJoint` is true for them.
 */
function* excesses(
  trace: Trace,
  payments: readonly Payment[],
  areJoint: (earlier: Payment, later: Payment) => boolean,
  ofBudgets: boolean,
): Iterable<readonly [Fact<'signing'>, string]> {
  for (const [i, payment] of payments.entries()) {
    const gate = payment.gates.at(-1)!;
    for (const limit of limitsAt(trace, gate).filter(({ isBudget }) => isBudget === ofBudgets)) {
      if (!fallsUnder(limit, payment, gate.time) || totalOf(limit, [payment], payments) === 0) continue;
      const joint = [payment];
      for (const earlier of payments.slice(0, i).toReversed())
        if (fallsUnder(limit, earlier, gate.time) && joint.every((later) => areJoint(earlier, later)))
          joint.push(earlier);
      // Any signer of a concurrent payment may have been the last to judge, and may have another policy.
      const isSame = ({ account, sum, period }: Limit): boolean =>
        account === limit.account && sum === limit.sum && period === limit.period;
      const max = Math.max(
        ...joint
          .filter(({ gates }) => gates.at(-1)!.n > payment.request.n)
          .flatMap((each) => each.gates.map((at) => limitsAt(trace, at).find(isSame)?.max ?? Infinity)),
      );
      const total = totalOf(limit, joint, payments);
      if (total > max)
        yield [
          gate,
          `signs ${etherOf(limit, total)} in a ${limit.period}, under a ${ofBudgets ? 'budget' : 'limit'} of ${etherOf(limit, max)}`,
        ];
    }
  }
}

/** The rules judge such a payment request together with the other rows of its call, at any party. */
function isPartOfFile(trace: Trace, { role, message, n }: Fact<'requested'>): boolean {
  const rows = role === 'payment request' ? partsOf(message) : [];
  const own = rows.reduce((sum, { amount }) => sum + amount, 0);
  return rows.some(({ transaction }) =>
    trace.all('invoiced', { payment: transaction!.payment }, n).some(({ sum }) => sum > own),
  );
}

const isIgnored = (trace: Trace, party: string, peer: string, end: number): boolean =>
  trace.all('ignores', { party, peer }, end).some((each) => trace.survives(each, end));

/** Returns the parties that have reported too much, and were not ignored at the request or its verdict. */
const liarsAt = (trace: Trace, { party, n }: Fact, request: Fact<'requested'>): string[] =>
  trace
    .all('overstates', {}, n)
    .flatMap((liar) =>
      [request.n, n].every((end) => isIgnored(trace, party, liar.party, end)) ? [] : liar.party,
    );

/** Yields each case in which a payment fits the limits, and yet is denied or left to approvers. */
function* unfairVerdicts(trace: Trace): Iterable<readonly [Fact<'denied' | 'shown'>, Fact<'requested'>]> {
  for (const fact of [...trace.honest('denied'), ...trace.honest('shown')]) {
    const request = trace.honest('requested', { id: fact.id, key: 'treasury', operation: 'sign' })[0];
    if (request === undefined || isPartOfFile(trace, request)) continue;
    // A party that was cut off can judge a request once more before it hears that others have signed it. The
    // totals then contain the payment itself, and the verdict holds nothing up.
    if (request.role !== 'payment request' && trace.last('effect', { id: fact.id }, fact.n)) continue;
    // A requester that denies its own payment leaves out all rules, so only its own verdict says anything.
    const isForRecord =
      request.role === 'payment request' &&
      trace.last('denied', { id: fact.id, party: request.party }, fact.n);
    if (isForRecord && fact.party !== request.party) continue;
    // A budget must not be the cause of a denial while it has room, also if the payment needs approvers.
    const onlyBudgets = fact.type === 'denied' && /Over \S+( month's)? budget/.test(fact.reason);
    // Once people were asked, the room of an automatic rule no longer matters (G5).
    // The holders store that before the request exists. So it can outlive the crash of a file's leader, or a
    // cancellation in between.
    const wasCalledOff = (id: string): boolean =>
      trace
        .all('told', { id }, request.n)
        .some(({ cause }) => cause === 'cancelled' || cause === 'withdrawn');
    const wasAsked = request.ids
      ?.flatMap((id) => spellingsOf(trace, id))
      .some(
        (id) =>
          questionsAbout(trace, { id }, request.n).length > 0 ||
          // An approver can also reject a payment that was about to be signed automatically.
          requestsFor(trace, { id }, 'signing', request.n).some(
            (each) => rejectionsOf(trace, each, request.n)[0],
          ) ||
          trace
            .all('invoiced', { id }, request.n)
            .some(
              ({ sum, amount }) =>
                (sum > amount || wasCalledOff(id)) &&
                requestsFor(trace, { id }, 'signing', request.n).length === 0,
            ),
      );
    // A payment may have been found to need people long before it gets its request.
    const [call] = fact.type === 'shown' ? trace.all('invoiced', { id: request.ids?.[0] ?? '' }) : [];
    if ((wasAsked && !onlyBudgets) || !fits(trace, request, fact, { onlyBudgets, since: call })) continue;
    // A recovered party waits for the report of a peer that is cut off, or of a liar until that is ignored.
    // Meanwhile it denies only its own requests, or plans its payments under a rule with approvers.
    const judges = request.role === 'payment request' ? [fact.party, request.party] : [fact.party];
    const isKeptWaiting =
      judges.some((party) => trace.last('lost', { party }, fact.n)) &&
      (fact.type === 'shown' ||
        (fact.party === request.party && fact.reason.includes('has the totals of its peers'))) &&
      (trace.actions(fact.n).some((action) => ['partition', 'lock-key', 'kill', 'unwell'].includes(action)) ||
        trace
          .all('step', { action: 'misreport' }, fact.n)
          .some(({ party }) => !isIgnored(trace, fact.party, party, request.n)));
    if (!isKeptWaiting) yield [fact, request];
  }
}

/** The actions after which a quorum whose members answer each other must be able to pay at once. */
const OUTAGES = [
  ...[
    'pay',
    'burst',
    'repeat',
    'sign-text',
    'approve',
    'back-up',
    'send',
    'speed-up',
    'misreport',
    'ignore-totals',
  ],
  ...['kill', 'kill-at-gate', 'crash', 'restart', 'partition', 'lock-key', 'delay'],
];
const PROMPT_MILLIS = 60_000;

function* clusterExcesses(trace: Trace, ofBudgets: boolean): ReturnType<Check> {
  const areJoint = (earlier: Payment, later: Payment): boolean => areJointlyLimited(trace, earlier, later);
  for (const [gate, text] of excesses(trace, signedPayments(trace), areJoint, ofBudgets))
    yield [gate, `the cluster ${text}`];
}

/** This bound also holds where the conditions for the limit of the cluster are not met. */
function* partyExcesses(trace: Trace, ofBudgets: boolean): ReturnType<Check> {
  const all = signedPayments(trace);
  const isRemembered = (earlier: Payment, { gates: [gate] }: Payment): boolean =>
    trace.survives(earlier.gates[0]!, gate!.n) ||
    all.some((each) => each.request === earlier.request && witnessesOf(trace, each, gate!.n).length > 0);
  for (const party of trace.cast.parties)
    for (const [gate, text] of excesses(trace, signedPayments(trace, party), isRemembered, ofBudgets))
      yield [gate, `${party} ${text}`];
}

export const LIMIT_CHECKS = {
  'G7 limit of the cluster': (trace) => clusterExcesses(trace, false),

  'G7 limit of a party': (trace) => partyExcesses(trace, false),

  /** A budget holds for all decoded amounts in its period, also from before it was added or edited. */
  'G7 budget': (trace) => [...clusterExcesses(trace, true), ...partyExcesses(trace, true)],

  /** Reservations may make a request wait, but must not deny it. */
  *'G8 fitting payment'(trace) {
    for (const [fact, request] of unfairVerdicts(trace)) {
      if (liarsAt(trace, fact, request).length > 0) continue;
      const how = fact.type === 'denied' ? `denies it: ${fact.reason}` : 'asks approvers';
      yield [fact, `a payment fits the limits, and ${fact.party} ${how}`];
    }
  },

  /** A false report may use a limit up until it is ignored, but the denial must name its author. */
  *'G8 false report'(trace) {
    for (const [fact, request] of unfairVerdicts(trace)) {
      const liars = liarsAt(trace, fact, request);
      if (fact.type !== 'denied' || liars.length === 0) continue;
      const [, reporters = ''] = fact.reason.split('of the total, ');
      if (!liars.some((liar) => reporters.includes(liar)))
        yield [fact, `${fact.party} does not name the false report of ${liars}: ${fact.reason}`];
    }
  },

  *'G8 fail-over'(trace) {
    for (const fact of trace.honest('failed-over'))
      if (fact.rise > 0) yield [fact, `${fact.party} counts a message twice after a fail-over`];
  },

  *'G8 old copy'(trace) {
    for (const fact of trace.honest('restored'))
      if (!fact.problems.some((text) => text.includes('old copy')))
        yield [fact, `${fact.party} runs on an old copy of its state folder, and does not say so`];
      else if (fact.servesClients) yield [fact, `${fact.party} runs on an old copy, and serves its clients`];
  },

  /**
   * A payment that fits the limits must be signed promptly if a quorum is reachable. Neither an outage nor an
   * ignored party may block it.
   */
  *'G8 prompt payment'(trace) {
    for (const request of trace.honest('requested', { operation: 'sign', key: 'treasury' })) {
      const { id, party, time, n } = request;
      const called = trace.last('called', { call: trace.all('accepted', { id })[0]?.call ?? -1 });
      const late = trace.facts.find((each) => each.time > time + PROMPT_MILLIS);
      if (!called || !late || trace.last('effect', { id }, late.n)) continue;
      // Only when all faults have stopped is a recovery certainly over, and a dishonest party cooperative.
      const isRepaired = trace.last('status', {}, n) !== undefined;
      const isRecovered = isRepaired && trace.all('lost').length === 1;
      const isCalm = trace
        .actions(late.n)
        .every((action) => OUTAGES.includes(action) || (action === 'lose-and-restore' && isRecovered));
      const isSteady = !trace.all('link', { isUp: false }, late.n).some((each) => each.n > n);
      const isOpen = (other: Fact<'requested'>): boolean => !trace.last('answered', { id: other.id }, n);
      if (!isCalm || !isSteady || !fits(trace, request, late, { isRival: isOpen })) continue;
      const { policy } = sharingOf(trace, 'treasury', n)!;
      // The initiator may choose any party that it reaches, so all of those must reach each other.
      const reachable = holdersOf(policy).filter(
        (peer) => peer === party || linkOf(trace, party, peer, late.time)?.isUp,
      );
      const quorum = (called.quorum ? [called.quorum] : quorumsOf(policy)).find(
        (each) => each.includes(party) && each.every((member) => reachable.includes(member)),
      );
      const signers = called.quorum ?? reachable;
      const isUndisturbed = (liar: string): boolean =>
        !trace.last('step', { party: liar, action: 'misreport' }, late.n) ||
        signers.every((each) => (each === liar ? isRepaired : isIgnored(trace, each, liar, n)));
      if (
        quorum &&
        trace.cast.dishonest.every(isUndisturbed) &&
        answerEachOther(trace, reachable, time, time + PROMPT_MILLIS)
      )
        yield [late, `a payment fits the limits, and ${quorum} have not signed it after a minute`];
    }
  },

  /** After all faults have stopped, the parties must show the same figure, and it must be right. */
  *'G8 one figure'(trace) {
    const payments = signedPayments(trace);
    for (const figure of trace.honest('figure')) {
      const { party, rule, sum, period, used, time, n } = figure;
      const limit = limitsAt(trace, figure).find(
        (each) => each.rule === rule && each.sum === sum && each.period === period,
      )!;
      const shows = `${party} shows ${etherOf(limit, used)} as used in the ${period}`;
      const remembered = payments.filter(
        (each) =>
          each.gates.at(-1)!.n < n &&
          fallsUnder(limit, each, time) &&
          (witnessesOf(trace, each, n).length > 0 || informedOf(trace, each, n).includes(party)),
      );
      const least = totalOf(limit, remembered, payments);
      // G7 needs the party's clock to be right, or else those of all its peers.
      const wrongClocks = new Set(trace.all('step', { action: 'jump-clock' }, n).map((each) => each.party));
      if (wrongClocks.has(party) && wrongClocks.size > 1) continue;
      if (used < least) yield [figure, `${shows}, but ${etherOf(limit, least)} were signed`];
      // A payment that was counted with a wrong clock may count for longer.
      if (trace.actions().includes('jump-clock')) continue;
      const most = mostCounted(trace, limit, time, figure);
      if (used > most) yield [figure, `${shows}, but at most ${etherOf(limit, most)} can have been signed`];
      // Reports are relayed only on new connections. So a request that no surviving party has counted may be
      // missing from the figures of some parties.
      const isOrphaned = (gate: Fact<'signing'>): boolean =>
        accountsAt(gate).includes(limit.account) &&
        !trace.survives(gate, n) &&
        !payments.some(
          (each) =>
            each.request.id === gate.id &&
            each.accounts.includes(limit.account) &&
            witnessesOf(trace, each, n).length > 0,
        );
      if (trace.all('signing', {}, n).some(isOrphaned)) continue;
      const other = trace.honest('figure', { rule, sum, period }, n).find((each) => each.time === time);
      if (other && other.used !== used)
        yield [figure, `${shows}, and ${other.party} shows ${etherOf(limit, other.used)}`];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;

/**
 * Describes the ways in which a run has pressed on limits. A limit is *reached* when a payment is requested
 * that does not fit beside those that are signed while it is open, or earlier.
 */
export function pressuresOf(trace: Trace): string[] {
  const payments = signedPayments(trace);
  const pressures = trace.all('requested', { operation: 'sign' }).flatMap((request) => {
    const { id, party, message, time, n } = request;
    if (!message || !trace.last('policy', { party }, n)) return [];
    const end = trace.last('answered', { id }) ?? trace.last('unsigned', { id }) ?? request;
    const budgets = budgetsOf(trace.last('policy', { party }, n)!.file);
    return [...rulesAt(trace, request, request).flatMap(limitsOf), ...budgets].flatMap((limit) => {
      const others = payments.filter(
        (each) => each.request !== request && each.gates[0]!.n < end.n && fallsUnder(limit, each, time),
      );
      const [used, size] = [totalOf(limit, others, payments), sizeOf(limit, message)];
      if (size > limit.max || used + size <= limit.max) return [];
      const quorums = others.map(({ gates }) => gates[0]!.quorum);
      const circumstances = {
        [`of ${limit.sum}s per ${limit.period}`]: true,
        'of a budget': limit.isBudget,
        'of a budget, by several rules':
          limit.isBudget && new Set(others.map(({ gates }) => gates[0]!.rule)).size > 1,
        'used in full': used === limit.max,
        'by several quorums': new Set(quorums.map(String)).size > 1,
        'by quorums that do not meet': quorums.some((one) =>
          quorums.some((other) => !one.some((each) => other.includes(each))),
        ),
        'by concurrent payments': others.some(({ gates }) => gates.at(-1)!.n > n),
        'during an outage': !answerEachOther(trace, trace.cast.parties, time, time),
        'after the loss of a machine': others.some(({ gates }) => gates.some((at) => !trace.survives(at, n))),
        'with false reports': trace.actions(end.n).includes('misreport'),
        'with a dishonest signer': quorums.flat().some((each) => !trace.isHonest(each)),
        [`again in a later ${limit.period}`]: payments.some(
          (each) => each.accounts.includes(limit.account) && !fallsUnder(limit, each, time),
        ),
      };
      return ['any limit', ...Object.keys(circumstances).filter((name) => Reflect.get(circumstances, name))];
    });
  });
  return [...new Set(pressures)];
}
