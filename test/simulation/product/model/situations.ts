/** Names the situations in which a history has put a decision to the test. A check proves nothing without them. */
import {
  attemptsUpTo,
  callOf,
  correctionsOf,
  hasApprovals,
  questionsAbout,
  rejectionsOf,
  requestsFor,
  sendersOf,
} from './decision-state.js';
import { OWN } from './payment-trace.js';
import { DAY, gwei, haveSameRules, payeesAt } from './state.js';
import { type Fact, partsOf, type Trace } from './trace.js';

function* ofCall(trace: Trace, row: Fact<'invoiced'>): Iterable<string> {
  const { id, party, n, time } = row;
  const [, before = ''] = attemptsUpTo(id);
  const [[own], [earlier]] = [questionsAbout(trace, id, n), questionsAbout(trace, before, n)];
  if (own && callOf(trace, row).length > 1) {
    if (own.party !== party) yield 'a repeat of a file at another party';
    if (rejectionsOf(trace, own, n).length > 0) yield 'a repeat of a rejected file';
  }
  if (earlier === undefined) return;
  const isUnchanged = trace.last('invoiced', { id: before })?.amount === row.amount;
  yield isUnchanged ? 'an unchanged retry' : 'a corrected retry';
  if (earlier.party !== party) yield 'a retry at another party';
  if (earlier.party !== party && (trace.last('started', { party }, n)?.n ?? 0) > earlier.n)
    yield 'a retry at another party that was down';
  if (time - earlier.time > DAY) yield 'a retry on the next day';
}

function* ofPaymentRequest(trace: Trace, asked: Fact<'requested'>): Iterable<string> {
  const { id, party, n, ids = [] } = asked;
  const before = trace.last('policy', { party }, n)!.file;
  const [signing] = trace.all('requested', { of: id });
  const rows = partsOf(asked.message);
  const row = trace.last('invoiced', { party, id: ids[0] ?? '' }, n);
  if (row && callOf(trace, row).length > ids.length && rejectionsOf(trace, asked).length > 0)
    yield 'a rejection of a part of a call';
  const corrections = row
    ? correctionsOf(trace, row.id).flatMap((each) => questionsAbout(trace, each.id))
    : [];
  if (corrections.some((each) => rejectionsOf(trace, each).length > 0)) yield 'a rejected correction';
  const senders = new Set(sendersOf(trace, asked));
  if (signing && trace.all('approved', { id }).some(({ approver }) => senders.has(approver)))
    yield senders.size > 1 ? 'an approval by one of two senders' : 'an approval by the sender';
  const fees = rows.reduce((sum, { fee = 0 }) => sum + fee, 0);
  if (signing && before.rules.some((rule) => rule.feesPerFile && fees > gwei(rule.fee)))
    yield 'a signed file that needs feesPerFile';
  const isHeld = ids.some((each) => trace.last('told', { id: each, cause: 'limit' }));
  if (rows.length > 1 && isHeld) yield 'a file that waits for a limit or budget';
  for (const { file, n: at } of trace.all('policy', { party }, signing?.n).filter((each) => each.n > n)) {
    if (file.rules.length > before.rules.length) yield 'a new automatic rule after people were asked';
    if (!hasApprovals(trace, id, at) || !haveSameRules(before, file)) continue;
    const removed = payeesAt(before, Infinity).filter((each) => !payeesAt(file, Infinity).includes(each));
    yield rows.some(({ payee }) => removed.includes(payee!))
      ? 'a removed address after an approval'
      : 'other lists or budgets after an approval';
  }
}

function* ofReplacement(trace: Trace, { id, ids = [], message, n }: Fact<'requested'>): Iterable<string> {
  if (ids.every((each) => questionsAbout(trace, each, n).length === 0)) return;
  if (trace.last('posted', { id, event: 'waiting' })) yield 'a replacement that needs people';
  if (message?.payee === OWN) return;
  if (requestsFor(trace, ids[0]!, 'signing', n).some((each) => each.ids!.length > 1))
    yield 'a speed-up of a batch';
  if (ids.some((each) => trace.last('invoice stopped', { id: each }, n)))
    yield 'a speed-up of a stopped payment';
}

export const situationsOf = (trace: Trace): string[] => [
  ...new Set([
    ...trace.all('invoiced').flatMap((row) => [...ofCall(trace, row)]),
    ...trace
      .honest('requested', { role: 'payment request' })
      .flatMap((each) => [...ofPaymentRequest(trace, each)]),
    ...trace.honest('requested', { role: 'replacement' }).flatMap((each) => [...ofReplacement(trace, each)]),
    ...trace.all('failed over').map(() => 'a fail-over of the SDK'),
    ...trace.all('file cancelled').map(() => 'a cancelled file'),
  ]),
];
