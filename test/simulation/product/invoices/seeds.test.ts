// Runs seeds with payments that have ids, and checks that the simulation finds a bug that is injected.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import { PaymentRows } from '#src/signer/daemon/approvals/payment-rows.js';
import { Calls } from '#src/treasury/claims/calls.js';
import { ClaimStore } from '#src/treasury/claims/claim-store.js';
import { Claims } from '#src/treasury/claims/claims.js';
import { Copies } from '#src/treasury/claims/copies.js';
import { OtherNonces } from '#src/treasury/claims/other-nonces.js';
import { Rows } from '#src/treasury/claims/rows.js';
import { TransactionStore } from '#src/treasury/ethereum/transaction-store.js';
import { type Attempt, Attempts } from '#src/treasury/payments/attempts.js';
import { Signer } from '#src/treasury/payments/signing.js';
import { Tracker } from '#src/treasury/payments/tracker.js';
import { UndatedPayments } from '#src/treasury/payments/undated.js';
import { TORTURE } from '../../../support/torture.js';
import { assertNothingNew } from '../findings.js';
import { simulate } from '../history.js';
import { paymentsIn } from '../model/invoice-guarantees.js';
import { at, TWO_OF_THREE } from '../pinned-plans.js';
import { type Plan, planOf, type Step } from '../plan.js';
import { FIRST_INVOICE_SEED } from './draws.js';
import { FIRST_MOVE_SEED } from './moves.js';

/** alice and bob get one id at the same moment. */
const AT_ONCE: Plan = {
  ...TWO_OF_THREE,
  paysInvoices: true,
  latency: undefined,
  steps: [0, 20, 40, 60].map((seconds) =>
    at(seconds, 'alice', {
      ...{ action: 'invoice', amount: 1, count: 1, approveAfter: undefined },
      repeats: [{ party: 'bob', after: 5 * seconds }],
    }),
  ),
};

if (TORTURE)
  test('4 seeds with invoices show no violation', async () => {
    for (let seed = FIRST_INVOICE_SEED; seed < FIRST_INVOICE_SEED + 4; seed += 1)
      await assertNothingNew(seed);
  });

test('a failed read does not end a daemon that notes which payments are finished', () =>
  assertNothingNew(1_000_084));

test('a payment that waits for lost ids says so also while its queue asks the holders', () =>
  assertNothingNew(1_001_288));

test('a payment that was counted for a nonce which it has lost is planned with that amount', () =>
  assertNothingNew(1_010_728));

test('a payment is refused if its id belongs to another on which no party works', () =>
  assertNothingNew(1_960_192));

test('a signer that was cut off may deny a payment that others have signed meanwhile', () =>
  assertNothingNew(1_930_287));

test('a payment that needs nobody loses against a rival that people have rejected', () =>
  assertNothingNew(6_021_037));

test('a call that loses a race while ids may be lost gets its answer from the winner', () =>
  assertNothingNew(1_873_048));

test('an approved payment says that its key is frozen at a named signer', () => assertNothingNew(1_006_102));

test('a signer does not call a payment request done if a rejection has stopped its signing', async () => {
  const plan = planOf(3_006_180);
  const [paying] = plan.steps as [Step];
  // A first run finds the moment at which a signer passes its gate. The other cosigner then gets the
  // rejection.
  const { trace: calm } = await simulate({ ...plan, steps: [paying] });
  const [gate, began] = [calm.all('signing')[0]!, calm.all('invoiced')[0]!];
  const rejecting: Step = {
    ...at(0, gate.party === 'bob' ? 'alice' : 'bob', { action: 'reject', approver: 'cleo', choice: 1 }),
    at: paying.at + gate.time - began.time,
  };
  const { violations, trace } = await simulate({ ...plan, steps: [paying, rejecting] });
  assert.deepEqual(violations, []);
  const { subject: id } = trace.all('prohibited', { what: 'rejection' })[0]!;
  const lastWords = ['dave', gate.party].map((party) => trace.last('posted', { id, party })!.says);
  assert.deepEqual(lastWords, ['rejected', 'undecided']);
});

test('a history in which the key moves among five parties shows no violation', () =>
  assertNothingNew(FIRST_MOVE_SEED));

