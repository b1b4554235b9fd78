/**
 * Draws the plans of the seeds from {@link FIRST_FILE_SEED} on, which test that a decision about a file
 * lasts. Each plan tells one story, and adds a few random steps and faults. The plans are short, and most
 * clusters have three parties, so that thousands of them can be run.
 *
 * This file imports only types from the plan's module, which imports this file.
 */
import type { Dice } from '../../world.js';
import { DAY } from '../model/state.js';
import type { Action, Plan, Setup, Step } from '../plan.js';

export const FIRST_FILE_SEED = 4_000_001;

/** After this time, earlier payments no longer count against a daily limit. */
export const NIGHT_MILLIS = DAY + 15 * 60_000;

/** The ways in which the first policy of such a plan differs from the usual one. */
export interface FileRules {
  /**
   * With `any`, the rule with approvers has no `to`. With `petty`, only the automatic rule pays one address.
   */
  readonly payees: 'listed' | 'any' | 'petty';
  /** These are fields of the rule with approvers. */
  readonly perFile?: string | undefined;
  readonly feesPerFile?: string | undefined;
  readonly perMonth?: string | undefined;
}

export const FILE_EDITS = ['add an automatic rule', 'add a supplier'] as const;

/** Draws an index into the files that exist when the step runs. Index 0 is the newest. */
const choice = (dice: Dice): { choice: number } => ({ choice: dice.pick([0, 0, 0, 1]) });

/** Approvers approve or reject the request of the rows, `after` it is made. */
const decision = (dice: Dice) => ({
  answer: dice.pick(['approve', 'reject', 'reject', 'none'] as const),
  after: dice.pick([500, 500, 4_000, 20_000]),
});

const correction = (dice: Dice) => ({ ...choice(dice), ...decision(dice), isRenamed: dice.oneIn(2) });

export const FILE_DRAWS = {
  file: (dice: Dice) => ({
    /** In tenths of an ether. A sum above 10 needs approvers, and one above 50 needs `perFile`. */
    amounts: dice.pick([[30], [30, 1], [30, 1], [6, 6], [6, 6], [4, 4, 4], [12, 1], [30, 30, 1]]),
    /** The last row goes to the second payee, or to the petty one if the policy has that. */
    hasTwoPayees: dice.oneIn(2),
    ...decision(dice),
    /** If set, the SDK submits the file, and the step's party is killed after that many milliseconds. */
    failsAfter: dice.oneIn(4) ? dice.pick([0, 300, 450, 600, 3_000]) : undefined,
  }),
  /** Makes the same call again, with its `retry` or `replace`. */
  'repeat-file': choice,
  /** As `pay --retry`. A correction makes the first row so small that it would need nobody. */
  'retry-file': (dice: Dice) => ({
    ...choice(dice),
    ...decision(dice),
    how: dice.pick(['unchanged', 'unchanged', 'corrected', 'corrected', 'last row'] as const),
  }),
  /** Sends the file again with a new row in place of its last one. A single row is kept. */
  'correct-file': correction,
  /** The same as `pay --replace`. */
  'replace-file': correction,
  /** Speeds up one row, which takes along the rows before it. `maxFee` is in ether. */
  'speed-up-file': (dice: Dice) => ({ ...choice(dice), maxFee: dice.pick([undefined, undefined, '0.009']) }),
  'cancel-file': choice,
  /** The operator cancels the request of the last row. If that is sent, it is stopped, and not replaced. */
  'stop-file': choice,
  /**
   * A day passes. If a payment is open, all daemons are down meanwhile, because its polls are slow to
   * simulate.
   */
  'next-day': () => ({}),
};

/** An action, the pause before it in seconds, and the parameters that are not left to the dice. */
type Scene = { [A in Action]: readonly [action: A, seconds: number, fields?: Partial<Step<A>>] }[Action];

const change = (seconds: number, edit: Step<'change-policy'>['edit']): Scene => [
  'change-policy',
  seconds,
  { edit, approveAfter: 500, isDurable: true },
];
const APPROVED = { answer: 'approve', after: 500, failsAfter: undefined } as const;
const REJECTED = { answer: 'reject', after: 500 } as const;

