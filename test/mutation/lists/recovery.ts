// What a recovered party takes from its peers, and when a daemon refreshes by schedule.
import type { Mutant } from '../mutant.js';

const test = 'daemon/keys/recovery';

export const mutants: readonly Mutant[] = [
  {
    name: "terms come back on one peer's word",
    file: 'daemon/keys/agreed-terms',
    edits: [['group.length >= 2', 'true']],
    test,
    named: 'holders agree only if',
  },
  {
    name: 'terms come back on the word of holders that could all be dishonest',
    file: 'daemon/keys/agreed-terms',
    edits: [['isAll || isSatisfied(', 'true || isSatisfied(']],
    test,
    named: 'holders agree only if',
  },
  {
    name: 'a recovered key is used before its terms are back',
    file: 'party/backups/losses',
    edits: [['!lossesOf(store).isHeld(key)', 'true']],
    test,
    named: 'the word of one peer brings no terms',
  },
  {
    name: 'limits per day begin anew on a new machine',
    file: 'approvals/spending',
    edits: [['this.#inherited = entries;', '']],
    test,
    named: 'does not begin anew',
  },
  {
    name: 'limits per day are free while peers are silent',
    file: 'approvals/spending',
    edits: [['this.#unknownUntil = unknownUntil;', '']],
    test,
    named: 'does not begin anew',
  },
  {
    name: 'the greeting of a new machine lifts its suspensions',
    file: 'daemon/keys/recovery',
    edits: [['this.#asked.set(peer, greet);', 'this.#asked.set(peer, greet), greet();']],
    test,
    named: 'suspensions and freezes of the lost machine',
  },
  {
    name: 'a schedule makes the only valid backup void',
    file: 'daemon/keys/refresh-schedule',
    edits: [['return isBackedUp &&', 'return false &&']],
    test: 'daemon/keys/refresh-schedule',
    named: 'does not make its valid backup void',
  },
];
