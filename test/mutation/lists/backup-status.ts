/** What `status` vouches for, and the recovery keys that a party refuses. */
import type { Mutant } from '../mutant.js';

const test = 'signer/daemon/keys/backup-status';

export const mutants: readonly Mutant[] = [
  {
    name: 'a recovery key is accepted beside its private half',
    file: 'apps/cli/actions/exposed-recovery-key',
    edits: [['found !== undefined', 'false']],
    test: 'apps/cli/exposed-recovery-key',
    named: 'under any name',
  },
  {
    name: 'a reload accepts the recovery key of another holder',
    file: 'signer/daemon/host',
    edits: [['this.#checkRecoveryKey(backups);', '']],
    test: 'apps/cli/backup-setup',
    // The tests of this file build on each other, so all of them run.
    named: '…',
  },
  {
    name: 'a deleted backup counts',
    file: 'signer/daemon/keys/backup-inventory',
    edits: [['!this.isAbsent(record) &&', '']],
    test,
    named: 'a deleted backup counts as missing',
  },
  {
    name: "a peer's copy for a former recovery key counts",
    file: 'signer/daemon/keys/backup-coverage',
    edits: [['equalBytes(recipient, current ?? recipient)', 'true']],
    test,
    named: 'with 2 of 2',
  },
  {
    name: 'an undecided holder blocks the removal of a party',
    file: 'signer/daemon/keys/new-share-backups',
    edits: [['removes || content.lost.length > 0', 'false']],
    test,
    named: 'an undecided holder',
  },
];
