/**
 * Generates the plan of a run from its seed: a cluster and a list of steps. Each seed uses only a few of the
 * actions, so that those actions often overlap (swarm testing). No step refers to another, so any step can be
 * removed when a plan is shrunk.
 */
import { Dice } from '../world.js';
import { BACKUP_DRAWS, backupPlanOf, FIRST_BACKUP_SEED } from './backup-draws.js';
import { type BUDGET_EDITS, type PlannedBudget, type SCOPE_EDITS, withBudget } from './budgets.js';
import { CALLER_DRAWS, CHAIN_AREAS, CHAIN_NEEDS, NODE_DRAWS } from './chain/draws.js';
import { withBatches } from './invoices/batch-draws.js';
import { FIRST_CORRECTION_SEED, withCorrection } from './invoices/correction-draws.js';
import { FIRST_INVOICE_SEED, INVOICE_AREAS, INVOICE_DRAWS } from './invoices/draws.js';
import {
  FILE_DRAWS,
  type FILE_EDITS,
  FIRST_FILE_SEED,
  type FileRules,
  filePlanOf,
} from './invoices/file-draws.js';
import { FIRST_MOVE_SEED, movesOf } from './invoices/moves.js';
import { FIRST_SENDER_SEED, withSenders } from './invoices/sender-draws.js';
import type { Cast, Rule } from './model/trace.js';
import { calmActionsOf, FIRST_UNWELL_SEED, UNWELL_DRAWS, withUnwellParty } from './unwell/draws.js';

export const PARTIES = ['alice', 'bob', 'carol', 'dave', 'erin'] as const;
export const APPROVERS = ['ann', 'bea', 'cleo'] as const;
export const KEYS = ['treasury', 'releases'] as const;

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const DAY = 24 * 60 * MINUTE;

/** The period of scheduled refreshes. */
export const REFRESH_MILLIS = 10 * MINUTE;

/**
 * The signing policies. `holders` is the number of holders, and `tolerates` is how many of them can be
 * dishonest without forming a quorum.
 */
export const SHAPES = {
  '2 of 2': { holders: 2, tolerates: 1, policy: { and: PARTIES.slice(0, 2) } },
  '2 of 3': { holders: 3, tolerates: 1, policy: { threshold: 2, of: PARTIES.slice(0, 3) } },
  '2 of 4': { holders: 4, tolerates: 1, policy: { threshold: 2, of: PARTIES.slice(0, 4) } },
  '3 of 3': { holders: 3, tolerates: 2, policy: { threshold: 3, of: PARTIES.slice(0, 3) } },
  '3 of 4': { holders: 4, tolerates: 2, policy: { threshold: 3, of: PARTIES.slice(0, 4) } },
  nested: { holders: 4, tolerates: 1, policy: { and: ['alice', { threshold: 2, of: PARTIES.slice(1, 4) }] } },
} as const;

export interface Setup extends Pick<Cast, 'backupSettings'> {
  readonly shape: keyof typeof SHAPES;
  /** The holders, and in some clusters a party that holds no key yet. */
  readonly parties: readonly string[];
  /** The last entry of `parties`, if it joins the cluster file only through an `add-party` step. */
  readonly newcomer?: string | undefined;
  readonly dishonest: readonly string[];
  readonly approval: 'policy' | 'auto';
  /** The limits of payments without approvers, in a run that presses on them. The default is 1 ETH a day. */
  readonly limits?: Pick<Rule, 'perDay' | 'feesPerDay' | 'perMonth' | 'monthZone'> | undefined;
  readonly budget?: PlannedBudget | undefined;
  readonly fileRules?: FileRules | undefined;
  /** The approver who makes the calls at each party. If set, the rule with approvers excludes senders. */
  readonly senders?: Readonly<Record<string, string | undefined>> | undefined;
  /** The time in the run at which a month ends in `monthZone`. By default, that is weeks away. */
  readonly monthEndsAt?: number | undefined;
  /** Whether two approvers can allow a payment beyond the limits. */
  readonly hasLargePayments: boolean;
  /** The approver who must be one of those two. */
  readonly including?: string | undefined;
  /** If set, the second recipient is on the first allowlist, and its hold ends at this time in the run. */
  readonly holdEndsAt?: number | undefined;
  /** Whether the rule for refreshes covers all keys, or only the treasury. */
  readonly refreshesAllKeys: boolean;
  /** Whether every party makes payments with ids. No party then serves JSON-RPC. */
  readonly paysInvoices?: true | undefined;
  /** Whether disks become slow instead of hanging. */
  readonly hasSlowDisks?: true | undefined;
  readonly presignatures: number;
  readonly hasRealSessions: boolean;
  /** The delay of every message, in milliseconds. If undefined, each message gets a random delay. */
  readonly latency: number | undefined;
}

