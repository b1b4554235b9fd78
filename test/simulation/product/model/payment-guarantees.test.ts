// Tests the checks that compare payments with the chain, on hand-written traces. Each example has one form
// that violates its check, and one form that does not.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAYMENT_CHECKS } from './payment-guarantees.js';
import { OWN, type Purpose, type TransactionRecord } from './payment-trace.js';
import { type Observation, Trace } from './trace.js';

/**
 * An entry of an example trace. A number advances the time by that many milliseconds, and `false` is skipped.
 */
type Entry = Observation | number | false | readonly Entry[];

const make =
  <T extends Observation['type']>(type: T, defaults: Omit<Observation<T>, 'type' | 'party'>) =>
  (fields: Partial<Observation<T>> = {}): Observation =>
    ({ type, party: 'alice', ...defaults, ...fields }) as Observation;

const ordered = make('ordered', { call: 1, payment: 0 });
const returned = make('returned', { call: 1, end: 'failed', reason: 'DISAGREEMENT: an error' });
const started = make('started', {});
const stalled = make('stalled', { nonce: 0, transactions: [], isFrozen: false, alerts: [] });

/** In these examples, the id of a request is also the hash of its transaction. */
const requested = (id: string, purpose: Partial<Purpose> = {}, payee = 'shop'): Observation =>
  make('requested', { id, operation: 'sign' })({
    message: {
      number: 0,
      kind: 'ethereum',
      amount: 1,
      payee,
      transaction: { payment: 0, nonce: 0, ...purpose },
    },
  });
const record = (state: string, fields: Partial<TransactionRecord> = {}): TransactionRecord => ({
  hash: 'one',
  nonce: 0,
  state,
  ...fields,
});
const tracked = (id: string, state = 'sent'): Observation =>
  make('tracked', { id, ...record(state, { hash: id }) })();
const mined = (hash: string, nonce = 0, reverts = false): Observation =>
  make('mined', { hash, nonce, reverts })();
const unmined = (hash: string): Observation => make('unmined', { hash, nonce: 0 })();
const settled = (transaction: TransactionRecord | undefined): Observation =>
  make('settled', { id: 'one', transaction })();
const sent = (id: string, purpose: Partial<Purpose> = {}): Entry => [requested(id, purpose), tracked(id)];
const paid = (id: string, purpose: Partial<Purpose> = {}): Entry => [
  sent(id, purpose),
  mined(id, purpose.nonce),
];
/**
 * Returns a call for a second payment, with nonce 0. By default, the caller has learned that nonce just
 * before the call.
 */
const second = (from: 'pending' | 'advice', since = Infinity, cancels?: number): Observation =>
  ordered({ call: 2, payment: 1, nonce: { value: 0, from, since }, cancels });

type Check = keyof typeof PAYMENT_CHECKS;

