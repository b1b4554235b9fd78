/**
 * The actions around the JSON-RPC endpoint, for the plan. The plan imports this file, so this file takes only
 * types from the plan.
 */
import type { Dice } from '../../world.js';
import type { Setup } from '../plan.js';

/** The manual asks for one endpoint for each account. The first honest party has it. */
export const endpointOf = ({ parties, dishonest }: Pick<Setup, 'parties' | 'dishonest'>): string =>
  parties.find((party) => !dishonest.includes(party))!;

/** Gives a draw the party of the endpoint. */
const atEndpoint =
  <T extends object>(draw: (dice: Dice) => T) =>
  (dice: Dice, setup: Setup): T & { party: string } => ({ ...draw(dice), party: endpointOf(setup) });

const duration = (dice: Dice): { millis: number } => ({
  millis: dice.pick([3_000, 10_000, 40_000, 40_000, 150_000]),
});
/** Chooses among what exists at that moment: 0 is the newest. */
const choice = (dice: Dice): { choice: number } => ({ choice: dice.pick([0, 0, 1, 2]) });
/** Two approvers approve each request of the step after this time, if it waits for them. */
const approval = (dice: Dice): { approveAfter: number | undefined } => ({
  approveAfter: dice.pick([500, 4_000, 15_000, 15_000, 15_000, 40_000, 100_000, undefined]),
});

export const CALLER_DRAWS = {
  send: atEndpoint((dice) => ({
    ...approval(dice),
    /** In tenths of an ether. 30 needs approvers. */
    amount: dice.pick([1, 1, 4, 30, 30, 30]),
    payee: dice.oneIn(12) ? 1 : 0,
    /**
     * After `timeout`, ethers leaves its connection open, viem closes it, and the daemon tells Foundry to
     * come back.
     */
    tool: dice.pick(['ethers', 'ethers', 'viem', 'foundry', 'patient'] as const),
    timeout: dice.pick([10_000, 10_000, 30_000]),
    /** The caller tries so often, with pauses of `pause`. */
    tries: dice.pick([1, 2, 2, 3, 4]),
    pause: dice.pick([0, 1_000, 20_000, 20_000, 60_000, 60_000]),
    /** Who chooses the nonce: the daemon, or the caller, which asks for `pending` once or in each run. */
    nonce: dice.pick(['daemon', 'daemon', 'daemon', 'daemon', 'once', 'each run'] as const),
    /**
     * Fees that the caller gives differ in each run. The chain takes low ones only when all faults have
     * stopped.
     */
    fees: dice.pick(['daemon', 'daemon', 'daemon', 'usual', 'low'] as const),
    /** The caller makes so many equal payments on purpose, one after the other. */
    count: dice.pick([1, 1, 1, 2]),
    asksAboutHash: dice.oneIn(2),
    reverts: dice.oneIn(10),
  })),
  'speed-up': atEndpoint((dice) => ({ ...choice(dice), ...approval(dice) })),
  /** Sends 0 to the account itself, with the nonce of an unmined payment. */
  'cancel-by-nonce': atEndpoint(choice),
  /** `requests cancel`, for a request that is open or in the outbox. */
  withdraw: atEndpoint(choice),
  'close-gap': atEndpoint(choice),
};

export const NODE_DRAWS = {
  /** Behind a load balancer, only some answers come from the machine that lags. */
  'lag-node': atEndpoint((dice) => ({
    ...duration(dice),
    blocks: dice.below(4),
    isBalanced: dice.oneIn(2),
  })),
  /** The sequencer loses all unmined transactions. A replica still shows them. */
  forget: atEndpoint((dice) => ({ ...duration(dice), isReplica: dice.oneIn(2) })),
  refuse: atEndpoint((dice) => ({ ...duration(dice), keeps: !dice.oneIn(3) })),
  throttle: atEndpoint((dice) => ({ ...duration(dice), retryAfter: dice.pick([undefined, 5, 30]) })),
  'break-node': atEndpoint((dice) => ({
    ...duration(dice),
    how: dice.pick(['down', 'hangs', 'status 503', 'loses answers to sends'] as const),
  })),
  reorganise: atEndpoint((dice) => ({
    /** So long after a transaction is in a block that is not final. */
    millis: dice.pick([0, 10_000, 20_000, 40_000]),
    transactions: dice.pick(['mined again', 'lost', 'lost', 'lose to rivals'] as const),
  })),
};

export const CHAIN_AREAS = {
  outbox: ['send', 'lag-node', 'forget', 'refuse', 'throttle', 'break-node', 'reorganise'],
  replacements: ['send', 'speed-up', 'cancel-by-nonce', 'withdraw', 'close-gap', 'refuse', 'reorganise'],
  retries: ['send', 'withdraw', 'refuse', 'reject', 'freeze', 'kill', 'crash', 'restart', 'fail-disk'],
} as const;

/** Each of these actions needs a payment. */
export const CHAIN_NEEDS = Object.fromEntries(
  Object.keys({ ...CALLER_DRAWS, ...NODE_DRAWS }).map((action) => [action, ['send'] as const]),
);
