/**
 * Plans that have found a bug in the past, or that a test needs. They are written out in full, because adding
 * an action changes the plan that a seed produces.
 */
import { type Plan, SECOND, type Step } from './plan.js';

type Fields = { [S in Step as S['action']]: Omit<S, 'at' | 'party' | 'afterMessages'> }[Step['action']];

export const at = (seconds: number, party: string, fields: Fields): Step => ({
  ...fields,
  party,
  at: seconds * SECOND,
  afterMessages: 0,
});

export const burst = (seconds: number, amounts: number[], fields: Partial<Step<'burst'>> = {}): Step =>
  at(seconds, 'alice', {
    ...{ action: 'burst', approver: 'ann', approveAfter: undefined, isDurable: true },
    ...{ amounts, spacing: 0, namesQuorums: true, first: 0, ...fields },
  });

export const pay = (party: string, at: number, fields: Partial<Step<'pay'>>): Step => ({
  action: 'pay',
  party,
  at,
  afterMessages: 0,
  approver: 'ann',
  approveAfter: undefined,
  isDurable: true,
  amount: 30,
  payee: 0,
  count: 1,
  hasIdempotencyKey: false,
  byClient: false,
  cosigner: undefined,
  ...fields,
});

const SETUP = {
  dishonest: [],
  approval: 'policy',
  hasLargePayments: true,
  presignatures: 0,
  hasRealSessions: false,
  latency: undefined,
} as const;

/** Plans in which disks hang during durable payments, both at peers and at the initiators. */
export const HANGING_DISKS: readonly Plan[] = [
  {
    ...SETUP,
    seed: 4599,
    shape: '2 of 3',
    parties: ['alice', 'bob', 'carol'],
    refreshesAllKeys: true,
    steps: [
      pay('alice', 0, { afterMessages: 7, approveAfter: 4000, amount: 6, byClient: true }),
      pay('bob', 6000, { hasIdempotencyKey: true }),
      { action: 'repeat', party: 'bob', at: 6000, afterMessages: 13, choice: 0, isDurable: false },
      pay('alice', 6000, {
        afterMessages: 28,
        approver: 'cleo',
        approveAfter: 500,
        isDurable: false,
        hasIdempotencyKey: true,
      }),
      { action: 'stall-disk', party: 'alice', at: 6000, afterMessages: 15, millis: 300000 },
      { action: 'repeat', party: 'alice', at: 6000, afterMessages: 54, choice: 1, isDurable: true },
      pay('carol', 6000, {
        afterMessages: 37,
        approveAfter: 15000,
        payee: 1,
        hasIdempotencyKey: true,
        byClient: true,
      }),
      pay('carol', 6000, { afterMessages: 11, approver: 'bea', amount: 1, byClient: true }),
      pay('alice', 6000, {
        afterMessages: 57,
        approver: 'cleo',
        approveAfter: 15000,
        amount: 6,
        payee: 1,
        hasIdempotencyKey: true,
      }),
      pay('alice', 12000, { approver: 'cleo', byClient: true }),
      pay('carol', 18000, { approver: 'cleo', approveAfter: 4000, amount: 90 }),
    ],
  },
  {
    ...SETUP,
    seed: 7370,
    shape: 'nested',
    parties: ['alice', 'bob', 'carol', 'dave'],
    refreshesAllKeys: false,
    steps: [
      pay('alice', 0, { approver: 'bea', amount: 4, count: 3, hasIdempotencyKey: true, byClient: true }),
      { action: 'stall-disk', party: 'dave', at: 0, afterMessages: 25, millis: 300000 },
      pay('dave', 0, { afterMessages: 21, approver: 'bea', approveAfter: 500, count: 3 }),
      { action: 'stall-disk', party: 'dave', at: 70000, afterMessages: 0, millis: 300000 },
      pay('dave', 70300, { approveAfter: 500, amount: 10, hasIdempotencyKey: true }),
      { action: 'stall-disk', party: 'bob', at: 70300, afterMessages: 0, millis: 10000 },
      pay('bob', 72300, {
        approver: 'bea',
        approveAfter: 500,
        isDurable: false,
        amount: 10,
        hasIdempotencyKey: true,
        cosigner: 'bob',
      }),
      pay('carol', 78300, { approveAfter: 500 }),
      { action: 'stall-disk', party: 'carol', at: 78300, afterMessages: 58, millis: 10000 },
      pay('carol', 80300, {
        approver: 'cleo',
        approveAfter: 4000,
        amount: 6,
        payee: 1,
        byClient: true,
        cosigner: 'dave',
      }),
    ],
  },
];

