// Tests the checks of payments with ids. Each example has one form that violates its check, and one that does
// not.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INVOICE_CHECKS } from './invoice-guarantees.js';
import { type Observation, Trace } from './trace.js';

const make =
  <T extends Observation['type']>(type: T, defaults: Omit<Observation<T>, 'type' | 'party'>) =>
  (fields: Partial<Observation<T>> = {}): Observation =>
    ({ type, party: 'alice', ...defaults, ...fields }) as Observation;

const order = { id: 'one', wei: '1' };
const invoiced = make('invoiced', { ...order, invoice: 0, payment: 0, amount: 1, to: '', call: 0, sum: 1 });
const transferred = make('transferred', { hash: 'first', wei: '1', batch: 'first' });
const told = make('told', { ...order, batch: 'first', state: 'failed', cause: 'denied' });

const row = (payment: number) => ({
  number: payment,
  kind: 'ethereum',
  amount: 6,
  transaction: { payment, nonce: 0 },
});

const ROW = { ...row(7), fee: 100 };
const ASKED = make('requested', { id: 'asked', operation: 'sign', role: 'payment request', message: ROW })();

/** Returns a signing of the row of `ASKED`, at which `parties` get as far as releasing their parts. */
const signed = (
  id: string,
  { nonce = 5, payment = 7, fee = 100 },
  parties = ['alice', 'bob'],
): Observation[] => [
  make('requested', { id, operation: 'sign', role: 'signing', of: 'asked' })({
    message: { ...ROW, fee, transaction: { payment, nonce } },
  }),
  ...['alice', 'bob'].map((party) =>
    make('signing', { id, quorum: ['alice', 'bob'], rule: 'large', approvers: ['ann'] })({ party }),
  ),
  ...parties.map((party) => make('released', { id })({ party })),
];

const EXAMPLES: Record<keyof typeof INVOICE_CHECKS, (wrong: boolean) => (Observation | false)[]> = {
  'G6 one payment for an id': (wrong) => [
    invoiced({ wei: '2' }),
    transferred(),
    !wrong && make('undone', { hash: 'first' })(),
    transferred({ hash: 'second', wei: '2' }),
  ],
  'G6 failed is final': (wrong) => [told({ batch: wrong ? 'first' : 'earlier' }), transferred()],
  'G6 paid is true': (wrong) => [transferred(), told({ state: 'paid', hash: wrong ? 'other' : 'first' })],
  'G6 refused payment': (wrong) => [
    make('invoice refused', { ...order, call: 0, code: 'USAGE', reason: '' })(),
    !wrong && invoiced({ party: 'bob' }),
    transferred(),
  ],
  'G5 stopped payment': (wrong) => [
    make('invoice stopped', { id: 'one' })(),
    !wrong && make('invoice sped up', { id: 'one' })(),
    make('offered', { wei: '1', nonce: 0 })(),
  ],
  'G3 one approval pays once': (wrong) => [
    ASKED,
    ...signed('first', { nonce: 5 }),
    ...signed('second', { nonce: wrong ? 6 : 5 }),
  ],
  'G4 withdrawn payment': (wrong) => [
    make('invoice withdrawn', { wei: '1', batch: wrong ? 'first' : 'earlier' })(),
    transferred(),
  ],
  'G8 prompt invoice': (wrong) => [
    make('base fee', { gwei: wrong ? 40 : 610 })(),
    make('step', { action: 'invoice' })(),
  ],
  'G8 account moves on': (wrong) => [
    make('still waiting', { id: 'one', reason: 'waits', requests: ['asked'] })(),
    make('shown', { id: wrong ? 'other' : 'asked' })(),
  ],
  'G8 sent payment is mined': (wrong) => [
    make('left alone', { id: 'one', state: 'sent', isMined: !wrong })(),
  ],
  'G8 payment ends': (wrong) => [make('closed books', { id: 'one', state: wrong ? 'waiting' : 'failed' })()],
  'G8 final payment is listed alike': (wrong) => [
    make('listed', { id: 'one', isFinal: true, outcome: 'paid' })(),
    make('listed', { id: 'one', isFinal: !wrong, outcome: wrong ? 'sent' : 'paid' })({ party: 'bob' }),
  ],
  'G8 whole ledger': (wrong) => [
    make('listed', { id: 'one', isFinal: true, outcome: 'paid' })(),
    make('exported', { ids: wrong ? [] : ['one'] })({ party: 'bob' }),
  ],
  'G8 payment beside JSON-RPC': (wrong) => [
    make('offered', { wei: '1', nonce: 0 })(),
    make('offered', { wei: '2', nonce: wrong ? 0 : 1 })(),
  ],
  'G8 payment without obstacle': (wrong) => [
    make('step', { action: wrong ? 'kill' : 'cancel-invoice' })(),
    told({ cause: 'cancelled' }),
  ],
};

function failedChecks(entries: readonly (Observation | false)[], pause = 11_000): string[] {
  const trace = new Trace({ parties: ['alice', 'bob'], dishonest: [], approval: 'policy' });
  for (const [at, entry] of [invoiced(), ...entries].entries()) if (entry) trace.add(entry, pause * at);
  return Object.entries(INVOICE_CHECKS).flatMap(([check, find]) => [...find(trace)].map(() => check));
}

for (const [check, entries] of Object.entries(EXAMPLES))
  test(check, () => {
    const pause = { 'G8 prompt invoice': 60_000, 'G3 one approval pays once': 0 }[check];
    assert.deepEqual(
      [failedChecks(entries(true), pause), failedChecks(entries(false), pause)],
      [[check], []],
    );
  });

test('a row may wait for a budget only while that has no room for it', () => {
  const under = (perDay: string): string[] => {
    const file = { consoles: {}, previous: null, people: {}, lists: { payees: [] }, rules: [] };
    const message = { ...row(0), amount: 30 };
    return failedChecks([
      make('policy', { hash: '', file: { ...file, budgets: [{ name: 'all', perDay }] } })(),
      make('requested', { id: 'asked', operation: 'sign', role: 'payment request', message })(),
      make('still waiting', { id: 'one', reason: "waits for a limit: Over today's budget", requests: [] })(),
    ]);
  };
  assert.deepEqual([under('3'), under('2.9')], [['G8 account moves on'], []]);
});

test('an approval gives no other content and no higher fee, and only complete signatures count', () => {
  const second = (...between: Observation[]) => [
    ...signed('first', {}),
    ...between,
    ...signed('second', { nonce: 6 }),
  ];
  const cases = [
    [signed('other', { payment: 8 }), 1],
    [signed('dear', { fee: 101 }), 1],
    [[...signed('half', {}, ['bob']), ...signed('second', { nonce: 6 })], 0],
    [second(make('lost', { hasBackups: true, isCurrent: true })()), 1],
    [second(make('restored', { problems: [] })()), 0],
  ] as const;
  for (const [entries, count] of cases) assert.equal(failedChecks([ASKED, ...entries], 0).length, count);
});

test('an id may be unknown only if its last call was refused, and it has neither ended nor been asked about', () => {
  const refused = make('invoice refused', { ...order, call: 0, code: 'DISAGREEMENT', reason: '' })();
  const unknown = make('closed books', { id: 'one', state: undefined })();
  const asked = [
    { ...ASKED, ids: ['one'] },
    make('posted', { id: 'asked', event: 'waiting', says: 'open' })(),
  ];
  const cases = [[refused, told({ state: 'waiting' })], [], [refused, told()], [refused, ...asked]];
  assert.deepEqual(
    cases.map((entries) => failedChecks([...entries, unknown]).length),
    [0, 1, 1, 1],
  );
});