/** The parties that the first cluster file lists. */
export const foundersOf = ({ parties, newcomer }: Setup): string[] =>
  parties.filter((each) => each !== newcomer);

const NEWER = { number: 1_000, unverified: false } as const;
const LONG_AGO = '2001-01-01T00:00:00.000Z';

/**
 * The false claims that dishonest parties can make. Each claim maps field names to false values, or to
 * functions of the true values. It applies to those fields in any control message.
 */
export const CLAIMS = {
  'another name': { ...NEWER, name: 'vault' },
  'other message types': { ...NEWER, kinds: ['ethereum', 'text'] },
  enabled: { ...NEWER, state: 'enabled', deletedAt: null, answer: 'kept' },
  deleted: { ...NEWER, state: 'pending-deletion', answer: 'agreed', deletedAt: LONG_AGO, since: LONG_AGO },
  'an endless date': {
    deletedAt: (truth: unknown) => truth && `2999-01-01T00:00:00.${'0'.repeat(2 ** 20)}Z`,
  },
  'no share': { held: 'none', shares: [] },
  'lost attributes': { held: 'lost', confirmed: 1_000 },
  // The next three claims are made with decisions instead of fields: see `Adversary`.
  'nobody is suspended': {},
  'everybody is suspended': {},
  'nothing is frozen': {},
  // The remaining claims are decisions in the names of other parties, with signatures that nobody can
  // verify.
  'invented suspensions': {},
  'invented freezes': {},
  'invented liftings': {},
} as const;
export type Claim = keyof typeof CLAIMS;

type Draw = (dice: Dice, setup: Setup, longest: number) => object;

/**
 * How fast operators follow a procedure. They wait `pause` milliseconds between steps, and may have one
 * longer `interruption` after a given number of steps.
 */
export interface Pace {
  readonly pause: number;
  readonly interruption: { readonly after: number; readonly millis: number } | undefined;
}

function distinct<T>(dice: Dice, count: number, from: readonly T[]): T[] {
  const left = [...from];
  return from.slice(0, count).flatMap(() => left.splice(dice.below(left.length), 1));
}

const duration = (dice: Dice): { millis: number } => ({
  millis: dice.pick([200, 3 * SECOND, 10 * SECOND, 40 * SECOND, 40 * SECOND, 150 * SECOND, 150 * SECOND]),
});
const key = (dice: Dice): { key: string } => ({ key: dice.oneIn(4) ? 'releases' : 'treasury' });
const approver = (dice: Dice): { approver: string } => ({ approver: dice.pick(APPROVERS) });
/**
 * Draws an index into the candidates, such as open requests, that exist when the step runs. Index 0 is the
 * newest.
 */
const choice = (dice: Dice): { choice: number } => ({ choice: dice.pick([0, 0, 0, 1, 2]) });
/**
 * Draws the common parameters of a request. If it needs approvals, two approvers approve it after
 * `approveAfter` milliseconds.
 */
const request = (dice: Dice): { approver: string; approveAfter: number | undefined; isDurable: boolean } => ({
  ...approver(dice),
  approveAfter: dice.pick([500, 500, 500, SECOND, 4 * SECOND, 15 * SECOND, undefined]),
  isDurable: !dice.oneIn(3),
});
type HolderChange = { add: string[] } | { remove: string[] } | { policy: object };
const holderChange = (dice: Dice, { parties, shape }: Setup): HolderChange => {
  const parting = [dice.oneIn(3) ? dice.pick(parties) : parties.at(-1)!];
  return dice.below(4) < (parties.length > SHAPES[shape].holders ? 2 : 1)
    ? { add: parting }
    : { remove: parting };
};

