/** Checks that a party which is unwell stops nobody (G8), in histories that have no other failure. */
import type { Check } from './guarantees.js';
import { dueAt, paymentsIn } from './invoice-guarantees.js';
import { holdersOf, satisfies, sharingOf } from './state.js';
import type { Fact, Trace } from './trace.js';

const PROMPT_MILLIS = 60_000;
/** After this long, a request must have left a signer that is unwell. */
const NOTICE_MILLIS = 15_000;
/** A signer that exits is restarted after this long, and keeps its place once. */
const RESTART_MILLIS = 10_000;

const CALM = ['unwell', 'invoice', 'repeat-invoice', 'sign-text', 'refresh', 'change-policy', 'keygen'];

/** Returns the party that is unwell, if nothing else goes wrong, and the others can sign without it. */
function unwellIn(trace: Trace): Fact<'unwell'> | undefined {
  const unwell = trace.last('unwell');
  if (unwell === undefined || trace.cast.approval !== 'policy') return undefined;
  const { policy } = sharingOf(trace, 'treasury')!;
  const healthy = holdersOf(policy).filter((party) => party !== unwell.party);
  return satisfies(healthy, policy) && trace.actions().every((each) => CALM.includes(each))
    ? unwell
    : undefined;
}

/** Yields the healthy parties' calls for payments that need nobody from `due` on, with their requests. */
function* duePayments(trace: Trace, unwell: Fact<'unwell'>) {
  for (const invoiced of trace.all('invoiced')) {
    const { id, party, time, sum } = invoiced;
    const calls = trace.all('invoiced', { id });
    // The party that is unwell may be slow with the payments that it leads.
    if (calls[0] !== invoiced || time > unwell.until || !trace.last('told', { id })) continue;
    if (calls.some((each) => each.party === unwell.party)) continue;
    const rows = trace.all('invoiced', { party, sum }).filter((each) => each.time === time);
    if (trace.last('invoice refused', { call: invoiced.call, code: 'DISAGREEMENT' })) continue;
    const asked = trace
      .all('requested', { role: 'payment request' })
      .filter((each) => rows.some(({ payment }) => paymentsIn(each).includes(payment)));
    const due = Math.max(time, ...rows.map((each) => dueAt(trace, each)?.time ?? Infinity));
    // A console confirms an approval, and passes it on, only when its disk has it.
    const givenThere = asked.flatMap(({ id }) => trace.all('approved', { id, party: unwell.party }));
    const isUnconfirmed =
      ['slow', 'full'].includes(unwell.how) && givenThere.some((each) => each.time >= unwell.time);
    // A full disk never gets it, and the approver sees an error.
    if (isUnconfirmed && unwell.how === 'full') continue;
    // A change of the policy voids the approvals so far.
    const isVoided = asked.some(({ n }) => trace.all('policy').some((each) => each.id && each.n > n));
    const isNamed = asked.some(({ quorum }) => quorum?.includes(unwell.party));
    if (!isVoided) yield { invoiced, due, isNamed, isUnconfirmed };
  }
}

/**
 * A party creates one partial signature for a request. If it has done so for a quorum with the party that is
 * unwell, it is lost to all other quorums.
 */
function hasHealthyQuorum(trace: Trace, unwell: Fact<'unwell'>, called: Fact<'called'>): boolean {
  const { party, call, time } = called;
  const { id = '' } = trace.last('accepted', { call }) ?? {};
  const bound = trace
    .all('signing', { id })
    .filter((each) => each.time < time + NOTICE_MILLIS + (unwell.how === 'full' ? RESTART_MILLIS : 0))
    .flatMap((each) => (each.quorum.includes(unwell.party) ? each.party : []));
  const { policy } = sharingOf(trace, 'releases')!;
  const free = holdersOf(policy).filter((each) => each !== unwell.party && !bound.includes(each));
  return free.includes(party) && satisfies(free, policy);
}

/**
 * A new policy stops a running attempt at the initiator's gate. If the request is not durable, the peers that
 * have passed theirs cannot sign it again. That would also happen with all parties well.
 */
