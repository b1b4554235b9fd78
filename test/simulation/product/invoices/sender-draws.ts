/**
 * Draws the plans of the seeds from {@link FIRST_SENDER_SEED} on. They are plans with files, in which
 * approvers send the payments, and the rule with approvers has `excludeSender`.
 */
import type { Dice } from '../../world.js';
import type { Plan, Step } from '../plan.js';

export const FIRST_SENDER_SEED = 5_000_001;

/** In half of the plans, the first file's party is lost for a while, and another one takes the file over. */
export function withSenders(dice: Dice, plan: Plan): Plan {
  const file = plan.steps.find(({ action }) => action === 'file')!;
  const senders = Object.fromEntries(
    plan.parties.map((party) => [
      party,
      party === file.party ? 'ann' : dice.pick(['ann', 'bea', 'bea', undefined]),
    ]),
  );
  const other = dice.pick(plan.parties.filter((party) => party !== file.party));
  const at = file.at + dice.pick([0, 300, 1_000]);
  const takeover: Step[] = [
    { action: 'kill', party: file.party, at, afterMessages: dice.below(30), millis: 70_000 },
    { action: 'repeat-file', party: other, at: at + dice.pick([0, 3_000]), afterMessages: 0, choice: 0 },
  ];
  const steps = [...plan.steps, ...(dice.oneIn(2) ? takeover : [])].sort((a, b) => a.at - b.at);
  return { ...plan, senders, steps };
}