/** `first` is the party that gets the file. */
const STORIES = {
  'a rejected file comes again': (dice) => [
    ['file', 0, REJECTED],
    [dice.pick(['repeat-file', 'retry-file'] as const), dice.pick([1, 5, 45])],
    ['retry-file', dice.pick([0, 5, 45])],
  ],
  'a party has missed the rejection': (dice, first, other) => [
    ['kill', 0, { party: other, millis: 10_000 }],
    ['file', 1, { ...REJECTED, failsAfter: undefined }],
    [dice.pick(['kill', 'look-up-invoice'] as const), dice.pick([1.2, 6]), { party: first }],
    [dice.pick(['repeat-file', 'retry-file'] as const), dice.pick([3.2, 8, 20]), { party: other }],
    ['retry-file', 45, { party: other }],
  ],
  'the limit has room on the next day': (dice) => [
    ['file', 0, { ...APPROVED, amounts: [8] }],
    ['file', 5, { amounts: dice.pick([[6], [4, 1]]), answer: dice.pick(['reject', 'reject', 'none']) }],
    ['next-day', 90],
    ['retry-file', dice.pick([1, 45])],
  ],
  'the rules become easier': (dice) => [
    ['file', 0, { answer: dice.pick(['none', 'reject']) }],
    change(dice.pick([0, 3]), dice.oneIn(4) ? 'double the limit' : 'add an automatic rule'),
    [dice.pick(['repeat-file', 'retry-file', 'speed-up-file'] as const), dice.pick([1, 5, 45])],
  ],
  'a sent file is stuck': (dice) => [
    ['file', 0, APPROVED],
    ['raise-fees', 4, { gwei: dice.pick([30, 200, 200, 300]), millis: 40_000 }],
    [dice.pick(['speed-up-file', 'stop-file', 'stop-file', 'cancel-invoice', 'cancel-file'] as const), 3],
    ['speed-up-file', dice.pick([1, 5])],
  ],
  'the policy changes under an approved file': (dice) => [
    ['file', 0, { ...APPROVED, after: 4_000 }],
    ['raise-fees', 2, { gwei: 600, millis: 20_000 }],
    change(6, dice.pick(['add a supplier', 'add a supplier', 'add the budget', 'swap the payee'])),
    ...(dice.oneIn(4) ? [change(3, 'double the limit'), change(3, 'halve the limit')] : []),
  ],
  'a limit covers half a file': (dice, first) => [
    ['file', 0, { ...APPROVED, amounts: [6, 6], after: dice.pick([1_000, 6_000, 6_000]) }],
    ['file', 0.5, { ...APPROVED, amounts: [30] }],
    ['look-up-invoice', 12, { party: first, choice: 1 }],
    [dice.pick(['cancel-invoice', 'cancel-file', 'repeat-file'] as const), 3, { choice: 1 }],
  ],
  'a file is withdrawn': (dice) => [
    ['file', 0, { answer: dice.pick(['none', 'approve']) }],
    [dice.oneIn(3) ? 'cancel-invoice' : 'cancel-file', dice.pick([1, 1.5, 3])],
    [dice.pick(['repeat-file', 'retry-file'] as const), dice.pick([0, 5])],
  ],
  'fees are high from the start': () => [
    ['raise-fees', 0, { gwei: 200, millis: 40_000 }],
    ['file', 1],
  ],
} satisfies Record<string, (dice: Dice, first: string, other: string) => Scene[]>;

const EXTRAS: readonly Action[] = [
  ...(['kill', 'kill', 'kill-at-gate', 'crash', 'crash', 'restart', 'partition', 'partition'] as const),
  ...(['fail-disk', 'delay', 'lose-and-restore', 'cut-node', 'forget-pool', 'undo-blocks'] as const),
  ...(['repeat-file', 'repeat-file', 'retry-file', 'speed-up-file', 'cancel-file', 'reject'] as const),
  ...(['repeat-invoice', 'cancel-invoice', 'cancel-invoice-request', 'change-policy', 'freeze'] as const),
];

/** `draw` returns random parameters for an action. */
export function filePlanOf(dice: Dice, draw: (action: Action, setup: Setup) => object): Omit<Plan, 'seed'> {
  const story = dice.pick(Object.keys(STORIES) as (keyof typeof STORIES)[]);
  const limit = story === 'a limit covers half a file' && dice.pick(['budget', 'rule']);
  const shape = dice.oneIn(10) ? dice.pick(['2 of 4', '3 of 4'] as const) : '2 of 3';
  const parties = ['alice', 'bob', 'carol', 'dave'].slice(0, shape === '2 of 3' ? 3 : 4);
  const setup: Setup = {
    shape,
    parties,
    dishonest: [],
    approval: 'policy',
    budget: limit === 'budget' ? { perDay: '4', isLate: false } : { perDay: '9', isLate: true },
    fileRules: {
      payees: dice.pick(['listed', 'any', 'petty']),
      feesPerFile: dice.pick([undefined, '0.05']),
      perMonth: limit === 'rule' ? '4' : undefined,
    },
    hasLargePayments: true,
    refreshesAllKeys: true,
    paysInvoices: true,
    presignatures: 0,
    hasRealSessions: false,
    latency: dice.pick([undefined, 5, 5, 40]),
  };
  const first = dice.pick(parties);
  const other = dice.pick(parties.filter((each) => each !== first));
  const stepOf = (action: Action, at: number, fields: object = {}): Step => {
    const party = action === 'file' || dice.oneIn(3) ? first : dice.pick(parties);
    return { action, party, at, afterMessages: 0, ...draw(action, setup), ...fields } as Step;
  };
  let at = 0;
  const scenes: Scene[] = STORIES[story](dice, first, other);
  const steps = scenes.map(([action, seconds, fields]) => {
    at += 1_000 * seconds;
    const step = stepOf(action, at, fields);
    if (action === 'next-day') at += NIGHT_MILLIS;
    return step;
  });
  // No action is added twice, so at most one machine is lost, as G6 requires.
  const extras = new Set(Array.from({ length: dice.pick([0, 1, 1, 2, 3]) }, () => dice.pick(EXTRAS)));
  const times = steps.flatMap((step) => (step.action === 'next-day' ? [] : step.at));
  for (const action of extras)
    steps.push(
      stepOf(action, dice.pick(times) + dice.pick([0, 0, 1_000]), { afterMessages: dice.below(30) }),
    );
  return { ...setup, steps: steps.sort((a, b) => a.at - b.at) };
}