const send = (at: number, fields: Partial<Step<'send'>>): Step => ({
  action: 'send',
  party: 'alice',
  at,
  afterMessages: 0,
  approveAfter: undefined,
  amount: 30,
  payee: 0,
  tool: 'ethers',
  timeout: 10_000,
  tries: 1,
  pause: 20_000,
  nonce: 'daemon',
  fees: 'daemon',
  count: 1,
  asksAboutHash: false,
  reverts: false,
  ...fields,
});

export const TWO_OF_THREE = {
  ...SETUP,
  seed: 1,
  shape: '2 of 3',
  parties: ['alice', 'bob', 'carol'],
  refreshesAllKeys: true,
} as const;

/** A plan in which bob's disk is slow during three payments, and has long been quick again at the fourth. */
export const SLOW_DISK: Plan = {
  ...TWO_OF_THREE,
  steps: [
    at(0, 'bob', { action: 'stall-disk', millis: 100 * SECOND, slowMillis: SECOND }),
    ...[1, 50, 70, 300].map((seconds) => pay('alice', seconds * SECOND, { amount: 1 })),
  ],
};

/**
 * A plan with one JSON-RPC payment, during which disk reads fail briefly after `successes` successful reads.
 */
export const failedRead = (successes: number): Plan => ({
  ...TWO_OF_THREE,
  steps: [
    { action: 'fail-disk', party: 'alice', at: 0, afterMessages: 0, millis: 200, access: 'read', successes },
    send(0, { approveAfter: 4_000, tool: 'patient' }),
  ],
});

/** A plan in which the key loses its message type after a payment is signed, and before its caller retries. */
export const RETRY_WITHOUT_ACCOUNT: Plan = {
  ...TWO_OF_THREE,
  latency: 10,
  steps: [
    send(0, { amount: 4, tries: 2, pause: 10_000 }),
    { ...at(0, 'alice', { action: 'throttle', millis: 40_000, retryAfter: 30 }), afterMessages: 5 },
    at(2, 'bob', {
      ...{ action: 'change-attributes', approver: 'cleo', approveAfter: 1_000, isDurable: false },
      ...{ key: 'treasury', change: { kinds: ['bytes'] } },
    }),
  ],
};

/**
 * Plans that mix tools that take their nonces from the endpoint with payments whose nonces the daemon
 * chooses. In each plan, exactly one payment is mined.
 */
export const TOOLS_NONCES: Readonly<Record<string, Plan>> = {
  'a rerun after a lower nonce has become free': {
    ...TWO_OF_THREE,
    steps: [
      send(0, {}),
      send(3_000, { nonce: 'each run', tries: 2, approveAfter: 100_000 }),
      { action: 'withdraw', party: 'alice', at: 10_000, afterMessages: 0, choice: 1 },
    ],
  },
  'the retry of a refused transaction whose nonce another payment also has': {
    ...TWO_OF_THREE,
    steps: [
      send(0, { amount: 1, fees: 'low' }),
      send(0, { amount: 1, fees: 'low', nonce: 'once', tries: 2 }),
    ],
  },
};

/** A plan in which a payment of more than half the limit is sped up while its cosigner is down. */
export const FEE_BUMP: Plan = {
  ...TWO_OF_THREE,
  hasLargePayments: false,
  steps: [
    send(0, { amount: 6, fees: 'low' }),
    at(5, 'alice', { action: 'speed-up', choice: 0, approveAfter: undefined, hasOtherQuorum: true }),
  ],
};

/** A plan in which a speed-up is mined and then loses to its original, while one node keeps its block. */
export const ORPHANED_BLOCK: Plan = {
  ...TWO_OF_THREE,
  steps: [
    send(0, { amount: 1, tool: 'patient' }),
    at(3, 'alice', { action: 'speed-up', choice: 0, approveAfter: undefined, hasOtherQuorum: false }),
    at(30, 'alice', { action: 'lag-node', millis: 400 * SECOND, blocks: 0, isBalanced: true }),
    at(31, 'alice', { action: 'reorganise', millis: 0, transactions: 'lose to rivals' }),
  ],
};

/**
 * A plan in which a withdrawn payment leaves a nonce gap before a signed one, and a caller closes the gap.
 */
export const NONCE_GAP: Plan = {
  ...TWO_OF_THREE,
  steps: [
    send(0, { tool: 'patient' }),
    send(2_000, { amount: 1, tool: 'patient' }),
    at(5, 'alice', { action: 'withdraw', choice: 1 }),
    at(6, 'alice', { action: 'close-gap', choice: 0 }),
  ],
};
