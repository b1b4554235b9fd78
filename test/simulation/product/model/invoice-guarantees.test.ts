// Tests the checks of payments with ids. Each example has one form that violates its check, and one that does
// not.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INVOICE_CHECKS } from './invoice-guarantees.js';
import { joined, type Observation, Trace } from './trace.js';

const make =
  <T extends Observation['type']>(type: T, defaults: Omit<Observation<T>, 'type' | 'party'>) =>
  (fields: Partial<Observation<T>> = {}): Observation =>
    ({ type, party: 'alice', ...defaults, ...fields }) as Observation;

const order = { id: 'one', wei: '1' };
const invoiced = make('invoiced', { ...order, sum: 1 });
const transferred = make('transferred', { hash: 'first', wei: '1' });
const told = make('told', { ...order, state: 'failed', reason: 'denied by the approval policy' });

const row = (payment: number) => ({
  number: payment,
  kind: 'ethereum',
  amount: 6,
  transaction: { payment, nonce: 0 },
});

const EXAMPLES: Record<keyof typeof INVOICE_CHECKS, (wrong: boolean) => (Observation | false)[]> = {
  'G6 one payment for an id': (wrong) => [
    invoiced({ wei: '2' }),
    transferred(),
    !wrong && make('undone', { hash: 'first' })(),
    transferred({ hash: 'second', wei: '2' }),
  ],
  'G6 failed is final': (wrong) => [told({ wei: wrong ? '1' : '2' }), transferred()],
  'G6 paid is true': (wrong) => [transferred(), told({ state: 'paid', hash: wrong ? 'other' : 'first' })],
  'G6 refused payment': (wrong) => [
    make('invoice refused', { ...order, reason: '' })(),
    !wrong && invoiced({ party: 'bob' }),
    transferred(),
  ],
  'G5 stopped payment': (wrong) => [
    make('invoice stopped', { id: 'one' })(),
    !wrong && make('invoice sped up', { id: 'one' })(),
    make('offered', { wei: '1', nonce: 0 })(),
  ],
  'G3 signed in order': (wrong) => [
    make('requested', {
      ...{ id: 'request', operation: 'sign' },
      message: { number: 0, kind: 'ethereum', amount: 30, transaction: { payment: 0, nonce: 1 } },
    })(),
    !wrong && transferred({ wei: '0' }),
    make('signing', { id: 'request', quorum: [], rule: undefined, approvers: [] })(),
  ],
  'G4 withdrawn payment': (wrong) => [make('invoice withdrawn', { wei: wrong ? '1' : '2' })(), transferred()],
  'G3 rest of a file': (wrong) => [
    make('requested', { id: 'file', operation: 'sign', message: joined([row(0), row(1)]) })(),
    make('step', { action: 'cancel-invoice' })(),
    !wrong && invoiced(),
    make('requested', { id: 'rest', operation: 'sign', message: row(1) })(),
    make('signing', { id: 'rest', quorum: [], rule: undefined, approvers: [] })(),
  ],
  'G3 whole file': (wrong) => [
    invoiced({ id: 'invoice-1', sum: 12 }),
    !wrong && invoiced({ party: 'bob', id: 'invoice-1' }),
    make('requested', { id: 'part', operation: 'sign', message: row(1) })(),
    make('signing', { id: 'part', quorum: [], rule: undefined, approvers: [] })(),
  ],
  'G8 sent payment is mined': (wrong) => [
    make('left alone', { id: 'one', state: 'sent', isMined: !wrong })(),
  ],
  'G8 payment ends': (wrong) => [make('closed books', { id: 'one', state: wrong ? 'waiting' : 'failed' })()],
  'G8 final payment is listed alike': (wrong) => [
    make('listed', { id: 'one', isFinal: true, outcome: 'paid' })(),
    make('listed', { id: 'one', isFinal: !wrong, outcome: wrong ? 'sent' : 'paid' })({ party: 'bob' }),
  ],
  'G8 payment beside JSON-RPC': (wrong) => [
    make('offered', { wei: '1', nonce: 0 })(),
    make('offered', { wei: '2', nonce: wrong ? 0 : 1 })(),
  ],
  'G8 payment without obstacle': (wrong) => [
    make('step', { action: wrong ? 'kill' : 'cancel-invoice' })(),
    told({ reason: 'it was cancelled' }),
  ],
};

function failedChecks(entries: readonly (Observation | false)[]): string[] {
  const trace = new Trace({ parties: ['alice', 'bob'], dishonest: [], approval: 'policy' });
  for (const [at, entry] of [invoiced(), ...entries].entries()) if (entry) trace.add(entry, 60_000 * at);
  return Object.entries(INVOICE_CHECKS).flatMap(([check, find]) => [...find(trace)].map(() => check));
}

for (const [check, entries] of Object.entries(EXAMPLES))
  test(check, () => {
    assert.deepEqual([failedChecks(entries(true)), failedChecks(entries(false))], [[check], []]);
  });