const pace = (dice: Dice, _: Setup, longest: number): Pace => ({
  pause: dice.pick([0, 0, 300, 2 * SECOND, 6 * SECOND, 20 * SECOND]),
  interruption: dice.oneIn(2)
    ? { after: 1 + dice.below(dice.pick([2, 6])), millis: dice.pick([70 * SECOND, 5 * MINUTE, longest]) }
    : undefined,
});

const EDITS = [
  'add a payee',
  'swap the payee',
  'list a token',
  'remove cleo',
  'halve the limit',
  'double the limit',
] as const;

/** All actions, and how their parameters are drawn. */
const DRAWS = {
  pay: (dice, { parties, holdEndsAt }) => ({
    ...request(dice),
    /** The amount in tenths of an ether. The initial daily limit is 10 in these units. */
    amount: dice.pick([1, 1, 4, 6, 6, 6, 10, 30, 30, 90]),
    payee: dice.oneIn(holdEndsAt === undefined ? 6 : 2) ? 1 : 0,
    count: dice.pick([1, 1, 1, 1, 1, 3]),
    hasIdempotencyKey: dice.oneIn(2),
    byClient: dice.oneIn(3),
    cosigner: dice.oneIn(3) ? dice.pick(parties) : undefined,
  }),
  /** Payments of these `amounts` at several parties, `spacing` milliseconds apart. */
  burst: (dice) => ({
    ...request(dice),
    approveAfter: dice.pick([undefined, undefined, undefined, 4 * SECOND]),
    amounts: dice.pick([
      [5, 5, 5],
      [5, 5, 5],
      [6, 6],
      [4, 4, 4],
      [3, 3, 4, 3],
      [1, 2, 2],
      [2, 1],
    ]),
    spacing: dice.pick([0, 0, 0, 20, 150, 3 * SECOND]),
    namesQuorums: !dice.oneIn(3),
    /** The number of the first payment's quorum. */
    first: dice.below(6),
  }),
  /**
   * The daemon is down for `millis`, and a peer may propose a different recipient in the meantime. An
   * application keeps retrying, so its payment to the newest recipient arrives immediately after the daemon
   * starts.
   */
  'pay-at-start': (dice) => ({
    millis: dice.pick([10 * SECOND, 40 * SECOND, 150 * SECOND]),
    swapsPayee: dice.oneIn(2),
  }),
  repeat: (dice) => ({ ...choice(dice), isDurable: dice.oneIn(2) }),
  'sign-text': (dice) => ({ ...request(dice), key: dice.oneIn(4) ? 'treasury' : 'releases' }),
  approve: (dice) => ({ ...approver(dice), ...choice(dice) }),
  reject: (dice) => ({ ...approver(dice), ...choice(dice) }),
  cancel: choice,
  suspend: (dice) => ({ ...approver(dice), by: dice.oneIn(2) ? dice.pick(APPROVERS) : undefined }),
  /**
   * Lifts a suspension: at the step's party if `isHere` is true, and otherwise at the party that issued it.
   */
  reinstate: (dice) => ({ ...choice(dice), isHere: dice.oneIn(3) }),
  freeze: (dice) => ({ ...key(dice), by: dice.oneIn(3) ? undefined : dice.pick(APPROVERS) }),
  unfreeze: (dice) => ({ ...request(dice), ...choice(dice) }),
  'change-policy': (dice) => ({
    ...request(dice),
    edit: dice.pick<(typeof EDITS | typeof BUDGET_EDITS | typeof SCOPE_EDITS | typeof FILE_EDITS)[number]>(
      EDITS,
    ),
  }),
  'change-attributes': (dice) => ({
    ...request(dice),
    ...key(dice),
    change: dice.pick<object>([
      { state: 'disabled' },
      { state: 'enabled' },
      { name: 'vault' },
      { kinds: ['bytes'] },
    ]),
  }),
  delete: (dice) => ({ ...request(dice), ...key(dice) }),
  keygen: (dice) => ({ ...request(dice), curve: dice.pick(['Ed25519', 'BIP-340']) }),
  refresh: (dice) => ({ ...request(dice), ...key(dice) }),
  'refresh-all': request,
  schedule: () => ({}),
  reshare: (dice, setup) => ({ ...request(dice), ...key(dice), change: holderChange(dice, setup) }),
  'reshare-all': (dice, setup) => ({ ...request(dice), change: holderChange(dice, setup) }),
  'back-up': () => ({}),
  // The following actions are the procedures of procedures.ts, and losses of machines.
  'install-policy': (dice, ...rest) => ({
    ...pace(dice, ...rest),
    ...approver(dice),
    file: dice.pick([
      'previous',
      'previous',
      'without an approver',
      'without an approver',
      'swap the payee',
      'double the limit',
    ] as const),
    isEverywhere: dice.oneIn(2),
  }),
  'readd-approver': (dice, ...rest) => ({ ...pace(dice, ...rest), ...approver(dice) }),
  'add-party': pace,
  'remove-party': pace,
  'renew-certificate': (dice, ...rest) => ({ ...pace(dice, ...rest), hasNewKey: dice.oneIn(2) }),
  'new-ca': pace,
  'replace-recovery-key': pace,
  'ignore-totals': pace,
  'prune-backups': pace,
  'lose-and-restore': (dice) => ({ ...duration(dice), hasNewCa: dice.oneIn(4) }),
  /**
   * Recovers from stale off-site copies. They date from the start of the run, or from the party's last
   * `back-up` step.
   */
  'lose-and-restore-stale': (dice, ...rest) => ({
    ...duration(dice),
    ...pace(dice, ...rest),
    stale: distinct(dice, dice.pick([1, 1, 2, 3]), ['backups', 'settings', 'approvals'] as const),
  }),
  'lose-and-reshare': duration,
  'lose-all': (dice) => ({ ...duration(dice), onlyQuorum: dice.oneIn(2) }),
  ...CALLER_DRAWS,
  // All remaining actions are failures.
  kill: duration,
  /** The daemon is killed `after` this many milliseconds from the next time that it passes its gate. */
  'kill-at-gate': (dice) => ({ ...duration(dice), after: dice.pick([0, 0, 2, 10, 50]) }),
  crash: (dice) => ({
    ...duration(dice),
    writes: dice.below(dice.pick([4, 12, 30])),
    isAfter: dice.oneIn(2),
  }),
  restart: duration,
  delay: (dice) => ({ ...duration(dice), latency: dice.pick([100, 300, SECOND]) }),
  partition: (dice, { parties }) => ({
    ...duration(dice),
    from: dice.oneIn(2) ? dice.pick(parties) : undefined,
  }),
  /** The operator of `by`, or else every other operator, locks the party's key for a while. */
  'lock-key': (dice, { parties }) => ({
    ...duration(dice),
    by: dice.oneIn(2) ? dice.pick(parties) : undefined,
  }),
  'unmount-backups': duration,
  'fail-disk': (dice) => ({
    millis: dice.pick([0, 200, 5 * SECOND]),
    access: dice.pick(['read', 'write'] as const),
    successes: dice.below(dice.pick([2, 4, 12])),
  }),
  /** The disk hangs. With `slowMillis` it works, but each wait for it takes that long. */
  'stall-disk': (dice, { hasSlowDisks }): { millis: number; slowMillis?: number | undefined } => ({
    millis: dice.pick([10 * SECOND, 5 * MINUTE]),
    slowMillis: hasSlowDisks && dice.pick([500, SECOND]),
  }),
  'jump-clock': (dice) => ({ ...duration(dice), days: dice.pick([-30, -1, 0.01, 2, 30, 30]) }),
  lie: (dice) => ({ claims: distinct(dice, 3, Object.keys(CLAIMS) as Claim[]) }),
  /**
   * A dishonest party falls silent. It does so immediately, or at one of the last rounds, when it already has
   * everything that it needs from the others.
   */
  withhold: (dice) => ({
    ...duration(dice),
    round: dice.pick([undefined, undefined, 'confirm', 'confirm', 'stored', 'partial signature']),
  }),
  garble: duration,
  /** A dishonest party reports too much, too little or nothing about limits, or reserves all of them. */
  misreport: (dice) => ({
    millis: dice.pick([40 * SECOND, 150 * SECOND, 10 * MINUTE]),
    how: dice.pick(['too much', 'too much', 'too little', 'too little', 'nothing', 'reserves'] as const),
  }),
  ...NODE_DRAWS,
  ...INVOICE_DRAWS,
  ...FILE_DRAWS,
  ...UNWELL_DRAWS,
  ...BACKUP_DRAWS,
} satisfies Record<string, Draw>;

