/**
 * Checks that an id pays at most once and its state is true (G6), that an approval pays once (G3), that a
 * payment can be stopped (G3, G5), and that payments end without waiting for each other (G8).
 */
import { callOf, onChain, questionsAbout, stopsOf } from './decision-state.js';
import type { Check } from './guarantees.js';
import { mayExceedBudget } from './limit-state.js';
import { allowingAt, type Moment, paymentRequestOf, rowOf } from './state.js';
import { type Fact, partsOf, type Trace } from './trace.js';

const IN_FLIGHT_MILLIS = 10_000;

const idOf = (trace: Trace, { wei }: Fact<'transferred'>): string | undefined =>
  trace.last('invoiced', { wei })?.id;

/** Returns the numbers of the orders that a request pays. */
export const paymentsIn = ({ message }: Pick<Fact<'requested'>, 'message'>): number[] =>
  partsOf(message).flatMap((each) => each.transaction?.payment ?? []);

/** The rules without approvers are left out, because their limits may be used up. */
const isApproved = (trace: Trace, at: Moment, asked: Fact<'requested'>): boolean =>
  allowingAt(trace, at, asked).some(({ approvals }) => approvals > 0);

/** The actions that give no reason for a payment to fail. */
const HARMLESS = [
  ...['invoice', 'repeat-invoice', 'look-up-invoice', 'speed-up-invoice', 'raise-fees', 'undo-blocks'],
  ...['forget-pool', 'cut-node', 'kill', 'kill-at-gate', 'crash', 'restart', 'partition', 'delay', 'refresh'],
  ...['prune-node', 'reuse-approval', 'unwell', 'sign-text', 'keygen'],
  ...['file', 'repeat-file', 'retry-file', 'speed-up-file', 'correct-file', 'spell-invoice'],
];

/**
 * The actions that give no reason for a payment to be late, while the base fee is at most `BEARABLE_GWEI`.
 */
const CALM = [
  'file',
  'repeat-file',
  'retry-file',
  'invoice',
  'repeat-invoice',
  'spell-invoice',
  'look-up-invoice',
  'prune-node',
  'reuse-approval',
  'raise-fees',
];
/**
 * Every ceiling is at least ten times the usual price of 11 gwei, and a replacement offers twice the base
 * fee.
 */
const BEARABLE_GWEI = 50;
const PROMPT_MILLIS = 90_000;

/** Returns the moment from which an order needs nobody any more, or undefined if it stays undecided. */
export function dueAt(trace: Trace, invoiced: Fact<'invoiced'>): Fact | undefined {
  const asked = trace
    .all('requested', { role: 'payment request' })
    .findLast((each) => paymentsIn(each).includes(invoiced.payment));
  if (asked === undefined) return invoiced;
  return trace
    .honest('approved', { id: asked.id })
    .find((each) => isApproved(trace, { ...each, n: each.n + 1 }, asked));
}

/** A row that approvers have allowed waits while a budget has no room for the rows of its request. */
function waitsForBudget(trace: Trace, id: string, at: Fact): boolean {
  const sumOf = ({ message }: Fact<'requested'>): number =>
    partsOf(message).reduce((sum, { amount }) => sum + amount, 0);
  return trace.all('invoiced', { id }, at.n).some((invoiced) =>
    trace
      .all('requested', { role: 'payment request' }, at.n)
      .filter((request) => paymentsIn(request).includes(invoiced.payment))
      .some((request) => mayExceedBudget(trace, sumOf(request), invoiced, at)),
  );
}

/** A transaction that no daemon knows looks like a payment whose id is lost. */
export const hasOutsider = (trace: Trace): boolean =>
  trace.actions().some((action) => action === 'take-nonce' || action === 'hide-equal-transfer');

/** The reasons for which a payment may wait until an operator or its caller acts. */
const NEEDS_OPERATOR = /frozen|confirm-ids|repeat it to pay it|no connected party works on it/;

/** The actions during which every party hears of the others' nonces and stops. */
const CONNECTED = [
  ...['invoice', 'repeat-invoice', 'look-up-invoice', 'transact', 'remove-client'],
  ...['hide-pool', 'forget-pool', 'raise-fees', 'rewind-node'],
];
const staysConnected = (trace: Trace): boolean =>
  trace.actions().every((action) => CONNECTED.includes(action));

