/**
 * Adds retries, replacements, second spellings and `perFile` to a plan with payment ids. The dice are its
 * own, so the plan keeps its other steps.
 *
 * This file imports only types from the plan's module, which imports this file.
 */
import { Dice } from '../../world.js';
import type { Action, Plan, Step } from '../plan.js';
import { FIRST_CORRECTION_SEED } from './correction-draws.js';

/** The steps after which a payment may have failed. */
const ENDING: readonly Action[] = ['reject', 'cancel', 'cancel-invoice', 'cancel-invoice-request'];

const RACING: readonly Action[] = [
  ...(['repeat-file', 'repeat-file', 'replace-file', 'replace-file', 'correct-file', 'retry-file'] as const),
  ...(['retry-file', 'cancel-file', 'cancel-invoice', 'repeat-invoice', 'retry-invoice'] as const),
];
const FAULTS: readonly Action[] = [
  'kill',
  'kill',
  'crash',
  'kill-at-gate',
  'partition',
  'delay',
  'fail-disk',
];

/** `draw` returns random parameters for an action. */
export function withBatches(plan: Plan, draw: (action: Action, dice: Dice) => object): Plan {
  const dice = new Dice(plan.seed + 1e9);
  const after = ({ at }: Step, action: Action, pauses: readonly number[], fields: object = {}): Step => {
    const when = { at: at + dice.pick(pauses), afterMessages: dice.below(dice.pick([1, 30])) };
    return { action, party: dice.pick(plan.parties), ...when, ...draw(action, dice), ...fields } as Step;
  };
  const added = (step: Step): Step[] => {
    const { action } = step;
    if (action === 'invoice' && dice.oneIn(5)) return [after(step, 'spell-invoice', [0, 0, 3_000, 45_000])];
    if (action === 'invoice' && dice.oneIn(8)) return [after(step, 'retry-invoice', [0, 600, 3_000])];
    if (ENDING.includes(action) && dice.oneIn(2)) return [after(step, 'retry-invoice', [0, 1_000, 20_000])];
    if (action === 'file' && dice.oneIn(6))
      return [after(step, 'replace-file', [0, 1_000, 1_000, 3_000], { choice: 0 })];
    if (action === 'file' && dice.oneIn(10)) return [after(step, 'spell-invoice', [0, 1_000, 20_000])];
    // The SDK sends a call again by itself, also after its batch has ended.
    if (['retry-file', 'replace-file'].includes(action) && dice.oneIn(2))
      return [after(step, 'repeat-file', [100, 1_000, 6_000, 25_000], { choice: 0 })];
    return [];
  };
  // Several calls and a fault meet while the first file is being admitted, or decided on.
  const crowd = (): Step[] => {
    const file = plan.steps.find(({ action }) => action === 'file') as Step<'file'>;
    const pause = dice.pick([0, 0, 0, 1_000, file.after + 500]);
    const calls = Array.from({ length: 2 + dice.below(3) }, () => dice.pick(RACING));
    return [...calls, dice.pick(FAULTS)].map((action) => after(file, action, [pause, pause, pause + 100]));
  };
  const isCrowded = plan.seed >= FIRST_CORRECTION_SEED && plan.seed % 2 === 1;
  const steps = [...plan.steps, ...(isCrowded ? crowd() : [])]
    .map((step): Step => {
      const replaces = step.action === 'correct-file' && !dice.oneIn(3);
      return replaces ? { ...step, action: 'replace-file' } : step;
    })
    .flatMap((step) => [step, ...added(step)]);
  const fileRules = plan.fileRules && { ...plan.fileRules, perFile: dice.pick([undefined, '7', '7', '3']) };
  return { ...plan, fileRules, steps: steps.sort((a, b) => a.at - b.at) };
}