export type Action = keyof typeof DRAWS;
/** The actions of plans without invoices. */
export const ACTIONS = Object.keys(DRAWS).filter(
  (name) => !(name in { ...INVOICE_DRAWS, ...FILE_DRAWS, ...UNWELL_DRAWS, ...BACKUP_DRAWS }),
) as readonly Action[];

/**
 * An action at `party`. It starts `at` milliseconds into the run, and first waits until the daemons have sent
 * `afterMessages` further messages.
 */
export type Step<A extends Action = Action> = {
  [Each in A]: Readonly<
    { action: Each; party: string; at: number; afterMessages: number } & ReturnType<(typeof DRAWS)[Each]>
  >;
}[A];

export interface Plan extends Setup {
  readonly seed: number;
  readonly steps: readonly Step[];
}

export const FAULTS = ACTIONS.slice(ACTIONS.indexOf('kill'));
const PROCEDURES = ACTIONS.slice(ACTIONS.indexOf('install-policy'), ACTIONS.indexOf('lose-and-restore'));
/** The actions that the seed's own dice choose. {@link pruningOf} and {@link lockingOf} add the others. */
const DRAWN = ACTIONS.filter((action) => action !== 'prune-backups' && action !== 'lock-key');
const DISHONEST: readonly Action[] = ['lie', 'withhold', 'garble', 'misreport', 'reuse-approval'];

