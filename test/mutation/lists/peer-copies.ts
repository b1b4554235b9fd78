/** What a recovery, the drill and pruning make of peers' copies and of recovery keys. */
import type { Mutant } from '../mutant.js';

const test = 'apps/cli/backup-peer-copies';

export const mutants: readonly Mutant[] = [
  {
    name: "a peer's manifest supplies the attributes of a recovered key",
    file: 'signer/party/recovery/shares',
    edits: [['...backups.witness, attributes: null', '...backups.witness']],
    test,
    named: 'but no attributes',
  },
  {
    name: 'a superseded copy is recovered',
    file: 'signer/party/recovery/peer-folder',
    edits: [['!isSuperseded(subjectOf(each), witness)', 'true']],
    test,
    named: 'a stale, damaged or foreign copy',
  },
  {
    name: 'the drill passes although one recovery key opens a quorum',
    file: 'signer/party/recovery/drill',
    edits: [['sharedRecoveryKey !== undefined', 'false']],
    test,
    named: 'one recovery key opens a quorum',
  },
  {
    name: "the drill overlooks a party's backup to its replaced recovery key",
    file: 'signer/party/recovery/drill-recovery-keys',
    edits: [['all.flatMap(', 'all.slice(0, 1).flatMap(']],
    test,
    named: 'one recovery key opens a quorum',
  },
  {
    name: 'the drill counts a backup to another recovery key than the demanded ones',
    file: 'signer/party/recovery/drill',
    edits: [['demandedAmong(valid, run)', 'valid']],
    test,
    named: 'verifying names the recovery keys',
  },
  {
    name: 'a single backup passes with another recovery key than the demanded one',
    file: 'apps/cli/actions/backup-verify',
    edits: [['demanded.includes(named.recoveryKey)', 'true']],
    test,
    named: 'verifying names the recovery keys',
  },
  {
    name: "a peer's old copies are pruned without the current one",
    file: 'signer/party/recovery/prune',
    edits: [['obstacles.get(ofOwner) ??', '']],
    test,
    named: "pruning deletes a peer's superseded copies",
  },
  {
    name: "a peer's own folder is pruned",
    file: 'signer/party/recovery/prune',
    edits: [['!isPeersOwn(path)', 'true']],
    test,
    named: "pruning deletes a peer's superseded copies",
  },
  {
    name: 'the default export drops the chain code',
    file: 'apps/cli/exported-key',
    edits: [["(format ?? 'xprv') === 'xprv'", "format === 'xprv'"]],
    test: 'apps/cli/exported-key',
    named: 'the default file opens as PEM',
  },
];
