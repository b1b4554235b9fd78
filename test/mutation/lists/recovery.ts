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
    name: 'a recovered party proposes the default terms',
    file: 'party/operations/attributes',
    edits: [["stage !== 'unknown'", 'true']],
    test,
    named: 'no default terms',
  },
  {
    name: 'a deletion passes for the terms of a recovered key',
    file: 'party/operations/attributes',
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
    name: 'a departure is forgotten at a restart',
    file: 'daemon/keys/backup-keeper',
    edits: [['...store.departed().filter(hasBackups)', '']],
    test: 'daemon/keys/backups',
    named: 'after a restart',
  },
  {
    name: 'a replaced backup folder stays incomplete',
    file: 'daemon/keys/backup-keeper',
    edits: [['identity !== (this.#identity ?? identity)', 'false']],
    test: 'daemon/keys/backups',
    named: 'takes the place of another',
  },
  {
    name: 'a deleted key takes the name of a key in use',
    file: 'cli/actions/backup-recover-all',
    edits: [['isUnused(a) - isUnused(b)', '0']],
    test: 'cli/backup-manifests',
    named: 'two manifests with one name',
  },
  {
    name: 'the drill overlooks a party whose files are all damaged',
    file: 'cli/actions/backup-drill',
    edits: [['ownerInName(file) ?? []', '[]']],
    test: 'cli/backup-manifests',
    named: 'only damaged ones',
  },
  {
    name: 'a schedule makes the only valid backup void',
    file: 'daemon/keys/refresh-schedule',
    edits: [['return whyNoBackups(key);', '']],
    test: 'daemon/keys/refresh-schedule',
    named: 'does not make its valid backup void',
  },
];
