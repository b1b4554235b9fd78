/** Checks that an id pays at most once and its state is true (G6), and that payments end (G8). */
import type { Check } from './guarantees.js';
import type { Fact, Trace } from './trace.js';

/** Returns the transfers that are on the chain at the trace position `end`. */
const onChain = (trace: Trace, end = Infinity): Fact<'transferred'>[] =>
  trace
    .all('transferred', {}, end)
    .filter(({ hash, n }) => (trace.last('undone', { hash }, end)?.n ?? -1) < n);

const idOf = (trace: Trace, { wei }: Fact<'transferred'>): string | undefined =>
  trace.last('invoiced', { wei })?.id;

/** The actions that give no reason for a payment to fail. */
const HARMLESS = [
  ...['invoice', 'repeat-invoice', 'look-up-invoice', 'speed-up-invoice', 'raise-fees', 'undo-blocks'],
  ...['cut-node', 'kill', 'kill-at-gate', 'crash', 'restart', 'partition', 'delay', 'refresh'],
];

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
      if (onChain(trace).some(({ wei }) => wei === told.wei))
        yield [told, `${told.party} says that ${told.id} has failed, and it is paid: ${told.reason}`];
  },

  /** A node's answer takes time, so a party may report a payment whose block has just been undone. */
  *'G6 paid is true'(trace) {
    for (const told of trace.all('told', { state: 'paid' }))
      if (!trace.last('transferred', { hash: told.hash ?? '', wei: told.wei }, told.n))
        yield [told, `${told.party} says that ${told.id} is paid, and the chain has no such transaction`];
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

  /** An id is unknown if all its calls were refused. */
  *'G8 payment ends'(trace) {
    for (const fact of trace.all('closed books')) {
      const { party, id, state, reason } = fact;
      const isPaid = onChain(trace).some((each) => idOf(trace, each) === id);
      const isUnknown = !trace.last('told', { id }) && trace.last('invoice refused', { id });
      if (isPaid ? state !== 'paid' : state !== 'failed' && !isUnknown)
        yield [fact, `${id} is ${isPaid ? '' : 'not '}on the chain, and ${party} shows ${state}: ${reason}`];
    }
  },

  *'G8 payment without obstacle'(trace) {
    if (!trace.actions().every((action) => HARMLESS.includes(action))) return;
    // In the end, operators cancel the requests that wait because the figures for a limit differ.
    const hasDispute = trace.all('obstacles').some(({ disputed }) => disputed.length > 0);
    for (const told of trace.all('told', { state: 'failed' })) {
      const { id, reason = '' } = told;
      if (hasDispute && reason === 'the request was cancelled') continue;
      if (!/denied by the approval policy|exceed a limit|belongs to a payment/.test(reason))
        yield [told, `${id} fails without a reason to: ${reason}`];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
