/**
 * This folder simulates payments with ids (docs/develop/payments.md), which are called *invoices* here to
 * tell them from the signatures of the action `pay`. Every party has the real payment service, and all use
 * one chain. The seeds from {@link FIRST_INVOICE_SEED} on have such plans.
 *
 * This file draws their actions. It imports only types from the plan's module, which imports this file.
 */
import type { Dice } from '../../world.js';
import { endpointOf } from '../chain/draws.js';
import type { Setup } from '../plan.js';

export const FIRST_INVOICE_SEED = 1_000_001;

const duration = (dice: Dice): { millis: number } => ({
  millis: dice.pick([3_000, 20_000, 40_000, 150_000]),
});
/** Draws an index into the invoices that exist when the step runs. Index 0 is the newest. */
const choice = (dice: Dice): { choice: number } => ({ choice: dice.pick([0, 0, 0, 1, 2]) });

const TRICKS = [
  ...(['another nonce', 'another nonce', 'other signers', 'another amount', 'a higher fee'] as const),
  ...(['a dear replacement', 'a replacement by other signers'] as const),
];

export const INVOICE_DRAWS = {
  /** One call with `count` new ids. The caller repeats it at other parties, without waiting for an answer. */
  invoice: (dice: Dice, { parties }: Setup) => ({
    /** The amount in tenths of an ether. An amount of 30 needs approvers. */
    amount: dice.pick([1, 1, 1, 1, 4, 30, 30]),
    count: dice.pick([1, 1, 1, 3]),
    approveAfter: dice.pick([500, 500, 4_000, 40_000, undefined]),
    repeats: Array.from({ length: dice.pick([0, 1, 1, 2]) }, () => ({
      party: dice.pick(parties),
      after: dice.pick([0, 0, 30, 300, 3_000, 45_000]),
    })),
  }),
  /** With `isChanged`, the caller uses the id for another amount. */
  'repeat-invoice': (dice: Dice) => ({ ...choice(dice), isChanged: dice.oneIn(3) }),
  /**
   * One invoice is submitted in a second spelling, as an id or beside one. With `rival`, it is a new invoice,
   * and that party gets the first spelling `after` that many milliseconds.
   */
  'spell-invoice': (dice: Dice, { parties }: Setup) => ({
    ...choice(dice),
    spelling: dice.pick(['N', 'INV-00N', 'Invoice N', 'inv/0N']),
    isId: dice.oneIn(2),
    amount: dice.pick([1, 1, 30]),
    rival: dice.oneIn(3) ? undefined : { party: dice.pick(parties), after: dice.pick([0, 0, 0, 30, 300]) },
  }),
  /**
   * As `pay --retry` or `pay --replace` for one payment. The same call comes again at the party in `repeat`.
   */
  'retry-invoice': (dice: Dice, { parties }: Setup) => ({
    ...choice(dice),
    how: dice.pick(['unchanged', 'unchanged', 'corrected', 'replaced'] as const),
    repeat: dice.oneIn(2)
      ? undefined
      : { party: dice.pick(parties), after: dice.pick([0, 300, 3_000, 45_000]) },
  }),
  'look-up-invoice': choice,
  'speed-up-invoice': choice,
  'cancel-invoice': choice,
  /** The operator cancels the invoice's first request, which a later one may have replaced. */
  'cancel-invoice-request': choice,
  /**
   * After a loss of ids, the operator cancels the waiting payments that are on the chain, and confirms. The
   * operator overlooks unmined transactions, and starts again if the daemon refuses.
   */
  'confirm-ids': () => ({}),
  /** A tool sends a transaction without an id from the same account, through one party's JSON-RPC. */
  transact: (dice: Dice, setup: Setup) => ({
    party: endpointOf(setup),
    amount: dice.pick([1, 1, 30]),
    approveAfter: dice.pick([500, 4_000, 40_000]),
    /** The tool sets high fees, and the first nonce that is not mined. */
    choosesNonce: dice.oneIn(3),
  }),
  /** A new client pays an invoice, and is removed after `millis`. */
  'remove-client': (dice: Dice) => ({ millis: dice.pick([0, 300, 2_000, 2_000]) }),
  /** No node counts unmined transactions, as on a chain without a public pool. */
  'hide-pool': duration,
  /**
   * The base fee is too high for the transactions that were signed before. A rise of 200 gwei exceeds the
   * ceilings of a file's rows, and one of 600 exceeds all ceilings.
   */
  'raise-fees': (dice: Dice) => ({ ...duration(dice), gwei: dice.pick([30, 30, 200, 600]) }),
  /**
   * A dishonest party has a payment approved and signed, and then tries to get more from that approval. Its
   * last try comes so late that a lost signer may have been recovered.
   */
  'reuse-approval': (dice: Dice) => ({
    tries: [dice.pick([0, 0, 100]), dice.pick([3_000, 20_000]), dice.pick([60_000, 200_000])].map(
      (after) => ({
        after,
        trick: dice.pick(TRICKS),
      }),
    ),
  }),
  /** The blocks that are not final are undone. With `isLost`, the node forgets all unmined transactions. */
  'undo-blocks': (dice: Dice) => ({ isLost: dice.oneIn(2) }),
  /** The node forgets all unmined transactions. */
  'forget-pool': () => ({}),
  /** A transaction that no daemon knows uses the account's next nonce. */
  'take-nonce': () => ({}),
  /**
   * A tool's transaction becomes final. For `millis`, the party's node then goes back to the block before it,
   * and the party gets an invoice.
   */
  'rewind-node': (dice: Dice, setup: Setup) => ({ ...duration(dice), endpoint: endpointOf(setup) }),
  /** The same with a transfer that no daemon knows, and that has the invoice's recipient and amount. */
  'hide-equal-transfer': duration,
  /** The party restarts with final outcomes that have no time, as after an upgrade from version 0.5. */
  'upgrade-outcomes': () => ({}),
  /** From now on, the party's node drops the receipts and the state of final blocks. */
  'prune-node': () => ({}),
  /**
   * With `stuck`, half of the reads reach a machine that stays on its block, even if that is orphaned. With
   * `mostly stuck`, all do but those for the final block.
   */
  'cut-node': (dice: Dice) => ({
    ...duration(dice),
    how: dice.pick(['down', 'loses answers', 'stuck', 'mostly stuck'] as const),
  }),
};