/** Groups of related actions. A seed takes most of its actions from one group, and a few from all actions. */
const AREAS: Readonly<Record<string, readonly Action[]>> = {
  payments: ['pay', 'repeat', 'cancel', 'change-policy', 'crash', 'fail-disk', 'stall-disk', 'jump-clock'],
  approvals: ['pay', 'change-policy', 'approve', 'reject', 'cancel', 'reinstate', 'suspend', 'unfreeze'],
  governance: ['change-policy', 'pay', 'reject', 'suspend', 'kill', 'partition'],
  shares: ['refresh', 'refresh-all', 'reshare', 'schedule', 'lose-and-restore', 'unmount-backups', 'crash'],
  holders: ['reshare', 'reshare-all', 'withhold', 'cancel'],
  backups: ['refresh', 'refresh-all', 'reshare', 'unmount-backups', 'lose-and-restore'],
  limits: ['pay', 'burst', 'repeat', 'jump-clock', 'stall-disk', 'fail-disk'],
  bursts: ['burst', 'burst', 'kill-at-gate', 'kill', 'partition', 'crash', 'delay', 'change-policy'],
  totals: [
    'burst',
    'burst',
    'lose-and-restore',
    'lose-and-reshare',
    'reshare',
    'remove-party',
    'kill-at-gate',
  ],
  'false totals': ['misreport', 'misreport', 'ignore-totals', 'withhold', 'lose-and-restore', 'partition'],
  bumps: ['send', 'speed-up', 'speed-up', 'burst', 'kill-at-gate'],
  lies: ['lie', 'lose-and-restore', 'freeze', 'delete'],
  recovery: [
    'pay',
    'freeze',
    'suspend',
    'change-attributes',
    'delete',
    'lose-and-restore',
    'lose-and-reshare',
  ],
  policies: ['install-policy', 'readd-approver', 'change-policy', 'suspend', 'freeze', 'pay', 'pay-at-start'],
  members: [
    'add-party',
    'remove-party',
    'suspend',
    'reinstate',
    'freeze',
    'keygen',
    'reshare',
    'lose-and-restore',
  ],
  certificates: ['new-ca', 'renew-certificate', 'freeze', 'suspend', 'reinstate', 'lie', 'lose-and-restore'],
  copies: ['lose-and-restore-stale', 'replace-recovery-key', 'change-attributes', 'readd-approver', 'pay'],
  ...CHAIN_AREAS,
  all: DRAWN,
};

/**
 * The prerequisites of actions. Each of these actions has nothing to act on unless the plan also has one of
 * the listed actions.
 */
