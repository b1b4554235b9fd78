// Runs histories in which people decide on a file, and somebody or something then works against that
// decision.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TORTURE } from '../../../support/torture.js';
import { assertNothingNew } from '../findings.js';
import { simulate } from '../history.js';
import { at, TWO_OF_THREE } from '../pinned-plans.js';
import { SECOND, type Setup, type Step } from '../plan.js';
import { FIRST_FILE_SEED, NIGHT_MILLIS } from './file-draws.js';

const file = (amounts: number[], answer: Step<'file'>['answer']) =>
  ({ action: 'file', amounts, answer, after: 2_000, hasTwoPayees: true, failsAfter: undefined }) as const;
const retry = (how: Step<'retry-file'>['how'], answer: Step<'file'>['answer']) =>
  ({ action: 'retry-file', choice: 0, how, answer, after: 500 }) as const;
const correction = (answer: Step<'file'>['answer']) => ({ choice: 0, isRenamed: true, answer, after: 500 });
const change = (edit: Step<'change-policy'>['edit']) =>
  ({ action: 'change-policy', edit, approver: 'ann', approveAfter: 500, isDurable: true }) as const;
const raise = (gwei: number) => ({ action: 'raise-fees', gwei, millis: 40_000 }) as const;
const REPEAT = { action: 'repeat-file', choice: 0 } as const;

/** An approved file that cannot be signed for 40 seconds. */
const HELD = [at(0, 'alice', file([6, 6], 'approve')), at(1.5, 'alice', raise(600))];

interface Story {
  readonly setup?: Partial<Setup>;
  readonly steps: readonly Step[];
  readonly reaches: string;
  /**
   * The ids that are paid in the end, without the prefix `invoice-`. Approvers allow what is still open then.
   */
  readonly paid: readonly string[];
}

const STORIES: Record<string, Story> = {
  'a rejection fails the rows that would need nobody, and a repeat pays none': {
    setup: { fileRules: { payees: 'listed', perFile: '7' } },
    steps: [at(0, 'alice', file([30, 30, 1], 'reject')), at(10, 'bob', REPEAT)],
    reaches: 'a repeat of a rejected file',
    paid: [],
  },
  'a rejected replacement has ended the approved first version, although its party is down': {
    steps: [
      at(0, 'alice', { ...file([6, 6], 'approve'), after: 4_000 }),
      at(1, 'carol', { action: 'replace-file', ...correction('reject'), after: 6_000 }),
      at(3, 'alice', raise(600)),
      at(5, 'carol', { action: 'kill', millis: 70_000 }),
    ],
    reaches: 'a rejected replacement',
    paid: [],
  },
  'a replacement pays its own rows, and its repeat changes nothing': {
    steps: [
      at(0, 'alice', file([6, 6], 'none')),
      at(2, 'bob', { action: 'replace-file', ...correction('approve') }),
      at(20, 'carol', REPEAT),
    ],
    reaches: 'a replaced batch',
    paid: ['0', '2'],
  },
  'a correction without replace is refused, and the first version is paid whole': {
    steps: [
      at(0, 'alice', file([6, 6], 'none')),
      at(2, 'bob', { action: 'correct-file', ...correction('approve') }),
    ],
    reaches: 'a refused correction',
    paid: ['0', '1'],
  },
  'the repeat of a retry does not undo its withdrawal': {
    steps: [
      at(0, 'alice', file([6, 6], 'reject')),
      at(10, 'bob', retry('unchanged', 'none')),
      at(15, 'alice', { action: 'cancel-file', choice: 0 }),
      at(20, 'carol', REPEAT),
    ],
    reaches: 'a repeat of a retry or replacement',
    paid: [],
  },
  'a file above the amount of its rule is one request, if perFile allows it': {
    setup: { fileRules: { payees: 'listed', perFile: '7' } },
    steps: [at(0, 'alice', file([30, 30, 1], 'approve'))],
    reaches: 'a signed file that needs perFile',
    paid: ['0', '1', '2'],
  },
  'a corrected retry needs people at a party that has missed the rejection': {
    steps: [
      at(0, 'carol', { action: 'kill', millis: 10_000 }),
      at(1, 'alice', file([30, 1], 'reject')),
      at(15, 'carol', retry('corrected', 'approve')),
    ],
    reaches: 'a retry at another party that was down',
    paid: ['0', '1'],
  },
  'a retry needs people on the next day, when the limit has room': {
    steps: [
      at(0, 'alice', file([8], 'none')),
      at(5, 'alice', file([6], 'reject')),
      at(90, 'alice', { action: 'next-day' }),
      at(100 + NIGHT_MILLIS / SECOND, 'bob', retry('unchanged', 'reject')),
    ],
    reaches: 'a retry on the next day',
    paid: ['0'],
  },
  'a new automatic rule does not pay a file that the SDK has moved to another party': {
    steps: [
      at(0, 'alice', { ...file([6, 6], 'none'), failsAfter: 3_000 }),
      at(5, 'bob', change('add an automatic rule')),
    ],
    reaches: 'a fail-over of the SDK',
    paid: ['0', '1'],
  },
  'a speed-up of a batch above its ceilings needs people': {
    steps: [
      at(0, 'alice', file([4, 4, 4], 'approve')),
      at(5, 'alice', raise(200)),
      at(8, 'alice', { action: 'speed-up-file', choice: 0, maxFee: undefined }),
    ],
    reaches: 'a replacement that needs people',
    paid: ['0', '1', '2'],
  },
  'a speed-up of a stopped payment needs people': {
    steps: [
      at(0, 'alice', file([30], 'approve')),
      at(5, 'alice', raise(30)),
      at(6, 'alice', { action: 'stop-file', choice: 0 }),
      at(8, 'alice', { action: 'speed-up-file', choice: 0, maxFee: undefined }),
    ],
    reaches: 'a speed-up of a stopped payment',
    paid: ['0'],
  },
  'a new supplier and a new budget void no approval': {
    setup: { budget: { perDay: '9', isLate: true } },
    steps: [...HELD, at(6, 'bob', change('add a supplier')), at(10, 'bob', change('add the budget'))],
    reaches: 'other lists or budgets after an approval',
    paid: ['0', '1'],
  },
  'a removed address is not paid, although the rule allows any recipient': {
    setup: { fileRules: { payees: 'any' } },
    steps: [...HELD, at(6, 'bob', change('swap the payee'))],
    reaches: 'a removed address after an approval',
    paid: ['1'],
  },
  'a file that its budget cannot cover does not begin, and is withdrawn as a whole': {
    setup: { budget: { perDay: '4', isLate: false } },
    steps: [
      at(0, 'alice', { ...file([6, 6], 'approve'), after: 10_000 }),
      at(1, 'alice', file([30], 'approve')),
      at(20, 'alice', { ...REPEAT, choice: 1 }),
      at(25, 'bob', { action: 'cancel-file', choice: 1 }),
    ],
    reaches: 'a file that waits for a limit or budget',
    paid: ['2'],
  },
  'a file that a colleague takes over is paid without the approvals of both senders': {
    setup: { senders: { alice: 'ann', bob: 'bea' } },
    steps: [
      at(0, 'alice', file([6, 6], 'approve')),
      at(1, 'alice', { action: 'kill', millis: 70_000 }),
      at(3, 'bob', REPEAT),
    ],
    reaches: 'an approval by one of two senders',
    paid: ['0', '1'],
  },
  'with feesPerFile, high fees do not keep a file from its request': {
    setup: { fileRules: { payees: 'listed', feesPerFile: '0.05' } },
    steps: [at(0, 'alice', raise(200)), at(1, 'alice', file([4, 4, 4], 'approve'))],
    reaches: 'a signed file that needs feesPerFile',
    paid: ['0', '1', '2'],
  },
};

