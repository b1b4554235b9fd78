/**
 * Draws the plans of the seeds from {@link FIRST_UNWELL_SEED} on, in which one party is half alive for minutes.
 * All of them pay invoices. An odd seed has no other failure, so that G8 can be checked with a time limit. An
 * even seed has all the failures of a plan with invoices.
 *
 * This file imports only types from the plan's module, which imports this file.
 */
import type { Dice } from '../../world.js';
import type { Action, Plan, Step } from '../plan.js';

export const FIRST_UNWELL_SEED = 3_000_001;

export const UNWELL_DRAWS = {
  unwell: (dice: Dice) => ({
    /**
     * - `full`: writes fail after `successes` more. With `files`, the logs still have room.
     * - `slow`: each wait for the disk takes `slowMillis`, or the disk hangs.
     * - `behind`: the party was down during a change of the policy, and does not get it.
     * - `recovering`: the party is recovered from its backups, and only one peer knows its new certificate.
     * - `old epoch`: the party is recovered with `--epoch`, and so has a share that does not fit.
     */
    how: dice.pick(['full', 'full', 'slow', 'slow', 'behind', 'recovering', 'old epoch'] as const),
    access: dice.pick(['write', 'files'] as const),
    successes: dice.below(dice.pick([1, 3, 8])),
    slowMillis: dice.pick([undefined, undefined, 1_000, 3_000, 8_000]),
    millis: dice.pick([150_000, 240_000]),
  }),
};

const OPERATIONS = [
  ...(['invoice', 'invoice', 'invoice', 'sign-text', 'sign-text', 'repeat-invoice'] as const),
  ...(['refresh', 'change-policy', 'keygen'] as const),
];

/** Returns the actions of a plan without other failures. */
export const calmActionsOf = (dice: Dice): Action[] => [
  'invoice',
  ...Array.from({ length: 3 + dice.below(4) }, () => dice.pick(OPERATIONS)),
];

/** Lets a party fall ill at a random message of one of the plan's first steps. */
export function withUnwellParty(dice: Dice, plan: Plan): Plan {
  // The party must be one without which the others can sign, and at most one machine may be lost (G6).
  const party = dice.pick(plan.parties.slice(plan.shape === 'nested' ? 1 : 0, 3));
  const others = plan.steps.filter(({ action }) => !action.startsWith('lose'));
  const { at } = dice.pick(others.slice(0, 4));
  const afterMessages = dice.below(dice.pick([1, 10, 30, 60]));
  const step: Step = { action: 'unwell', party, at, afterMessages, ...UNWELL_DRAWS.unwell(dice) };
  return { ...plan, steps: [...others, step].sort((a, b) => a.at - b.at) };
}
