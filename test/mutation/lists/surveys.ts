/**
 * A batch removal of a party reports no false success, and no key blocks the scheduled refresh of other keys.
 */
import type { Edit, Mutant } from '../mutant.js';

type Row = readonly [name: string, file: string, edit: Edit, named: string];

const HOLDINGS = 'daemon/batch-operations/holdings';
const LEFTOVERS = 'daemon/batch-operations/unprocessed-keys';
const SCHEDULE = 'daemon/keys/refresh-schedule';

const REMOVAL: readonly Row[] = [
  [
    'unconfirmed sharings do not count',
    HOLDINGS,
    ['possibleHolders(key)', 'inForce(key).sharing.parties'],
    'only peers know',
  ],
  [
    'a key is skipped although a holder does not answer',
    HOLDINGS,
    ['?? true', '?? false'],
    'reshares a key if one of its holders does not answer the survey in time',
  ],
  [
    'a stale party skips the key',
    HOLDINGS,
    ['this.#daemon.epochs.differs(holder, id)', 'false'],
    'missed the handover',
  ],
  [
    'approved resharings do not count',
    HOLDINGS,
    ['promised.has(toHex(key.keyId))', 'false'],
    'that dave stalls',
  ],
  [
    'a key that is to be deleted is skipped',
    'party/batch-operations/choose-keys',
    ['!needsRemoval(key)', 'true'],
    'is to be deleted',
  ],
  ['new keys go unnoticed', LEFTOVERS, ['removal.concerns(key)', 'false'], 'while the batch waits'],
  [
    'keys of peers go unnoticed',
    LEFTOVERS,
    ['of removal.foreign', 'of []'],
    'reports a key that only peers share with dave, by the first half of its id',
  ],
  [
    'the removed party can invent keys',
    LEFTOVERS,
    ['!removal.parties.includes(name)', 'true'],
    'dave cannot block his removal with a rejection or an invented key, and a waiting signing',
  ],
];

const SCHEDULED: readonly Row[] = [
  [
    'denied keys join the batch operation',
    SCHEDULE,
    ['deniedBy.length > 0', 'false'],
    'skips and reports a key that the rules of … deny, until a rule allows it',
  ],
  [
    'a denied key starves the other keys',
    SCHEDULE,
    ['retryAt(one) - retryAt(other)', '0'],
    'a denied key does not starve a key that has other holders',
  ],
  [
    'all keys wait for approvers',
    SCHEDULE,
    ['needsApprovers ? needingApprovers : automatic', 'needingApprovers'],
    'share one request',
  ],
  [
    'a batch operation that an operator has rejected is split and submitted again',
    SCHEDULE,
    ['batchHooks.includes(name)', 'true'],
    'pauses after rejection',
  ],
];

const mutantsOf = (rows: readonly Row[], test: string): Mutant[] =>
  rows.map(([name, file, edit, named]) => ({ name, file, edits: [edit], test, named }));

export const mutants: readonly Mutant[] = [
  ...mutantsOf(REMOVAL, 'daemon/batch-operations/removal'),
  ...mutantsOf(SCHEDULED, 'daemon/batch-operations/scheduled'),
];