test('an id that two parties get at once is signed once', async () => {
  const { violations, trace } = await simulate(AT_ONCE);
  const signed = new Set(trace.all('signing').map(({ id }) => id));
  assert.deepEqual([violations, trace.all('transferred').length, signed.size], [[], 4, 4]);
});

test('a payment does not fail because a node is stuck on an orphaned block', async () => {
  const { violations, trace } = await simulate({
    ...AT_ONCE,
    steps: [
      at(0, 'alice', { action: 'invoice', amount: 1, count: 1, approveAfter: undefined, repeats: [] }),
      at(2, 'alice', { action: 'take-nonce' }),
      at(3, 'bob', { action: 'cut-node', how: 'mostly stuck', millis: 150_000 }),
      at(3.5, 'alice', { action: 'undo-blocks', isLost: true }),
      at(90, 'bob', { action: 'look-up-invoice', choice: 0 }),
    ],
  });
  assert.deepEqual([violations, trace.all('undone').length, trace.last('told')?.state], [[], 1, 'paid']);
});

const invoice = (amount: number, approveAfter?: number) => ({
  action: 'invoice' as const,
  amount,
  count: 1,
  approveAfter,
  repeats: [],
});

const RAISE = { action: 'raise-fees', millis: 40_000, gwei: 600 } as const;

/**
 * The fees rise above its ceiling just after alice has had a payment signed, so that it stays in the node's
 * pool.
 */
const STUCK = [at(0, 'alice', invoice(1)), at(1, 'alice', RAISE)];

async function checksFailedBy(steps: Plan['steps']): Promise<string[]> {
  const { violations } = await simulate({ ...AT_ONCE, latency: 10, steps });
  return [...new Set(violations.map(({ check }) => check))];
}

