/**
 * Draws the plans of the seeds from {@link FIRST_CORRECTION_SEED} on. They are plans with files, whose first
 * file is sent again with one row replaced while it still waits.
 */
import type { Dice } from '../../world.js';
import type { Plan, Step } from '../plan.js';

export const FIRST_CORRECTION_SEED = 6_000_001;

/** In half of the plans, the correction's party is lost for a while, around the time of the decision. */
export function withCorrection(dice: Dice, plan: Plan): Plan {
  const file = plan.steps.find(({ action }) => action === 'file')!;
  const [party, at] = [dice.pick(plan.parties), file.at + dice.pick([0, 1_000, 1_000, 3_000])];
  const answer = dice.pick(['reject', 'reject', 'reject', 'approve'] as const);
  const decision = { answer, after: dice.pick([500, 4_000, 6_000]) };
  // A late decision and high fees keep the first version from ending at once.
  const steps = plan.steps.map((step) => (step === file ? { ...step, after: 4_000 } : step));
  const added: Step[] = [
    { action: 'raise-fees', party, at: at + 1_000, afterMessages: 0, gwei: 600, millis: 40_000 },
    { action: 'correct-file', party, at, afterMessages: 0, choice: 0, isRenamed: dice.oneIn(2), ...decision },
  ];
  if (dice.oneIn(2))
    added.push({ action: 'kill', party, at: at + 1_000, afterMessages: dice.below(10), millis: 70_000 });
  return { ...plan, steps: [...steps, ...added].sort((a, b) => a.at - b.at) };
}