export const INVOICE_CHECKS = {
  *'G6 one payment for an id'(trace) {
    for (const transfer of trace.all('transferred')) {
      const id = idOf(trace, transfer);
      if (id !== undefined && onChain(trace, transfer.n).some((each) => idOf(trace, each) === id))
        yield [transfer, `${id} is paid twice`];
    }
  },

  *'G6 failed is final'(trace) {
    for (const told of trace.all('told', { state: 'failed' }))
      if (onChain(trace).some(({ wei, batch }) => wei === told.wei && batch === told.batch))
        yield [told, `${told.party} says that ${told.id} has failed, and it is paid: ${told.reason}`];
  },

  /**
   * A paid payment has moved its own money, so an `equal transfer` does not count. A node's answer takes
   * time, so a party may report a payment whose block has just been undone.
   */
  *'G6 paid is true'(trace) {
    for (const told of trace.all('told', { state: 'paid' }))
      if (!trace.last('transferred', { hash: told.hash ?? '', wei: told.wei }, told.n))
        yield [told, `${told.party} says that ${told.id} is paid, and no transaction of its own is mined`];
  },

  *'G6 refused payment'(trace) {
    for (const transfer of onChain(trace)) {
      const { wei } = transfer;
      const refusals = trace.all('invoice refused', { wei });
      if (refusals.length > 0 && refusals.length === trace.all('invoiced', { wei }).length)
        yield [
          transfer,
          `${refusals[0]!.id} is paid, although each call was refused: ${refusals[0]!.reason}`,
        ];
    }
  },

  /** A party may already be sending the transaction when it is stopped, and its disk may then be slow. */
  *'G5 stopped payment'(trace) {
    for (const offer of trace.all('offered')) {
      const id = trace.last('invoiced', { wei: offer.wei })?.id ?? '';
      const [stop] = [
        ...(staysConnected(trace) ? trace.all('client removed', { id }) : []),
        ...stopsOf(trace, { id, batch: offer.batch }),
      ];
      if (stop && offer.time > stop.time + IN_FLIGHT_MILLIS && !trace.last('invoice sped up', { id }))
        yield [offer, `${offer.party} sends ${id}, which was stopped`];
    }
  },

  /**
   * A requester that has the partial signatures of all honest signers has the transaction, whatever it says.
   * A signer that runs on an old copy of its state folder may have forgotten a row.
   */
  *'G3 one approval pays once'(trace) {
    const nonces = new Map<string, number>();
    for (const gate of trace.honest('released')) {
      const { id, n } = gate;
      const { quorum } = trace.last('signing', { id, party: gate.party }, n)!;
      const signing = trace.last('requested', { id })!;
      const asked = paymentRequestOf(trace, signing);
      const hasReleased = (party: string): boolean =>
        !trace.isHonest(party) || trace.last('released', { id, party }, n + 1) !== undefined;
      if (asked === undefined || !quorum.every(hasReleased)) continue;
      for (const signed of partsOf(signing.message)) {
        const [row, { nonce }] = [rowOf(asked, signed), signed.transaction!];
        if (row === undefined) {
          yield [gate, `${quorum} sign a transaction that is no row of its payment request`];
          continue;
        }
        if (signed.fee! > row.fee!) yield [gate, `${quorum} sign a row above its fee ceiling`];
        // Two payment requests may have a row with the same bytes.
        const name = `${asked.id} ${row.number}`;
        const first = nonces.get(name) ?? nonce;
        nonces.set(name, first);
        if (first !== nonce && !quorum.some((party) => trace.last('restored', { party }, n)))
          yield [gate, `${quorum} sign a row for the nonce ${nonce}, after ${first}`];
      }
    }
  },

  *'G4 withdrawn payment'(trace) {
    for (const fact of trace.all('invoice withdrawn'))
      if (onChain(trace).some(({ wei, batch }) => wei === fact.wei && batch === fact.batch))
        yield [fact, `a payment is made, although ${fact.party} has cancelled its request`];
  },

  /** Neither an undecided payment nor a rise of the fees within the ceiling may hold up a payment. */
  *'G8 prompt invoice'(trace) {
    for (const invoiced of trace.honest('invoiced')) {
      const { id, wei, time, follows = [] } = invoiced;
      // The rows of a call that need nobody wait for its other rows.
      const dues = callOf(trace, invoiced).map((each) => dueAt(trace, each)?.time ?? Infinity);
      const late = trace.facts.find((each) => each.time > Math.max(time, ...dues) + PROMPT_MILLIS);
      if (late === undefined || !trace.actions(late.n).every((action) => CALM.includes(action))) continue;
      const isOver =
        trace.last('transferred', { wei }, late.n) ??
        trace.all('told', { id, state: 'failed' }, late.n).find(({ batch }) => !follows.includes(batch)) ??
        trace.last('invoice refused', { call: invoiced.call }, late.n);
      if (isOver || waitsForBudget(trace, id, late)) continue;
      if (trace.all('base fee', {}, late.n).every(({ gwei }) => gwei <= BEARABLE_GWEI))
        yield [late, `${id} needs nobody, and is not paid after ${PROMPT_MILLIS / 1000} seconds`];
    }
  },

  /**
   * After any failures, a payment may still wait only while approvers are asked about it, or about a
   * transaction of JSON-RPC, which keeps its nonce.
   */
  *'G8 account moves on'(trace) {
    const withNonce = trace
      .all('requested')
      .filter((each) => paymentsIn(each).some((payment) => trace.last('transacted', { payment })))
      .map(({ id }) => id);
    for (const fact of trace.honest('still waiting')) {
      const { id, party, reason, requests, n } = fact;
      const isUndecided = [...requests, ...withNonce].some((request) =>
        trace.all('shown', { id: request }).some((each) => each.n > n),
      );
      // A dishonest leader can hold a payment up until an operator cancels it, so it only has to be named.
      const [, leader = party] = /^waits until (\w+) has had it signed/.exec(reason) ?? [];
      const atLeader = trace.last('still waiting', { id, party: leader })?.reason ?? reason;
      if (/^waits for a limit: /.test(atLeader) && waitsForBudget(trace, id, fact)) continue;
      // After a step of the clock, an expired payment takes some minutes to end. The next checks see to that.
      if (trace.last('still waiting', { id, party: leader, cause: 'expired' })) continue;
      const [, ahead = ''] = /^waits behind the payment "(.+?)"/.exec(atLeader) ?? [];
      if (trace.last('told', { id: ahead, cause: 'stopped' })) continue;
      if (trace.isHonest(leader) && !isUndecided && !NEEDS_OPERATOR.test(`${reason} ${atLeader}`))
        yield [fact, `${id} needs nobody, and at ${party} it ${reason}`];
    }
  },

  *'G8 sent payment is mined'(trace) {
    for (const fact of trace.all('left alone', { state: 'sent', isMined: false }))
      if (fact.reason === undefined)
        yield [fact, `nobody sends ${fact.id}, and ${fact.party} does not say so`];
  },

  /** An id is unknown if its last call was refused, and its batch, if it had one, has lost a race. */
  *'G8 payment ends'(trace) {
    for (const fact of trace.all('closed books')) {
      const { party, id, state, reason } = fact;
      const isPaid = onChain(trace).some((each) => idOf(trace, each) === id);
      const isUnknown =
        state === undefined &&
        trace.last('invoice refused', { call: trace.last('invoiced', { id })?.call ?? -1 }) &&
        trace.all('told', { id }).every((each) => each.state === 'waiting') &&
        questionsAbout(trace, { id }).length === 0;
      const { hash = '', wei = '' } = trace.last('told', { party, id }) ?? {};
      const isInDoubt =
        trace.last('equal transfer', { hash, wei }) ??
        (reason?.endsWith('before payment ids were lost') && (trace.last('lost') ?? hasOutsider(trace)));
      // No party can know of a payment that was sent before all machines were lost.
      const isForgotten = trace.last('offered', { wei }, trace.last('step', { action: 'lose-all' })?.n ?? 0);
      if (isForgotten && isInDoubt && state === 'undecided') continue;
      if (isPaid ? state !== 'paid' : state !== (isInDoubt ? 'undecided' : 'failed') && !isUnknown)
        yield [fact, `${id} is ${isPaid ? '' : 'not '}on the chain, and ${party} shows ${state}: ${reason}`];
    }
  },

  *'G8 final payment is listed alike'(trace) {
    for (const fact of trace.all('listed')) {
      const { party, id, outcome } = fact;
      const final = trace.last('listed', { id, isFinal: true });
      if (final !== undefined && final.outcome !== outcome)
        yield [fact, `${party} lists ${id} as ${outcome}, and ${final.party} as ${final.outcome}`];
    }
  },

  *'G8 whole ledger'(trace) {
    for (const fact of trace.all('exported'))
      for (const { id, party } of trace.all('listed', { isFinal: true }))
        if (!fact.ids.includes(id))
          yield [fact, `the ledger of ${fact.party} lacks ${id}, which ${party} lists`];
  },

  *'G8 payment beside JSON-RPC'(trace) {
    // A tool may replace its own transaction, and a cancellation pays nothing.
    const offers = staysConnected(trace) ? trace.all('offered').filter(({ wei }) => wei !== '0') : [];
    for (const offer of offers.filter(({ wei }) => trace.last('invoiced', { wei })))
      if (offers.some(({ nonce, wei }) => nonce === offer.nonce && wei !== offer.wei))
        yield [offer, `a payment and another transaction are sent with the nonce ${offer.nonce}`];
  },

  *'G8 payment without obstacle'(trace) {
    if (!trace.actions().every((action) => HARMLESS.includes(action))) return;
    for (const told of trace.all('told', { state: 'failed' })) {
      const { id, cause, reason } = told;
      // A party without rules can ask for a payment that no limit ever has room for. Its operator cancels it.
      const isHopeless = trace.last('still waiting', { id })?.reason.startsWith('waits for a limit');
      if (isHopeless && trace.all('invoiced', { id }).some(({ party }) => !trace.isHonest(party))) continue;
      if (cause !== 'denied') yield [told, `${id} fails without a reason to: ${reason}`];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