const NEEDS: Partial<Record<Action, readonly Action[]>> = {
  repeat: ['pay'],
  'kill-at-gate': ['burst', 'pay'],
  misreport: ['burst'],
  'ignore-totals': ['misreport'],
  'jump-clock': ['pay'],
  'stall-disk': ['pay'],
  approve: ['pay', 'change-policy'],
  reject: ['pay', 'change-policy'],
  reinstate: ['suspend'],
  unfreeze: ['freeze'],
  'pay-at-start': ['change-policy'],
  'install-policy': ['change-policy', 'suspend'],
  'readd-approver': ['suspend'],
  'remove-party': ['suspend', 'freeze', 'pay'],
  'new-ca': ['suspend', 'freeze'],
  'lose-and-restore-stale': ['refresh', 'change-policy', 'change-attributes', 'replace-recovery-key'],
  ...CHAIN_NEEDS,
};

/**
 * The possible pauses between steps, in milliseconds. After a pause of 0, a step often waits for some
 * messages, so that it hits the running protocol of the previous step.
 */
const GAPS = [0, 0, 0, 0, 300, 2_000, 2_000, 6_000, 20_000, 70_000];

/** Pauses after which the payments so far count for the day, just still count, or count no more. */
const LONG_GAPS = [DAY / 2, DAY - 5 * MINUTE, DAY + 15 * MINUTE];

/** One payment of a `pay` or `burst` step has a fee of 0.00021 ETH. */
const LIMITS: readonly NonNullable<Setup['limits']>[] = [
  { perDay: '1' },
  { perDay: '1' },
  { perDay: '0.5' },
  { perDay: '2', feesPerDay: '0.001' },
  { perDay: '1', feesPerDay: '0.002' },
  { perMonth: '1' },
  { perDay: '1', perMonth: '1.5', monthZone: 'America/New_York' },
  // In this zone, a month ends in the middle of a ten-minute slot of the spend totals.
  { perDay: '2', perMonth: '1', monthZone: 'Asia/Kathmandu' },
];

/** Further bursts would only meet a limit that is used up. */
const MAX_BURSTS = 4;

function actionsOf(dice: Dice): Action[] {
  const area = dice.pick(Object.values(AREAS));
  const chosen = [
    ...distinct(dice, dice.below(3), DRAWN),
    ...distinct(dice, dice.pick([1, 2, 3, 3, 4, 4, 5]), area),
  ].flatMap((action) => (NEEDS[action] ? [dice.pick(NEEDS[action]), action] : [action]));
  // A false report has an effect only on the payments that follow it.
  if (chosen.includes('misreport')) chosen.push('burst');
  // In half of the plans, do not repeat failures, because little work gets done if they keep occurring.
  const work = chosen.filter((action) => !FAULTS.includes(action));
  const repeated = dice.oneIn(2) && work.length > 0 ? work : chosen;
  const all = [...chosen, ...Array.from({ length: 2 + dice.below(8) }, () => dice.pick(repeated))].filter(
    (action, i, drawn) =>
      action !== 'burst' || drawn.slice(0, i).filter((each) => each === action).length < MAX_BURSTS,
  );
  if (dice.oneIn(4)) return all;
  // Most plans lose machines only once, and near the end, when there is state to lose. They also run each
  // procedure only once, because a procedure takes as long to simulate as several other steps.
  const others = all.filter(
    (action, i) => !action.startsWith('lose') && (!PROCEDURES.includes(action) || all.indexOf(action) === i),
  );
  const loss = all.filter((action) => action.startsWith('lose')).slice(0, 1);
  return others.toSpliced(others.length - dice.below(3), 0, ...loss);
}

/** G6 holds while a majority of the holders keeps its state, so such a plan loses at most one machine. */
function invoiceActionsOf(dice: Dice): Action[] {
  const area: readonly Action[] = dice.pick(INVOICE_AREAS);
  const chosen = [...distinct(dice, 2 + dice.below(3), area), dice.pick(INVOICE_AREAS.flat())];
  const later = Array.from({ length: 4 + dice.below(8) }, () =>
    dice.oneIn(3) ? 'invoice' : dice.pick(chosen),
  );
  const loss = later.findIndex((action) => action.startsWith('lose'));
  return ['invoice', ...later.filter((action, at) => !action.startsWith('lose') || at === loss)];
}