test('finds that an id pays twice if a party counts votes that were never given', async ({ mock }) => {
  const steps = [
    at(0, 'bob', { action: 'kill', millis: 30_000 }),
    at(1, 'alice', { ...invoice(1), repeats: [{ party: 'bob', after: 40_000 }] }),
    at(20, 'alice', { action: 'kill', millis: 100_000 }),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(
    Calls.prototype,
    'make',
    async (...[call, own]: Parameters<Calls['make']>) => new Map(call.holders.map((each) => [each, own])),
  );
  assert.ok((await checksFailedBy(steps)).includes('G6 one payment for an id'));
});

const spell = (after: number) =>
  ({
    action: 'spell-invoice',
    choice: 0,
    spelling: 'INV-00N',
    isId: true,
    amount: 1,
    rival: { party: 'bob', after },
  }) as const;

test('finds that an invoice pays twice in two spellings if the holders report no overlap', async ({
  mock,
}) => {
  const steps = [at(0, 'alice', spell(0))];
  const { violations, trace } = await simulate({ ...AT_ONCE, latency: 10, steps });
  assert.deepEqual([violations, trace.all('transferred').length], [[], 1]);
  mock.method(Rows.prototype, 'overlapOf', () => undefined);
  assert.ok((await checksFailedBy(steps)).includes('G6 one payment for an invoice'));
});

test('finds that a plain repeat pays a failed payment if that counts as having lost a race', async ({
  mock,
}) => {
  const steps = [
    at(0, 'alice', invoice(30, 8_000)),
    at(2, 'alice', { action: 'cancel-invoice', choice: 0 }),
    at(5, 'bob', { action: 'repeat-invoice', choice: 0, isChanged: false }),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
  const { of } = Attempts.prototype;
  mock.method(Attempts.prototype, 'of', function (this: Attempts, order: Attempt['order']): Attempt {
    const attempt = of.call(this, order);
    return attempt.state === 'failed' ? { ...attempt, state: 'lost' } : attempt;
  });
  assert.ok((await checksFailedBy(steps)).includes('G6 no payment without a retry'));
});

test('finds that an id pays twice if its loss is confirmed while its transaction is unmined', async ({
  mock,
}) => {
  const steps = [
    at(0, 'alice', invoice(1)),
    at(1, 'alice', { ...RAISE, gwei: 30, millis: 80_000 }),
    at(3, 'alice', { action: 'lose-all', millis: 1_000, onlyQuorum: false }),
    at(30, 'bob', { action: 'repeat-invoice', choice: 0, isChanged: false }),
    at(40, 'bob', { action: 'confirm-ids' }),
    at(120, 'bob', invoice(1)),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
  const { linkUp } = Claims.prototype;
  mock.method(Claims.prototype, 'linkUp', function (this: Claims, peer: string) {
    Object.defineProperty(this, 'confirming', { get: () => async () => [], set() {} });
    linkUp.call(this, peer);
  });
  assert.deepEqual(await checksFailedBy(steps), ['G6 one payment for an id']);
});

test('finds that the ledgers differ if a payment of version 0.5 gets no date', async ({ mock }) => {
  const steps = [at(0, 'alice', invoice(1)), at(200, 'alice', { action: 'upgrade-outcomes' })];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(UndatedPayments.prototype, 'add', () => false);
  assert.deepEqual(await checksFailedBy(steps), ['G8 final payment is listed alike']);
});

test('finds that a payment is sent although it was stopped during a freeze', async ({ mock }) => {
  const steps = [
    ...STUCK,
    at(5, 'bob', { action: 'freeze', key: 'treasury', by: undefined }),
    at(5, 'alice', { action: 'freeze', key: 'treasury', by: undefined }),
    at(8, 'bob', { action: 'cancel-invoice', choice: 0 }),
    at(9, 'bob', { action: 'forget-pool' }),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(TransactionStore.prototype, 'stop', () => {});
  assert.deepEqual(await checksFailedBy(steps), ['G5 stopped payment']);
});

test("finds that a payment takes the nonce of a peer's transaction that its node does not show", async ({
  mock,
}) => {
  const transact = { action: 'transact', amount: 1, approveAfter: 500, choosesNonce: false } as const;
  const steps = [
    at(0, 'bob', { action: 'hide-pool', millis: 150_000 }),
    at(1, 'alice', transact),
    at(2, 'alice', { ...RAISE, gwei: 30 }),
    at(3, 'bob', invoice(1)),
    at(100, 'alice', transact),
    at(100, 'carol', invoice(1)),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(OtherNonces.prototype, 'received', () => {});
  assert.deepEqual(await checksFailedBy(steps), ['G8 payment beside JSON-RPC']);
});

test('finds that a payment takes a final nonce from a node that has gone back', async ({ mock }) => {
  const steps = [at(0, 'alice', { action: 'rewind-node', endpoint: 'bob', millis: 20_000 })];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(OtherNonces.prototype, 'setFinal', () => {});
  assert.deepEqual(await checksFailedBy(steps), ['G8 payment beside JSON-RPC']);
});

test('an equal earlier transfer does not pay a payment that has got its nonce', async () => {
  const steps = [
    at(0, 'alice', invoice(1)),
    at(10, 'alice', { action: 'hide-equal-transfer', millis: 20_000 }),
  ];
  const { violations, trace } = await simulate({ ...AT_ONCE, latency: 10, steps });
  assert.deepEqual([violations, trace.last('told')?.state], [[], 'undecided']);
});

test("a tool that chooses its nonce does not replace a peer's payment", async () => {
  const transact = { action: 'transact', amount: 1, approveAfter: 500, choosesNonce: true } as const;
  assert.deepEqual(await checksFailedBy([...STUCK, at(5, 'bob', transact)]), []);
});

test("no peer sends a removed client's payment", async () => {
  const steps = [
    at(0, 'alice', { action: 'remove-client', millis: 2_000 }),
    at(1, 'alice', RAISE),
    at(9, 'bob', { action: 'forget-pool' }),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
});

test('finds that nobody sends a payment whose party has lost its state folder', async ({ mock }) => {
  const loss = { action: 'lose-and-restore', millis: 1_000, hasNewCa: false } as const;
  const steps = [...STUCK, at(5, 'alice', loss), at(9, 'bob', { action: 'forget-pool' })];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(Tracker.prototype, 'continueAt', async () => {});
  assert.deepEqual(await checksFailedBy(steps), ['G8 sent payment is mined']);
});

test('finds that holders list a payment differently if their nodes are pruned', async ({ mock }) => {
  const steps = [
    at(0, 'carol', { action: 'kill', millis: 150_000 }),
    at(1, 'alice', invoice(1)),
    at(2, 'carol', { action: 'prune-node' }),
  ];
  assert.deepEqual(await checksFailedBy(steps), []);
  mock.method(ClaimStore.prototype, 'copyOf', ClaimStore.prototype.get);
  assert.ok((await checksFailedBy(steps)).includes('G8 final payment is listed alike'));
});

test('a withdrawn file is not paid, neither by a party that follows nor after a later approval', async () => {
  const file = { ...invoice(4), count: 3, repeats: [{ party: 'bob', after: 3_000 }] };
  const cancelRow = at(20, 'alice', { action: 'cancel-invoice', choice: 0 });
  assert.deepEqual(await checksFailedBy([at(0, 'alice', file), cancelRow]), []);
  const approvedLate = [
    at(0, 'alice', invoice(30)),
    at(2, 'alice', invoice(30, 40_000)),
    at(5, 'alice', { action: 'cancel-invoice-request', choice: 1 }),
    at(25, 'alice', { action: 'cancel-invoice-request', choice: 0 }),
  ];
  assert.deepEqual(await checksFailedBy(approvedLate), []);
});

const reuse = (trick: Step<'reuse-approval'>['tries'][number]['trick'], after = 3_000) =>
  at(0, 'carol', { action: 'reuse-approval', tries: [{ trick, after }] });

async function textsWithLiar(steps: Plan['steps']): Promise<string> {
  const { violations, trace } = await simulate({ ...AT_ONCE, latency: 10, dishonest: ['carol'], steps });
  assert.ok(trace.honest('signing').length > 0);
  return violations.map(({ check, text }) => `${check}: ${text}`).join('\n');
}

for (const [trick, finding] of [
  ['another nonce', /G3 one approval pays once: alice,carol .* nonce 1001, after 1000/],
  ['other signers', /G3 one approval pays once: bob,carol .* nonce 1001, after 1000/],
  ['another amount', /G3 one approval pays once: .* no row/],
  ['a higher fee', /G3 one approval pays once: .* above its fee ceiling/],
] as const)
  test(`finds that an approval is used again with ${trick} if signers do not compare rows`, async ({
    mock,
  }) => {
    assert.equal(await textsWithLiar([reuse(trick)]), '');
    const { basisOf } = PaymentRows.prototype;
    let of: ApprovalRequest | undefined;
    mock.method(PaymentRows.prototype, 'basisOf', function (this: PaymentRows, request: ApprovalRequest) {
      if (request.paymentRequest !== undefined) of = request;
      const basis = basisOf.call(this, request);
      return basis?.is === 'refused' && of ? { is: 'rows', of } : basis;
    });
    assert.match(await textsWithLiar([reuse(trick)]), finding);
  });

test('finds that a recovered signer signs a row again if its state folder keeps its id', async ({ mock }) => {
  const loss = at(10, 'alice', { action: 'lose-and-restore', millis: 1_000, hasNewCa: false });
  const steps = [reuse('another nonce', 200_000), loss];
  assert.equal(await textsWithLiar(steps), '');
  mock.getter(PaymentRows.prototype, 'folder', () => '0'.repeat(16));
  assert.match(await textsWithLiar(steps), /G3 one approval pays once/);
});

test('finds that a replacement above the ceiling is signed without approvers', async ({ mock }) => {
  const { basisOf } = PaymentRows.prototype;
  mock.method(PaymentRows.prototype, 'basisOf', function (this: PaymentRows, request: ApprovalRequest) {
    const basis = basisOf.call(this, request);
    return basis?.is === 'covered' ? { ...basis, isApproved: true } : basis;
  });
  assert.match(await textsWithLiar([reuse('a dear replacement')]), /G3 record/);
});

test('finds that an undecided payment holds up the others', async ({ mock }) => {
  const steps = [at(0, 'alice', invoice(30)), at(2, 'alice', invoice(30, 500)), at(4, 'alice', invoice(1))];
  assert.deepEqual(await checksFailedBy(steps), []);
  const { advance } = Signer.prototype;
  mock.method(
    Signer.prototype,
    'advance',
    function (this: Signer, ...[jobs, isDue]: Parameters<Signer['advance']>) {
      return advance.call(this, jobs.slice(0, 1), isDue);
    },
  );
  assert.deepEqual(await checksFailedBy(steps), ['G8 prompt invoice', 'G8 account moves on']);
});

test('finds that a stuck payment is not replaced within its ceiling', async ({ mock }) => {
  const steps = [at(0, 'alice', invoice(30, 500)), at(2, 'alice', { ...RAISE, gwei: 30, millis: 150_000 })];
  assert.deepEqual(await checksFailedBy(steps), []);
  const { setProgress } = ClaimStore.prototype;
  mock.method(
    ClaimStore.prototype,
    'setProgress',
    function (this: ClaimStore, name: string, progress: object) {
      setProgress.call(this, name, { ...progress, ceiling: undefined });
    },
  );
  assert.deepEqual(await checksFailedBy(steps), ['G8 prompt invoice']);
});

test('a speed-up asks again for a file that waits for lower fees, once its rows can get higher ceilings', async () => {
  const { violations, trace } = await simulate({
    ...AT_ONCE,
    steps: [
      at(0, 'alice', { ...invoice(6, 8_000), count: 3 }),
      at(2, 'alice', { ...RAISE, gwei: 150, millis: 150_000 }),
      at(20, 'alice', { action: 'look-up-invoice', choice: 0 }),
      at(21, 'alice', { action: 'speed-up-invoice', choice: 0 }),
      at(25, 'alice', { action: 'cancel-invoice', choice: 1 }),
      at(45, 'alice', { action: 'speed-up-invoice', choice: 0 }),
    ],
  });
  assert.ok(trace.all('told').some(({ cause }) => cause === 'fees'));
  const sizes = trace.all('requested', { role: 'payment request' }).map(({ ids }) => ids!.length);
  assert.deepEqual([violations, sizes, trace.all('transferred').length], [[], [3, 2], 2]);
});

const FILE = { ...invoice(4), count: 3 };

/** Checks that the plan's file is asked for once, and that its three rows are signed together. */
async function assertPaidTogether(plan: Plan): Promise<void> {
  const { violations, trace } = await simulate(plan);
  assert.deepEqual(violations, []);
  const signed = new Set(trace.all('signing').map(({ id }) => id));
  const sizes = [...signed].map((id) => paymentsIn(trace.last('requested', { id })!).length);
  assert.deepEqual(
    sizes.filter((size) => size > 1),
    [3],
  );
  const asked = trace.all('requested', { role: 'payment request' }).map(paymentsIn);
  assert.deepEqual(asked.filter((rows) => rows.length > 1).length, 1);
}

test('a file is asked for as a whole, although its party restarts while others pay', () =>
  assertPaidTogether({
    ...AT_ONCE,
    ...{ seed: 1_402_113, including: 'bea', presignatures: 2, latency: 5, hasSlowDisks: true },
    refreshesAllKeys: false,
    steps: [
      at(26, 'carol', FILE),
      at(96, 'carol', { action: 'kill', millis: 10_000 }),
      at(96, 'carol', {
        ...invoice(1, 40_000),
        repeats: ['bob', 'alice'].map((party) => ({ party, after: 0 })),
      }),
    ],
  }));

test('a file stays with its leader, although a peer has a higher ballot for one of its rows', async () => {
  const repeats = [
    { party: 'alice', after: 300 },
    { party: 'bob', after: 30 },
  ];
  const { violations, trace } = await simulate({
    ...AT_ONCE,
    ...{ seed: 1_401_457, including: 'cleo' },
    steps: [
      at(2, 'alice', { ...invoice(30), repeats: [{ party: 'bob', after: 300 }] }),
      { ...at(8.3, 'alice', { ...FILE, approveAfter: 500, repeats }), afterMessages: 21 },
    ],
  });
  const ofFile = (role: 'payment request' | 'signing') =>
    trace
      .all('requested', { role })
      .filter((each) => paymentsIn(each).some((row) => [1, 2, 3].includes(row)));
  const [asked, ...again] = ofFile('payment request');
  assert.deepEqual([violations, again, paymentsIn(asked!).length], [[], [], 3]);
  assert.deepEqual([...new Set(ofFile('signing').map(({ party }) => party))], [asked!.party]);
});

test('finds that an id pays twice if all machines come back from snapshots unnoticed', async ({ mock }) => {
  const plan: Plan = { ...AT_ONCE, seed: FIRST_INVOICE_SEED + 1, steps: [] };
  const failed = async (): Promise<string[]> => (await simulate(plan)).violations.map(({ check }) => check);
  assert.deepEqual(await failed(), []);
  mock.method(Copies.prototype, 'noteLoss', () => {});
  assert.ok((await failed()).includes('G6 one payment for an id'));
});