/** Besides invoices, a plan has actions from one of these groups, and one from any. */
export const INVOICE_AREAS = [
  ['kill', 'kill-at-gate', 'crash', 'restart', 'partition', 'delay', 'repeat-invoice'],
  ['kill', 'crash', 'fail-disk', 'partition', 'cancel-invoice', 'repeat-invoice'],
  ['lose-and-restore', 'lose-and-reshare', 'kill', 'partition', 'repeat-invoice', 'cancel-invoice'],
  ['reshare', 'refresh', 'kill', 'partition', 'repeat-invoice', 'look-up-invoice'],
  ['raise-fees', 'speed-up-invoice', 'cancel-invoice', 'undo-blocks', 'take-nonce', 'cut-node', 'kill'],
  ['reject', 'cancel', 'change-policy', 'freeze', 'cancel-invoice', 'repeat-invoice', 'crash'],
  ['reject', 'kill', 'partition', 'repeat-invoice', 'freeze', 'cancel-invoice', 'cancel-invoice-request'],
  ['raise-fees', 'forget-pool', 'cut-node', 'freeze', 'cancel-invoice', 'kill', 'lose-and-reshare'],
  ['transact', 'hide-pool', 'raise-fees', 'repeat-invoice'],
  ['transact', 'hide-pool', 'kill', 'partition', 'cut-node', 'reject'],
  ['remove-client', 'raise-fees', 'forget-pool', 'repeat-invoice'],
  ['prune-node', 'kill', 'lose-and-restore', 'speed-up-invoice', 'cancel-invoice', 'undo-blocks'],
  ['raise-fees', 'raise-fees', 'speed-up-invoice', 'repeat-invoice', 'prune-node'],
  ['reuse-approval', 'reuse-approval', 'lose-and-restore', 'lose-and-restore', 'raise-fees'],
  ['reuse-approval', 'reuse-approval', 'kill-at-gate', 'crash', 'fail-disk', 'reject', 'change-policy'],
] as const;
