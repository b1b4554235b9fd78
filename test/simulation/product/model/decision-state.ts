/** Queries on a trace about calls, batches, and the payments about which people were asked. */
import { isMet } from './state.js';
import { type Fact, partsOf, type Trace } from './trace.js';

/** One attempt to pay an id. Without a batch, it stands for all attempts. */
export interface Row {
  readonly id: string;
  readonly batch?: string | undefined;
}

/** The conditions of G6: the holders are honest, and most of them keep their state. */
export const keepsIds = (trace: Trace): boolean =>
  trace.cast.approval === 'policy' && trace.cast.dishonest.length === 0 && trace.all('lost').length < 2;

/** Returns all rows of the call that has this row. */
export const callOf = (trace: Trace, { call }: Fact<'invoiced'>): Fact<'invoiced'>[] =>
  trace.all('invoiced', { call });

/** Returns the ids under which callers have submitted the invoice of this id. */
export function spellingsOf(trace: Trace, id: string): string[] {
  const { invoice = -1 } = trace.last('invoiced', { id }) ?? {};
  return [...new Set([id, ...trace.all('invoiced', { invoice }).map((each) => each.id)])];
}

export const rowsIn = ({ ids = [], batches = [] }: Fact<'requested'>): Row[] =>
  ids.map((id, at) => ({ id, batch: batches[at] }));

export const requestsFor = (
  trace: Trace,
  { id, batch }: Row,
  role: Fact<'requested'>['role'],
  end = Infinity,
): Fact<'requested'>[] =>
  trace
    .all('requested', { role }, end)
    .filter((each) => rowsIn(each).some((row) => row.id === id && row.batch === (batch ?? row.batch)));

/** Returns the payment requests that a party has put before people by the trace position `end`. */
export const questionsIn = (trace: Trace, end = Infinity): Fact<'requested'>[] =>
  trace
    .all('requested', { role: 'payment request' }, end)
    .filter(({ id }) => trace.last('posted', { id, event: 'waiting' }, end));

export const questionsAbout = (trace: Trace, row: Row, end = Infinity): Fact<'requested'>[] =>
  requestsFor(trace, row, 'payment request', end).filter(({ id }) =>
    trace.last('posted', { id, event: 'waiting' }, end),
  );

/** Returns the rows that any answer or request has shown in a batch, each as it was first submitted. */
export function rowsOfBatch(trace: Trace, batch: string): Fact<'invoiced'>[] {
  const shown = trace.all('told', { batch }).flatMap(({ wei }) => trace.all('invoiced', { wei })[0] ?? []);
  const requested = trace
    .all('requested')
    .flatMap(({ message, batches }) => partsOf(message).filter((_, at) => batches?.[at] === batch))
    .flatMap(({ transaction }) => trace.all('invoiced', { payment: transaction!.payment })[0] ?? []);
  return [...new Set([...shown, ...requested])];
}

/** Returns the calls that may have created or continued a row. A retry begins with a call that says so. */
export function callsFor(trace: Trace, { id, batch = '' }: Row, end = Infinity): Fact<'invoiced'>[] {
  const { retryOf } = trace.last('told', { id, batch }) ?? {};
  const rows = rowsOfBatch(trace, batch);
  const calls = trace
    .all('invoiced', { id }, end)
    .filter(({ call }) => !trace.last('invoice refused', { call }))
    .filter(({ call }) => rows.every(({ wei }) => trace.last('invoiced', { call, wei })));
  const first = calls.findIndex(({ follows }) => retryOf === undefined || follows?.includes(retryOf));
  return first < 0 ? [] : calls.slice(first);
}

/**
 * Returns who has sent the payments of a request: first, and at the party that has made the request, or the
 * original of a replacement. A first call that has led to no request may be known to nobody else.
 */
export function sendersOf(trace: Trace, request: Fact<'requested'>): string[] {
  const { role, of, party, n } = request;
  const leader = role === 'replacement' ? trace.last('requested', { id: of ?? '' })?.party : party;
  return rowsIn(request).flatMap((row) => {
    const calls = callsFor(trace, row, n);
    const isKnown = requestsFor(trace, row, 'payment request', n + 1).some(
      (each) => each.party === calls[0]?.party && each.n > calls[0].n,
    );
    return [isKnown ? calls[0] : undefined, calls.find((each) => each.party === leader)].flatMap(
      (call) => call?.by ?? [],
    );
  });
}

/** Whether two people have approved the request. G3 checks that their approvals count. */
export const hasApprovals = (trace: Trace, id: string | undefined, end = Infinity): boolean =>
  id !== undefined && isMet({ approvals: 2 }, trace.all('approved', { id }, end));

/** Returns the moments at which parties have stored a rejection of the request. */
export const rejectionsOf = (trace: Trace, { id }: Fact<'requested'>, end = Infinity): Fact<'heard'>[] =>
  trace
    .all('prohibited', { what: 'rejection', subject: id })
    .flatMap(({ name }) => trace.all('heard', { name }, end));

/** Returns the stops that concern a row. One from before its first signing is about an earlier attempt. */
export function stopsOf(trace: Trace, row: Row, end = Infinity): Fact<'invoice stopped'>[] {
  const [signing] = requestsFor(trace, row, 'signing');
  return trace.all('invoice stopped', { id: row.id }, end).filter(({ n }) => n > (signing?.n ?? -1));
}

/** Returns the transfers that are on the chain at the trace position `end`. */
export const onChain = (trace: Trace, end = Infinity): Fact<'transferred'>[] =>
  trace
    .all('transferred', {}, end)
    .filter(({ hash, n }) => (trace.last('undone', { hash }, end)?.n ?? -1) < n);

export interface SentPayment extends Row {
  readonly payee: string;
  /** The moment at which a node first gets its transaction. */
  readonly offer: Fact<'offered'>;
  /** The last signing with that nonce that has passed a gate by then. */
  readonly signing: Fact<'requested'>;
}

/** A signature that is never sent pays nothing, so most checks look only at these payments. */
export function sentPayments(trace: Trace): SentPayment[] {
  return trace.all('offered').flatMap((offer) => {
    const { wei, batch, nonce, n } = offer;
    const order = trace.last('invoiced', { wei });
    if (order === undefined || trace.last('offered', { wei, batch }, n)) return [];
    return requestsFor(trace, { id: order.id, batch }, 'signing', n)
      .filter(({ id }) => trace.last('signing', { id }, n))
      .flatMap((signing) =>
        partsOf(signing.message)
          .filter(({ transaction }) => transaction?.payment === order.payment && transaction.nonce === nonce)
          .map(({ payee }) => ({ id: order.id, batch, payee: payee!, offer, signing })),
      )
      .slice(-1);
  });
}