for (const [name, { setup, steps, reaches, paid }] of Object.entries(STORIES))
  test(name, async () => {
    const { violations, situations, trace } = await simulate({
      ...TWO_OF_THREE,
      paysInvoices: true,
      latency: 10,
      fileRules: { payees: 'listed' },
      ...setup,
      steps,
    });
    assert.deepEqual(
      violations.map(({ check, text }) => `${check}: ${text}`),
      [],
    );
    assert.ok(situations.includes(reaches), `the history reaches only: ${situations.join('; ')}`);
    // The final phase makes tiny payments of its own.
    const ids = trace
      .all('transferred')
      .flatMap(({ wei }) => trace.last('invoiced', { wei }) ?? [])
      .flatMap(({ id, amount }) => (amount > 0 ? id.replace('invoice-', '') : []));
    assert.deepEqual(ids.sort(), paid);
  });

test('a holder that was cut off lists a withdrawn row as the others do', () => assertNothingNew(4_450_415));

test('the retry of an automatic payment that an approver has rejected needs people', () =>
  assertNothingNew(4_600_603));

test('a payment that is interrupted until the next day says that it has expired', () =>
  assertNothingNew(4_450_798));

test('a retry needs people if the leader of its file was lost just before it asked them', () =>
  assertNothingNew(4_500_260));

test('a rejected row is not asked for again at a party that was down, when its leader is lost', () =>
  assertNothingNew(4_888_023));

test('a rejected file is not asked for again, when its leader is lost', () => assertNothingNew(4_940_201));

test('the rejection of a request whose row another party has sent ends the rest of its file', () =>
  assertNothingNew(5_930_137));

test('a file is not paid in part when it is sent again, if a cancellation has overtaken its rejection', () =>
  assertNothingNew(4_930_272));

test('a retry may need people if its first attempt was cancelled just before they were asked', () =>
  assertNothingNew(4_930_769));

test('a single payment may use the part of a budget that a cancelled one with its nonce has taken', () =>
  assertNothingNew(5_873_481));

test('a caller is no sender if a crash has ended its call before any request', () =>
  assertNothingNew(5_878_390));

test('a party withdraws its signing if the payment has failed at another, after the fees have risen', async () => {
  for (const seed of [6_878_375, 6_879_605]) await assertNothingNew(seed);
});

test('of two overlapping files that race, at most one is asked about, and it ends as a whole', async () => {
  for (const seed of [6_980_511, 6_982_014, 6_991_618, 6_996_163, 6_996_332]) await assertNothingNew(seed);
});

if (TORTURE)
  test('40 seeds with files show no violation', async () => {
    for (let seed = FIRST_FILE_SEED; seed < FIRST_FILE_SEED + 40; seed += 1) await assertNothingNew(seed);
  });
