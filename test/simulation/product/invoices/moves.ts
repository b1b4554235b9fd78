/**
 * Draws the plans of the seeds from {@link FIRST_MOVE_SEED} on. The key moves to any holders, several times,
 * while parties fail. Callers pay between the moves, and repeat their ids at the holders of the moment.
 *
 * This file imports only types from the plan's module, which imports this file.
 */
import type { Dice } from '../../world.js';
import type { Plan, Step } from '../plan.js';

export const FIRST_MOVE_SEED = 2_000_001;

const PARTIES = ['alice', 'bob', 'carol', 'dave', 'erin'];

/** Each set comes up again and again, and several have no party in common. */
const HOLDERS = [
  ['alice', 'bob', 'carol'],
  ['alice', 'bob', 'carol'],
  ['alice', 'bob'],
  ['alice', 'dave'],
  ['dave', 'erin'],
  ['carol', 'dave', 'erin'],
];

export function movesOf(dice: Dice): Omit<Plan, 'seed'> {
  const steps: Step[] = [];
  let [at, holders] = [0, HOLDERS[0]!];
  const when = (gap: number, party: string, afterMessages = 0) => {
    at += gap;
    return { at, party, afterMessages };
  };
  for (let moves = 2 + dice.below(3); moves > 0; moves -= 1) {
    if (steps.length === 0 || !dice.oneIn(4)) {
      const invoice = { action: 'invoice', amount: 1, count: 1, approveAfter: undefined } as const;
      steps.push({ ...when(2_000, dice.pick(holders)), ...invoice, repeats: [] });
      at += 20_000;
    }
    const [before, next] = [holders, dice.pick(HOLDERS)];
    const request = { key: 'treasury', approver: 'ann', approveAfter: 500, isDurable: false };
    const change = { policy: { threshold: 2, of: next } };
    steps.push({ ...when(1_000, dice.pick(before)), action: 'reshare', ...request, change });
    holders = next;
    // The earlier holders fail at about the time at which the resharing ends.
    const gap = dice.pick([1_040, 1_080, 1_120, 1_160, 6_000, 6_000]);
    const failing = dice.pick([[], [dice.pick(before)], before.filter((each) => !next.includes(each))]);
    at += gap;
    for (const party of failing) steps.push({ ...when(0, party), action: 'kill', millis: 40_000 });
    at += 18_000;
    for (let repeats = dice.below(3); repeats > 0; repeats -= 1)
      steps.push({
        ...when(1_000, dice.pick(holders)),
        action: 'repeat-invoice',
        choice: repeats - 1,
        isChanged: false,
      });
    at += failing.length > 0 ? 40_000 : 0;
  }
  return {
    ...{ shape: '2 of 3', parties: PARTIES, dishonest: [], approval: 'policy', hasLargePayments: false },
    ...{ refreshesAllKeys: true, paysInvoices: true, presignatures: 0, hasRealSessions: false, latency: 40 },
    steps,
  };
}