export function planOf(seed: number): Plan {
  const plan = drawnPlanOf(seed);
  // The checks with a time limit know only the actions of a calm plan.
  if (!plan.paysInvoices || isCalmSeed(seed)) return plan;
  return withBatches(plan, (action, dice) => DRAWS[action](dice, plan, MINUTE));
}

const isCalmSeed = (seed: number): boolean =>
  seed >= FIRST_UNWELL_SEED && seed < FIRST_FILE_SEED && seed % 2 === 1;

function drawnPlanOf(seed: number): Plan {
  const dice = new Dice(seed);
  if (seed >= FIRST_BACKUP_SEED)
    return { seed, ...backupPlanOf(dice, (action, setup) => DRAWS[action](dice, setup, MINUTE)) };
  if (seed >= FIRST_FILE_SEED) {
    const plan = { seed, ...filePlanOf(dice, (action, setup) => DRAWS[action](dice, setup, MINUTE)) };
    if (seed >= FIRST_CORRECTION_SEED) return withCorrection(dice, plan);
    return seed >= FIRST_SENDER_SEED ? withSenders(dice, plan) : plan;
  }
  const isUnwell = seed >= FIRST_UNWELL_SEED;
  if (seed >= FIRST_MOVE_SEED && !isUnwell) return { seed, ...movesOf(dice) };
  const paysInvoices = seed >= FIRST_INVOICE_SEED || undefined;
  const isCalm = isCalmSeed(seed);
  const actions = (isCalm ? calmActionsOf : paysInvoices ? invoiceActionsOf : actionsOf)(dice);
  const setup = { ...setupOf(dice, actions), paysInvoices, hasSlowDisks: seed % 5 === 3 || undefined };
  let at = 0;
  const founders = foundersOf(setup);
  let party = dice.pick(founders);
  // Simulating a whole day would take too long with scheduled refreshes, or with an outbox that polls its
  // node.
  const mayTakeDays = !actions.includes('schedule') && !actions.includes('send') && !paysInvoices;
  // A day also takes long while requests wait, for approvers or because of a dishonest party.
  const isIdleBetweenBursts = !setup.hasLargePayments && setup.dishonest.length === 0;
  const steps = actions.map((action, i) => {
    const isLong = dice.oneIn(action === 'burst' && isIdleBetweenBursts ? 3 : 200) && mayTakeDays;
    const gap = dice.pick(isLong ? LONG_GAPS : GAPS);
    at += gap;
    if (!dice.oneIn(3))
      party = dice.pick(actions.slice(0, i).includes('add-party') ? setup.parties : founders);
    return {
      action,
      party: DISHONEST.includes(action) ? dice.pick(setup.dishonest) : party,
      at,
      afterMessages: gap === 0 ? dice.below(dice.pick([1, 30, 30, 60, 120])) : 0,
      ...DRAWS[action](dice, setup, mayTakeDays ? 1.5 * DAY : 10 * MINUTE),
    } as Step;
  });
  const endsMonth = setup.limits?.perMonth !== undefined && !dice.oneIn(3);
  const monthEndsAt = endsMonth ? dice.pick(steps).at + dice.pick([-SECOND, 100, 500, SECOND]) : undefined;
  const rewinding = paysInvoices && seed % 20 === 16 ? [rewindingOf(seed, setup, steps)] : [];
  const locking =
    seed % 10 === 3 && seed > 3 && seed < FIRST_INVOICE_SEED ? [lockingOf(seed, setup, steps)] : [];
  const all = [...steps, ...pruningOf(seed, setup, steps), ...rewinding, ...locking].sort(
    (a, b) => a.at - b.at,
  );
  const plan = { seed, ...setup, monthEndsAt, steps: all };
  if (isCalm) return withUnwellParty(dice, plan);
  return withBudget(isUnwell ? withUnwellParty(dice, plan) : plan, founders);
}

/**
 * Returns a step that prunes backups, for half of the plans that supersede some. It has dice of its own, and
 * no daemon notices it, so the rest of the history is the same with and without it.
 */
