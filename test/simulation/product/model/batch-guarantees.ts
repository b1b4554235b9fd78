/**
 * Checks the rules of batches: an invoice is paid once, and after a failure only by a retry (G6). A batch has
 * the new rows of one call, is one request (G3), and ends as a whole until it has started (G5).
 */
import {
  callOf,
  callsFor,
  keepsIds,
  onChain,
  questionsIn,
  requestsFor,
  rowsIn,
  rowsOfBatch,
  spellingsOf,
} from './decision-state.js';
import type { Check } from './guarantees.js';
import { tenths } from './state.js';
import type { Fact, Trace } from './trace.js';

/** A row that fails for any other cause leaves the rest of its batch alone. */
const BATCH_CAUSES = ['rejected', 'withdrawn', 'expired', 'denied', 'client-removed'];

/** Returns the calls that have named a batch for an invoice, in `retry` or `replace`. */
const callsAfter = (trace: Trace, id: string, batch: string, end: number): Fact<'invoiced'>[] =>
  spellingsOf(trace, id)
    .flatMap((each) => trace.all('invoiced', { id: each }, end))
    .filter(({ follows }) => follows?.includes(batch));

const signingsOf = (trace: Trace, batch: string, end = Infinity): Fact<'requested'>[] =>
  trace.all('requested', { role: 'signing' }, end).filter(({ batches }) => batches?.includes(batch));

/** Whether the row has been cancelled by `end`, or fails for another cause of its own. */
const endsAlone = (trace: Trace, id: string, batch: string, end: number): boolean =>
  trace.last('invoice cancelled', { id }, end) !== undefined ||
  trace.all('told', { id, batch }).some(({ cause }) => cause === 'payee-removed' || cause === 'error');

/** Returns what the automatic rules of a policy allow together, in tenths of an ether. */
const automaticSumOf = ({ file }: Fact<'policy'>): number =>
  file.rules.reduce(
    (sum, { kind, approvals, perDay }) => sum + (kind === 'ethereum' && approvals === 0 ? tenths(perDay) : 0),
    0,
  );

