/** Queries on a trace about calls, retries, and the payments about which people were asked. */
import { isMet } from './state.js';
import { type Fact, partsOf, type Trace } from './trace.js';

/** Returns the id and those of its earlier attempts, newest first: `a#3`, `a#2`, `a`. */
export function attemptsUpTo(id: string): string[] {
  const [, stem, number] = /^(.+)#(\d+)$/.exec(id) ?? [];
  if (stem === undefined) return [id];
  return [id, ...attemptsUpTo(Number(number) > 2 ? `${stem}#${Number(number) - 1}` : stem)];
}

/** Returns all rows of the call that has this row. */
export const callOf = (trace: Trace, { call }: Fact<'invoiced'>): Fact<'invoiced'>[] =>
  trace.all('invoiced', { call });

export const requestsFor = (
  trace: Trace,
  id: string,
  role: Fact<'requested'>['role'],
  end = Infinity,
): Fact<'requested'>[] => trace.all('requested', { role }, end).filter(({ ids }) => ids?.includes(id));

/** Returns the payment requests for an id that a party has put before people by the trace position `end`. */
export const questionsAbout = (trace: Trace, id: string, end = Infinity): Fact<'requested'>[] =>
  requestsFor(trace, id, 'payment request', end).filter((request) =>
    trace.last('posted', { id: request.id, event: 'waiting' }, end),
  );

/**
 * Returns who has sent the payments of a request: first, and at the party that has made the request, or the
 * original of a replacement. A first call that has led to no request may be known to nobody else.
 */
export function sendersOf(trace: Trace, { ids = [], role, of, party, n }: Fact<'requested'>): string[] {
  const leader = role === 'replacement' ? trace.last('requested', { id: of ?? '' })?.party : party;
  return ids.flatMap((id) => {
    const calls = trace.all('invoiced', { id }, n);
    const isKnown = requestsFor(trace, id, 'payment request', n + 1).some(
      (each) => each.party === calls[0]?.party,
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

/**
 * Returns the new rows of the calls that have repeated a waiting row of the first call of `id`, after people
 * were asked about that row.
 */
export function correctionsOf(trace: Trace, id: string): Fact<'invoiced'>[] {
  const firstOf = (row: Pick<Fact<'invoiced'>, 'id'>): Fact<'invoiced'> =>
    trace.all('invoiced', { id: row.id })[0]!;
  const { call } = firstOf({ id });
  const isWaiting = ({ id, n }: Fact<'invoiced'>): boolean =>
    questionsAbout(trace, id, n).length > 0 &&
    requestsFor(trace, id, 'signing', n).length === 0 &&
    trace.last('told', { id }, n)?.state === 'waiting';
  return trace
    .all('invoiced')
    .filter((row) => row.call !== call && firstOf(row).call === call && isWaiting(row))
    .flatMap((row) => callOf(trace, row).filter((each) => firstOf(each) === each));
}

/** Whether a row was withdrawn by the trace position `end`, and is also in a file without the row `paid`. */
export const isWithdrawnApartFrom = (trace: Trace, id: string, paid: string, end: number): boolean =>
  trace.last('told', { id, cause: 'withdrawn' }, end) !== undefined &&
  trace.all('invoiced', { id }, end).some((row) => callOf(trace, row).every((each) => each.id !== paid));

export interface SentPayment {
  readonly id: string;
  readonly payee: string;
  /** The moment at which a node first gets its transaction. */
  readonly offer: Fact<'offered'>;
  /** The last signing with that nonce that has passed a gate by then. */
  readonly signing: Fact<'requested'>;
}

/** A signature that is never sent pays nothing, so most checks look only at these payments. */
export function sentPayments(trace: Trace): SentPayment[] {
  return trace.all('offered').flatMap((offer) => {
    const { wei, nonce, n } = offer;
    const order = trace.last('invoiced', { wei });
    if (order === undefined || trace.last('offered', { wei }, n)) return [];
    return requestsFor(trace, order.id, 'signing', n)
      .filter(({ id }) => trace.last('signing', { id }, n))
      .flatMap((signing) =>
        partsOf(signing.message)
          .filter(({ transaction }) => transaction?.payment === order.payment && transaction.nonce === nonce)
          .map(({ payee }) => ({ id: order.id, payee: payee!, offer, signing })),
      )
      .slice(-1);
  });
}
