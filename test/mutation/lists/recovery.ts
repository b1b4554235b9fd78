// What a recovered party takes from its peers, and when a daemon refreshes by schedule.
import type { Mutant } from '../mutant.js';

const test = 'daemon/keys/recovery';

export const mutants: readonly Mutant[] = [
  {
    name: 'attributes come back on the word of holders that could all be dishonest',
    file: 'daemon/keys/recovery-step',
    edits: [['satisfyPolicy(evidence, group) ||', 'group.length >= 2 ||']],
    test: 'daemon/keys/recovery-step',
    named: 'newer attributes come only',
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
    name: 'a peer suspends strangers at a recovered party',
    file: 'daemon/approvals/policy-approvals',
    edits: [['people.filter((person) => policy.people.has(person))', 'people']],
    test,
    named: 'names that a peer makes up',
  },
  {
    name: 'a peer fills the suspensions of a recovered party',
    file: 'daemon/approvals/policy-approvals',
    edits: [['people.slice(0, room)', 'people']],
    test,
    named: 'names that a peer makes up',
  },
  {
    name: 'a recovered party proposes the default terms',
    file: 'party/operations/terms',
    edits: [["lossesOf(store).stageOf(printId(keyId)) !== 'unknown'", 'true']],
    test,
    named: 'no default terms',
  },
  {
    name: 'a deletion passes for the terms of a recovered key',
    file: 'party/operations/terms',
    edits: [['if (changed.kinds === undefined)', 'if (false)']],
    test,
    named: 'no default terms',
  },
  {
    name: 'holders below the policy have a recovered key erased',
    file: 'daemon/keys/deletions',
    edits: [['losses.stageOf(id) !== undefined', 'false']],
    test,
    named: 'a recovered deletion erases only',
  },
  {
    name: 'the trust of one recovery holds for the next',
    file: 'party/backups/stored-backup',
    edits: [['losses.trust([]);', '']],
    test,
    named: 'holds for one recovery',
  },
  {
    name: 'news at a recovered party lifts its suspensions at peers that have not answered',
    file: 'daemon/approvals/exchange',
    edits: [['if (this.#ungreeted.has(peer)) return;', '']],
    test,
    named: 'names that a peer makes up',
  },
  {
    name: 'a schedule makes the only valid backup void',
    file: 'daemon/keys/refresh-schedule',
    edits: [['return whyNoBackups(key);', '']],
    test: 'daemon/keys/refresh-schedule',
    named: 'does not make its valid backup void',
  },
];