export const BATCH_CHECKS = {
  *'G6 one payment for an invoice'(trace) {
    for (const transfer of trace.all('transferred')) {
      const paid = trace.last('invoiced', { wei: transfer.wei });
      for (const { wei } of paid ? onChain(trace, transfer.n) : []) {
        const other = trace.last('invoiced', { wei, invoice: paid!.invoice });
        if (other && other.id !== paid!.id) yield [transfer, `${other.id} is paid again as ${paid!.id}`];
      }
    }
  },

  /** The retry of a file leaves out a row that was cancelled by its own id. */
  *'G6 no payment without a retry'(trace) {
    for (const transfer of onChain(trace)) {
      const { id = '' } = trace.last('invoiced', { wei: transfer.wei }) ?? {};
      const failures = spellingsOf(trace, id).flatMap((each) =>
        trace.all('told', { id: each, state: 'failed' }),
      );
      const unretried = failures.find(
        ({ batch, cause }) =>
          batch !== transfer.batch &&
          !callsAfter(trace, id, batch, transfer.n).some(
            (call) => cause !== 'cancelled' || callOf(trace, call).length === 1,
          ),
      );
      if (unretried)
        yield [transfer, `${id} is paid without a retry, after ${unretried.party} said: ${unretried.reason}`];
    }
  },

  /** A batch that people were asked about keeps its invoices, until a call names it. */
  *'G6 overlapping batch'(trace) {
    const questions = keepsIds(trace) ? questionsIn(trace) : [];
    for (const later of [...questions, ...trace.all('requested', { role: 'signing' })])
      for (const { id, batch } of rowsIn(later)) {
        const ids = spellingsOf(trace, id);
        const other = questions
          .filter(({ n }) => n < later.n)
          .flatMap(rowsIn)
          .filter((row) => ids.includes(row.id) && row.batch !== batch)
          .find((row) => callsAfter(trace, id, row.batch!, later.n).length === 0);
        if (other) yield [later, `${id} enters a second batch, although people were asked about ${other.id}`];
      }
  },

  /** A batch starts with a signed row, so it has not started while no signer has passed its gate. */
  *'G5 ended batch'(trace) {
    for (const transfer of onChain(trace)) {
      const { batch = '' } = transfer;
      const end = trace
        .all('told', { batch, state: 'failed' })
        .find(({ cause = '' }) => BATCH_CAUSES.includes(cause));
      if (end && signingsOf(trace, batch).every(({ id }) => !trace.last('signing', { id }, end.n)))
        yield [transfer, `a row is paid, although its batch had ended before it started: ${end.reason}`];
      if (trace.last('batch replaced', { batch }))
        yield [transfer, 'a row is paid, although its batch is replaced'];
    }
  },

  /** A request lacks only the rows that are being signed, or have ended by themselves. */
  *'G3 one request'(trace) {
    for (const asked of questionsIn(trace)) {
      const { party, ids = [], batches: [batch, ...others] = [], n } = asked;
      if (batch === undefined || !trace.isHonest(party)) continue;
      if (others.some((each) => each !== batch)) yield [asked, `${party} asks about two batches at once`];
      const missing = rowsOfBatch(trace, batch).find(
        ({ id }) =>
          !ids.includes(id) &&
          !endsAlone(trace, id, batch, n) &&
          requestsFor(trace, { id, batch }, 'signing', n).length === 0,
      );
      if (missing) yield [asked, `${party} asks about a batch without its row ${missing.id}`];
    }
  },

  /** A batch has all rows of a call, except for those that were sent or cancelled before. */
  *'G3 whole call'(trace) {
    for (const request of [...questionsIn(trace), ...trace.all('requested', { role: 'signing' })]) {
      const [row] = rowsIn(request);
      if (row?.batch === undefined || !keepsIds(trace)) continue;
      const ids = rowsOfBatch(trace, row.batch).map(({ id }) => id);
      const isInPlace = ({ id }: Fact<'invoiced'>): boolean =>
        ids.includes(id) ||
        requestsFor(trace, { id }, 'signing', request.n).length > 0 ||
        trace.last('invoice cancelled', { id }, request.n) !== undefined;
      if (!callsFor(trace, row, request.n).some((call) => callOf(trace, call).every(isInPlace)))
        yield [request, `the batch of ${row.id} does not have the new rows of any call`];
    }
  },

  /**
   * A batch is automatic only if automatic rules allow every row, under a policy that its leader has had
   * since the call. A dishonest requester can always ask for a part, within the limits of those rules.
   */
  *'G3 whole file'(trace) {
    for (const gate of trace.cast.approval === 'policy' ? trace.honest('signing', {}) : []) {
      const [request] = trace.honest('requested', { id: gate.id, role: 'signing' });
      for (const { id, batch } of request && gate.approvers.length === 0 ? rowsIn(request) : []) {
        const calls = trace.all('invoiced', { id }, gate.n);
        if (batch === undefined || calls.some(({ party }) => !trace.isHonest(party))) continue;
        const policies = trace.all('policy', { party: request!.party }, gate.n);
        const since = policies.findLastIndex(({ n }) => n < (calls[0]?.n ?? 0));
        const sum = rowsOfBatch(trace, batch)
          .filter((row) => !endsAlone(trace, row.id, batch, gate.n))
          .reduce((all, { amount }) => all + amount, 0);
        if (sum > Math.max(0, ...policies.slice(Math.max(0, since)).map(automaticSumOf)))
          yield [gate, 'a part of a file is signed without the approvers whom the whole file needs'];
      }
    }
  },

  /** Sending the same batch again only shows or continues it. */
  *'G8 repeated batch'(trace) {
    for (const refusal of keepsIds(trace) ? trace.all('invoice refused', { code: 'DISAGREEMENT' }) : []) {
      // A party that is still recovering refuses every new payment with the same code.
      if (refusal.reason.includes(`${refusal.party} has recovered the key`)) continue;
      const rows = trace.all('invoiced', { call: refusal.call });
      const contentOf = (row: Fact<'invoiced'>): string =>
        String(callOf(trace, row).map(({ wei, follows = [] }) => [wei, follows]));
      const all = rows.flatMap(({ invoice }) => trace.all('invoiced', { invoice }, refusal.n));
      if (rows[0]?.id === refusal.id && new Set(all.map(contentOf)).size === 1)
        yield [refusal, `a call is refused, although no other one has its invoices: ${refusal.reason}`];
    }
  },
} satisfies Record<`G${number} ${string}`, Check>;