function isCutByPolicy(trace: Trace, { party, call, isDurable, n }: Fact<'called'>): boolean {
  const { id = '' } = trace.last('accepted', { call }) ?? {};
  const change = trace.all('policy', { party }).find((each) => each.id && each.n > n);
  if (isDurable || change === undefined) return false;
  return trace.all('signing', { id }).some(({ time }) => Math.abs(time - change.time) < 1_000);
}

/** What the party that is unwell has helped to sign counts again in another quorum, and may then not fit. */
const lacksRoom = (trace: Trace, unwell: Fact<'unwell'>, { payment }: Fact<'invoiced'>): boolean =>
  trace
    .all('requested', { role: 'signing' })
    .filter((each) => paymentsIn(each).includes(payment))
    .flatMap(({ id }) => trace.all('denied', { id }))
    .some(({ party, reason }) => party !== unwell.party && reason.startsWith("Over today's limit"));

/** A disk that has been idle no longer counts as slow, and its party then does sign. */
const isSignedSoon = (trace: Trace, { wei }: Fact<'invoiced'>, time: number): boolean =>
  trace.all('offered', { wei }).some((offer) => offer.time < time + NOTICE_MILLIS);

export const UNWELL_CHECKS = {
  *'G8 healthy quorum signs'(trace) {
    const unwell = unwellIn(trace);
    for (const called of unwell ? trace.all('called', { operation: 'sign' }) : []) {
      const { party, call, keys, time } = called;
      if (party === unwell!.party || keys[0] !== 'releases' || time > unwell!.until) continue;
      if (!hasHealthyQuorum(trace, unwell!, called) || isCutByPolicy(trace, called)) continue;
      const answer = trace.last('answered', { call });
      if (answer?.end !== 'done') yield [answer ?? called, `a text is not signed: ${answer?.reason}`];
      else if (answer.time > time + PROMPT_MILLIS)
        yield [answer, `a text is signed only after ${Math.round((answer.time - time) / 1000)} seconds`];
    }
  },

  *'G8 healthy quorum pays'(trace) {
    const unwell = unwellIn(trace);
    for (const { invoiced, due, isNamed, isUnconfirmed } of unwell ? duePayments(trace, unwell) : []) {
      const { id, wei } = invoiced;
      const from = isUnconfirmed ? Math.max(due, unwell!.until) : due;
      const late = trace.facts.find(({ time }) => time > from + PROMPT_MILLIS);
      if (late === undefined || isNamed || trace.last('offered', { wei }, late.n)) continue;
      if (lacksRoom(trace, unwell!, invoiced)) continue;
      const isDenied =
        trace.last('told', { id, cause: 'denied' }) ??
        trace.last('invoice refused', { id, code: 'REJECTED' });
      if (!isDenied)
        yield [late, `${id} needs nobody, and is not sent after ${PROMPT_MILLIS / 1000} seconds`];
    }
  },

  /** The check `G8 payment without obstacle` shows that such a payment does not fail. */
  *'G8 named signer'(trace) {
    const unwell = unwellIn(trace);
    for (const { invoiced, due, isNamed, isUnconfirmed } of unwell ? duePayments(trace, unwell) : []) {
      const { id, party } = invoiced;
      // A party that follows another leader knows only that an approval is missing.
      if (isUnconfirmed && trace.all('invoiced', { id }).some((each) => each.party !== party)) continue;
      for (const told of isNamed ? trace.all('told', { id, party, state: 'waiting' }) : []) {
        const { time, reason = '' } = told;
        if (reason === 'is being signed' && isSignedSoon(trace, invoiced, time)) continue;
        const isExplained = reason.includes(unwell!.party) || /its file|has had it signed|limit/.test(reason);
        if (time > Math.max(due, unwell!.time) + PROMPT_MILLIS && time <= unwell!.until && !isExplained)
          yield [told, `${id} waits for ${unwell!.party}, and ${party} says that it ${reason}`];
      }
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