const EXAMPLES: Record<Check, Record<string, (wrong: boolean) => readonly Entry[]>> = {
  'G6 paid once': {
    'a retry, as opposed to an intentional equal payment': (wrong) => [
      paid('one'),
      paid('two', { payment: wrong ? 0 : 1, nonce: 1 }),
    ],
    'a first transaction that stays in its block': (wrong) => [
      paid('one'),
      !wrong && unmined('one'),
      paid('two', { nonce: 1 }),
    ],
    'a reorganisation excuses only what was reported as replaced': (wrong) => [
      sent('one'),
      mined('other'),
      !wrong && tracked('one', 'replaced'),
      paid('two', { nonce: 1 }),
      unmined('other'),
      mined('one'),
    ],
  },
  'G6 failed payment': {
    'a refusal that is reported as a definite failure': (wrong) => [
      ordered(),
      sent('one'),
      returned({ end: wrong ? 'failed' : 'unknown' }),
      mined('one'),
    ],
    'a request from before the failure': (wrong) => [
      ordered(),
      wrong ? [sent('one'), returned()] : [returned(), sent('one')],
      mined('one'),
    ],
    'the failure of a replacement does not imply that its original has failed': (wrong) => [
      sent('one', { tip: 1 }),
      ordered({ tip: wrong ? 1 : 2 }),
      returned(),
      mined('one'),
    ],
  },
  'G6 own hash': {
    'an equal payment that is mistaken for a retry': (wrong) => [
      ordered(),
      sent('one'),
      returned({ end: 'done', hash: 'one' }),
      !wrong && started(),
      ordered({ call: 2, payment: 1 }),
      returned({ call: 2, end: 'done', hash: 'one' }),
    ],
  },
  'G6 one caller': {
    'one hash for two calls': (wrong) =>
      ['0x1', wrong ? '0x1' : '0x2'].map((hash) => make('hash-written', { hash })()),
  },
  'G6 displacement': {
    'a nonce that the daemon assigns twice': (wrong) => [
      requested('one'),
      !wrong && make('unsigned', { id: 'one' })(),
      paid('two', { payment: 1 }),
    ],
    'a refused transaction frees its nonce': (wrong) => [
      requested('one'),
      tracked('one', wrong ? 'queued' : 'refused'),
      paid('two', { payment: 1 }),
    ],
    'a cancelled speed-up stops its original only if it was sent': (wrong) => [
      sent('one'),
      requested('faster'),
      tracked('faster', wrong ? 'queued' : 'sent'),
      make('cancelled', { id: 'faster' })(),
      paid('two', { payment: 1 }),
    ],
    'a speed-up that was ordered before its original was refused': (wrong) => [
      second('pending', 0),
      sent('one'),
      requested('two', { payment: 1 }),
      tracked('two', wrong ? 'refused' : 'queued'),
      second('advice'),
      tracked('two', 'refused'),
      paid('faster', { payment: 1 }),
    ],
    'a pending nonce that was already in use when the caller asked for it': (wrong) => [
      requested('one'),
      second('pending', wrong ? Infinity : 0),
      paid('two', { payment: 1 }),
    ],
    'a pending nonce that a caller has given to a signed transaction': (wrong) => [
      ordered({ nonce: { value: 0, from: 'pending', since: 0 } }),
      requested('one'),
      wrong && tracked('one'),
      second('pending'),
      paid('two', { payment: 1 }),
    ],
    'a nonce that the daemon has advised, as opposed to an intentional cancellation': (wrong) => [
      sent('one'),
      second('advice', Infinity, wrong ? undefined : 0),
      requested('two', { payment: 1 }, OWN),
      tracked('two'),
      mined('two'),
    ],
    'a payment that does not move to another nonce': (wrong) => [
      requested('one'),
      second('advice'),
      paid('two', { payment: 1 }),
      !wrong && paid('three', { nonce: 1 }),
    ],
  },
  'G6 record': {
    'a mined transaction that stays refused': (wrong) => [
      paid('one'),
      settled(record(wrong ? 'refused' : 'mined')),
    ],
    'a reverted transaction': (wrong) => [
      sent('one'),
      mined('one', 0, true),
      settled(record(wrong ? 'mined' : 'reverted')),
    ],
    'a reorganisation that goes unnoticed': (wrong) => [
      paid('one'),
      unmined('one'),
      mined('other'),
      settled(record(wrong ? 'mined' : 'replaced')),
    ],
    'the wrong replacement': (wrong) => [
      mined('other'),
      settled(record('replaced', { replacedBy: wrong ? 'third' : 'other' })),
    ],
    'a signed request without a transaction': (wrong) => [
      wrong && make('effect', { id: 'one' })(),
      settled(undefined),
    ],
  },
  'G8 delivery': {
    'a transaction that is not sent again': (wrong) => [
      stalled({ transactions: [record('sent', { stopped: wrong ? undefined : true })] }),
    ],
    'a stalled transaction whose key is not frozen': (wrong) => [
      stalled({ transactions: [record('queued')], isFrozen: !wrong }),
    ],
    'a nonce gap without an alert': (wrong) => [
      stalled({
        transactions: [record('sent', { nonce: 1 })],
        alerts: wrong ? [] : ['it waits for the nonce 0'],
      }),
    ],
  },
  'G8 used nonce': {
    'a replacement whose original was mined long ago': (wrong) => [
      requested('two'),
      mined('one'),
      wrong ? 200_000 : 1_000,
      make('shown', { id: 'two' })({ party: 'bob' }),
    ],
  },
  'G8 own original': {
    'an error instead of the hash': (wrong) => [
      sent('one'),
      ordered({ nonce: { value: 0, from: 'advice', since: 0 }, tip: 2 }),
      mined(wrong ? 'one' : 'other'),
      returned(),
    ],
  },
  'G8 rate limit': {
    'a call to the node during its rate limit pause': (wrong) => [
      wrong && make('hurried', { method: 'eth_chainId' })(),
    ],
  },
};

function failedChecks(entries: readonly Entry[]): string[] {
  const trace = new Trace({ parties: ['alice', 'bob'], dishonest: [], approval: 'policy' });
  let time = 0;
  const add = (entry: Entry): void => {
    if (typeof entry === 'number') time += entry;
    else if (entry && 'type' in entry) trace.add(entry, time);
    else if (entry) entry.forEach(add);
  };
  add([started(), entries]);
  return Object.entries(PAYMENT_CHECKS).flatMap(([check, find]) => [...find(trace)].map(() => check));
}

for (const [check, examples] of Object.entries(EXAMPLES))
  for (const [name, entries] of Object.entries(examples))
    test(`${check}: ${name}`, () => {
      assert.deepEqual([failedChecks(entries(true)), failedChecks(entries(false))], [[check], []]);
    });