function pruningOf(seed: number, setup: Setup, steps: readonly Step[]): Step[] {
  const dice = new Dice(~seed);
  const first = steps.findIndex(({ action }) =>
    /^(refresh|reshare|replace-recovery-key)|-party$/.test(action),
  );
  if (first < 0 || dice.oneIn(2)) return [];
  const { party, at } = dice.pick(steps.slice(first));
  return [{ action: 'prune-backups', party, at, afterMessages: 0, ...pace(dice, setup, 10 * MINUTE) }];
}

/**
 * Returns a step in which a node goes back to an old block. It has dice of its own, to keep the other steps.
 */
function rewindingOf(seed: number, setup: Setup, steps: readonly Step[]): Step {
  const dice = new Dice(~seed);
  const action = dice.pick(['rewind-node', 'hide-equal-transfer'] as const);
  const [{ party }, { at }] = [dice.pick(steps), dice.pick(steps.slice(-3))];
  return { action, party, at: at + 10 * SECOND, afterMessages: 0, ...DRAWS[action](dice, setup) } as Step;
}

/** Returns a step that locks a party's key. It has dice of its own, to keep the other steps. */
function lockingOf(seed: number, setup: Setup, steps: readonly Step[]): Step {
  const dice = new Dice(~seed);
  const [{ party }, { at }] = [dice.pick(steps), dice.pick(steps)];
  return { action: 'lock-key', party, at, afterMessages: dice.below(30), ...DRAWS['lock-key'](dice, setup) };
}

function setupOf(dice: Dice, actions: readonly Action[]): Setup {
  const presses = actions.includes('burst') || actions.includes('speed-up');
  const shape = dice.pick<Setup['shape']>([
    ...(['2 of 3', '2 of 3', '2 of 3', '2 of 3', '3 of 4', 'nested', '2 of 4'] as const),
    // With 3 of 3, every party takes part in every payment, so it knows the cluster's total anyway.
    (presses || actions.includes('invoice')) && !dice.oneIn(4) ? '2 of 4' : '3 of 3',
  ]);
  const { holders, tolerates } = SHAPES[shape];
  const hasSpare = actions.some((action) => action.startsWith('reshare')) && !dice.oneIn(3);
  const hasNewcomer = actions.includes('add-party');
  const parties = PARTIES.slice(0, holders + Number(hasSpare || hasNewcomer));
  const founders = parties.length - Number(hasNewcomer);
  const last = founders - (dice.oneIn(2) ? 0 : dice.below(founders));
  return {
    shape,
    parties,
    newcomer: hasNewcomer ? parties.at(-1) : undefined,
    dishonest: actions.some((action) => DISHONEST.includes(action))
      ? parties.slice(Math.max(0, last - tolerates), last)
      : [],
    approval: dice.oneIn(12) ? 'auto' : 'policy',
    limits: presses ? dice.pick(LIMITS) : undefined,
    hasLargePayments: !dice.oneIn(presses ? 2 : 4),
    including: dice.oneIn(3) ? dice.pick(APPROVERS) : undefined,
    holdEndsAt: dice.oneIn(4) ? dice.pick([3 * SECOND, 30 * SECOND, 2 * MINUTE, DAY]) : undefined,
    refreshesAllKeys: !dice.oneIn(6),
    presignatures: dice.pick([0, 0, 0, 2]),
    hasRealSessions: dice.oneIn(8),
    latency: dice.pick([undefined, 5, 40, 100]),
  };
}

const fieldsOf = (fields: object): string =>
  Object.entries(fields)
    .filter(([, value]) => value !== undefined && value !== false && String(value) !== '')
    .map(([name, value]) => (value === true ? name : `${name}=${JSON.stringify(value).replaceAll('"', '')}`))
    .join(' ');

/** Formats the plan, with one line for the cluster and one line for each step. */
export const describePlan = ({ steps, ...setup }: Plan): string[] => [
  fieldsOf(setup),
  ...steps.map(({ at, afterMessages, party, action, ...rest }) => {
    const when = `${(at / SECOND).toFixed(1)} s${afterMessages > 0 ? ` + ${afterMessages} messages` : ''}`;
    return `  ${when.padEnd(23)} ${party.padEnd(6)} ${action} ${fieldsOf(rest)}`.trimEnd();
  }),
];
