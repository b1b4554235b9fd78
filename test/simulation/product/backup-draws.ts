/**
 * Draws the plans of the seeds from {@link FIRST_BACKUP_SEED} on. Their keys need all holders, or one particular
 * holder. New shares are dealt while backup folders go away and machines crash, and some holders have no
 * recovery key. Most plans also lose one machine together with its folder.
 *
 * This file imports only types from the plan's module, which imports this file.
 */
import type { Dice } from '../world.js';
import type { Action, Plan, Setup, Step } from './plan.js';

export const FIRST_BACKUP_SEED = 7_000_001;

export const BACKUP_DRAWS = {
  /** The operator recovers what the folders of the peers have. */
  'lose-with-folder': (dice: Dice) => ({ millis: dice.pick([3_000, 40_000]) }),
};

const PARTIES = ['alice', 'bob', 'carol', 'dave', 'erin'];
const SIZES = { '2 of 2': 2, '3 of 3': 3, nested: 4, '2 of 3': 3 } as const;
const DEALINGS = ['refresh', 'refresh', 'refresh-all', 'keygen', 'keygen', 'reshare', 'reshare'] as const;
const FAULTS = [
  'unmount-backups',
  'unmount-backups',
  'unmount-backups',
  'crash',
  'kill',
  'partition',
] as const;

export function backupPlanOf(dice: Dice, draw: (action: Action, setup: Setup) => object): Omit<Plan, 'seed'> {
  const shape = dice.pick(['2 of 2', '2 of 2', '2 of 2', '3 of 3', 'nested', '2 of 3'] as const);
  const holders = PARTIES.slice(0, SIZES[shape]);
  const parties = PARTIES.slice(0, holders.length + dice.below(2));
  const setting = dice.pick([undefined, undefined, undefined, 'none', 'none', 'undecided'] as const);
  const exception = dice.pick(parties);
  const setup: Setup = {
    ...{ shape, parties, dishonest: [], approval: 'auto', hasLargePayments: false, refreshesAllKeys: true },
    ...{ presignatures: 0, hasRealSessions: dice.oneIn(8), latency: dice.pick([undefined, 5, 40]) },
    backupSettings: setting && { [exception]: setting },
  };
  const steps: Step[] = [];
  let at = 0;
  const add = (action: Action, party: string, afterMessages: number, fields: object = {}): void => {
    steps.push({ action, party, at, afterMessages, ...draw(action, setup), ...fields } as Step);
  };
  const during = (): number => dice.below(holders.length ** 2 * dice.pick([3, 8]));
  const changes = [
    {},
    { policy: { and: parties } },
    { add: parties.slice(-1) },
    { remove: holders.slice(-1) },
  ];
  for (let dealings = 2 + dice.below(3); dealings > 0; dealings -= 1) {
    at += dice.pick([2_000, 20_000, 70_000]);
    const action = dice.pick(DEALINGS);
    add(action, dice.pick(holders), 0, action === 'reshare' ? { change: dice.pick(changes) } : {});
    if (!dice.oneIn(4)) add(dice.pick(FAULTS), dice.pick(parties), during());
  }
  const withKeys = holders.filter((party) => setting === undefined || party !== exception);
  if (dice.oneIn(4)) return { ...setup, steps };
  at += dice.pick([0, 0, 200_000]);
  add('lose-with-folder', dice.oneIn(2) ? withKeys[0]! : dice.pick(withKeys), during());
  return { ...setup, steps };
}
