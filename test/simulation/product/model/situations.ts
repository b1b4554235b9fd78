/**
 * Names the situations in which a history has put a decision to the test. A check proves nothing without
 * them.
 */
import {
  callOf,
  hasApprovals,
  questionsAbout,
  rejectionsOf,
  requestsFor,
  rowsIn,
  sendersOf,
  spellingsOf,
} from './decision-state.js';
import { OWN } from './payment-trace.js';
import { DAY, gwei, haveSameRules, payeesAt, tenths } from './state.js';
import { type Fact, partsOf, type Trace } from './trace.js';

function* ofCall(trace: Trace, row: Fact<'invoiced'>): Iterable<string> {
  const { id, party, call, wei, follows, n, time } = row;
  const refusal = trace.last('invoice refused', { call });
  const earlier = questionsAbout(trace, { id }, n).at(-1);
  const isRespelled = spellingsOf(trace, id).some(
    (each) => each !== id && trace.last('invoiced', { id: each }, n),
  );
  if (isRespelled && refusal) yield 'a refused second spelling';
  if (isRespelled && !refusal && !follows) yield 'a second spelling that wins';
  if (earlier === undefined) return;
  if (!follows && callOf(trace, row).length > 1) {
    if (refusal?.code === 'DISAGREEMENT') yield 'a refused correction';
    if (!refusal && earlier.party !== party) yield 'a repeat of a file at another party';
    if (!refusal && rejectionsOf(trace, earlier, n).length > 0) yield 'a repeat of a rejected file';
  }
  if (!follows || refusal) return;
  if (!follows.includes(earlier.batches![0]!)) return yield 'a repeat of a retry or replacement';
  yield trace.all('invoiced', { id })[0]!.wei === wei ? 'an unchanged retry' : 'a corrected retry';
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
  const { retryOf: batch = '' } =
    trace.last('told', { batch: asked.batches?.[0] ?? '', id: ids[1] ?? '' }) ?? {};
  if (trace.last('batch replaced', { batch }) && rejectionsOf(trace, asked).length > 0)
    yield 'a rejected replacement';
  const amount = rows.reduce((sum, each) => sum + each.amount, 0);
  if (signing && before.rules.some((rule) => rule.perFile && amount > tenths(rule.amount)))
    yield 'a signed file that needs perFile';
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

function* ofReplacement(trace: Trace, request: Fact<'requested'>): Iterable<string> {
  const [{ id, ids = [], message, n }, rows] = [request, rowsIn(request)];
  if (rows.every((each) => questionsAbout(trace, each, n).length === 0)) return;
  if (trace.last('posted', { id, event: 'waiting' })) yield 'a replacement that needs people';
  if (message?.payee === OWN) return;
  if (requestsFor(trace, rows[0]!, 'signing', n).some((each) => each.ids!.length > 1))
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
    ...trace.all('batch replaced').map(() => 'a replaced batch'),
    ...trace.all('file cancelled').map(() => 'a cancelled file'),
  ]),
];
