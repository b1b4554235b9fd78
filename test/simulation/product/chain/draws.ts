/**
 * Draws the random parameters of the plan's actions that involve the JSON-RPC endpoint. This file imports
 * only types from the plan's module, because that module imports this file.
 */
import type { Dice } from '../../world.js';
import type { Setup } from '../plan.js';

/**
 * Returns the party that runs the JSON-RPC endpoint, which is the first honest party. The manual says to use
 * only one endpoint per account.
 */
export const endpointOf = ({ parties, dishonest }: Pick<Setup, 'parties' | 'dishonest'>): string =>
  parties.find((party) => !dishonest.includes(party))!;

/** Wraps a draw so that its step happens at the party that runs the endpoint. */
const atEndpoint =
  <T extends object>(draw: (dice: Dice) => T) =>
  (dice: Dice, setup: Setup): T & { party: string } => ({ ...draw(dice), party: endpointOf(setup) });

const duration = (dice: Dice): { millis: number } => ({
  millis: dice.pick([3_000, 10_000, 40_000, 40_000, 150_000]),
});
/** Draws an index into the candidates that exist when the step runs. Index 0 is the newest. */
const choice = (dice: Dice): { choice: number } => ({ choice: dice.pick([0, 0, 1, 2]) });
/**
 * Draws the delay after which two approvers approve each request of the step that needs approvals. If it is
 * undefined, they do not approve.
 */
const approval = (dice: Dice): { approveAfter: number | undefined } => ({
  approveAfter: dice.pick([500, 4_000, 15_000, 15_000, 15_000, 40_000, 100_000, undefined]),
});

export const CALLER_DRAWS = {
  send: atEndpoint((dice) => ({
    ...approval(dice),
    /** The amount in tenths of an ether. An amount of 30 needs approvers. */
    amount: dice.pick([1, 1, 4, 6, 30, 30, 30]),
    payee: dice.oneIn(12) ? 1 : 0,
    /**
     * The tool determines what happens after `timeout`: ethers leaves its connection open, viem closes it,
     * and Foundry gets an answer from the daemon that tells it to retry.
     */
    tool: dice.pick(['ethers', 'ethers', 'viem', 'foundry', 'patient'] as const),
    timeout: dice.pick([10_000, 10_000, 30_000]),
    /** The maximum number of attempts. The caller waits `pause` milliseconds between them. */
    tries: dice.pick([1, 2, 2, 3, 4]),
    pause: dice.pick([0, 1_000, 20_000, 20_000, 60_000, 60_000]),
    /**
     * How the nonce is chosen: by the daemon, or by the caller, which asks for the `pending` nonce either
     * once or in each attempt.
     */
    nonce: dice.pick(['daemon', 'daemon', 'daemon', 'daemon', 'once', 'each run'] as const),
    /**
     * How the fees are chosen. If the caller sets them, they differ slightly in each run of the tool. The
     * chain mines transactions with `low` fees only after all failures have stopped.
     */
    fees: dice.pick(['daemon', 'daemon', 'daemon', 'usual', 'low'] as const),
    /** The number of identical payments that the caller intentionally makes, one after another. */
    count: dice.pick([1, 1, 1, 2]),
    asksAboutHash: dice.oneIn(2),
    reverts: dice.oneIn(10),
  })),
  /** With `hasOtherQuorum`, a cosigner of the original is down, so that another quorum must sign. */
  'speed-up': atEndpoint((dice) => ({ ...choice(dice), ...approval(dice), hasOtherQuorum: dice.oneIn(2) })),
  /** Sends 0 ETH to the account itself, with the nonce of an unmined payment. */
  'cancel-by-nonce': atEndpoint(choice),
  /** Runs `requests cancel` for a request that is open, or whose transaction is in the outbox. */
  withdraw: atEndpoint(choice),
  'close-gap': atEndpoint(choice),
};

export const NODE_DRAWS = {
  /**
   * The node lags behind the chain. With `isBalanced`, it is behind a load balancer, so only some answers
   * come from the lagging machine. A reorganisation leaves that machine on the orphaned blocks.
   */
  'lag-node': atEndpoint((dice) => ({
    ...duration(dice),
    blocks: dice.below(4),
    isBalanced: dice.oneIn(2),
  })),
  /** The sequencer loses all unmined transactions. With `isReplica`, the node still shows them. */
  forget: atEndpoint((dice) => ({ ...duration(dice), isReplica: dice.oneIn(2) })),
  refuse: atEndpoint((dice) => ({ ...duration(dice), keeps: !dice.oneIn(3) })),
  throttle: atEndpoint((dice) => ({ ...duration(dice), retryAfter: dice.pick([undefined, 5, 30]) })),
  'break-node': atEndpoint((dice) => ({
    ...duration(dice),
    how: dice.pick(['down', 'hangs', 'status 503', 'loses answers to sends', 'is pruned'] as const),
  })),
  reorganise: atEndpoint((dice) => ({
    /** The delay of the reorganisation, counted from when a transaction is in a block that is not final. */
    millis: dice.pick([0, 10_000, 20_000, 40_000]),
    transactions: dice.pick(['mined again', 'lost', 'lost', 'lose to rivals'] as const),
  })),
};

export const CHAIN_AREAS = {
  outbox: ['send', 'lag-node', 'forget', 'refuse', 'throttle', 'break-node', 'reorganise'],
  replacements: ['send', 'speed-up', 'cancel-by-nonce', 'withdraw', 'close-gap', 'refuse', 'reorganise'],
  retries: ['send', 'withdraw', 'refuse', 'reject', 'freeze', 'kill', 'crash', 'restart', 'fail-disk'],
} as const;

/** The prerequisites of these actions: each needs a `send` step in the same plan. */
export const CHAIN_NEEDS = Object.fromEntries(
  Object.keys({ ...CALLER_DRAWS, ...NODE_DRAWS }).map((action) => [action, ['send'] as const]),
);
