/** What a recovered party accepts from its peers, and when a daemon runs a scheduled refresh. */
import type { Mutant } from '../mutant.js';

const test = 'signer/daemon/keys/recovery';

export const mutants: readonly Mutant[] = [
  {
    name: 'attributes are restored from holders that could all be dishonest',
    file: 'signer/daemon/keys/recovery-step',
    edits: [['satisfyPolicy(evidence, group) ||', 'group.length >= 2 ||']],
    test: 'signer/daemon/keys/recovery-step',
    named: 'accepts newer attributes only from holders that satisfy the signing policy, or from the',
  },
  {
    name: 'a recovered key is used before its attributes are restored',
    file: 'signer/party/backups/losses',
    edits: [['!recoveryStateOf(store).isHeld(key)', 'true']],
    test,
    named: "one peer's report does not restore attributes, and meanwhile the key cannot sign or be",
  },
  {
    name: 'daily limits are reset on a new machine',
    file: 'signer/daemon/limits/cluster-limits',
    edits: [['!this.keeper.stored.isIgnored(report)', 'false']],
    test,
    named: 'a new machine does not reset a daily limit, and treats it as used up while a peer has not',
  },
  {
    name: 'daily limits count as unused while peers have not answered',
    file: 'signer/daemon/limits/cluster-totals',
    edits: [['time >= this.#sources.unknownUntil(policy, key)', 'true']],
    test,
    named: 'a new machine does not reset a daily limit, and treats it as used up while a peer has not',
  },
  {
    name: 'a recovered party proposes the default attributes',
    file: 'signer/party/operations/attributes',
    edits: [["stage !== 'unknown'", 'true']],
    test,
    named: "a party that waits for a key's attributes never sends its defaults to the holders, even",
  },
  {
    name: 'a deletion is accepted as the attributes of a recovered key',
    file: 'signer/party/operations/attributes',
    edits: [['if (changed.kinds === undefined)', 'if (false)']],
    test,
    named: "a party that waits for a key's attributes never sends its defaults to the holders, even",
  },
  {
    name: 'holders that do not satisfy the signing policy can have a recovered key erased',
    file: 'signer/daemon/keys/deletions',
    edits: [['recoveryState.stageOf(id) !== undefined', 'false']],
    test,
    named: 'a recovered deletion erases the share only if the holders that agree satisfy the signing',
  },
  {
    name: 'trust in a peer carries over to the next recovery',
    file: 'signer/party/backups/stored-backup',
    edits: [['losses.trust([]);', '']],
    test,
    named: 'trust in a peer applies to one recovery, and not to the next',
  },
  {
    name: 'a restart forgets that the party has left a key',
    file: 'signer/daemon/keys/backup-keeper',
    edits: [['...store.departed().filter(hasBackups)', '']],
    test: 'signer/daemon/keys/backups',
    named: 'after a restart',
  },
  {
    name: 'a replaced backup folder stays incomplete',
    file: 'signer/daemon/keys/backup-keeper',
    edits: [['identity !== (this.#identity ?? identity)', 'false']],
    test: 'signer/daemon/keys/backups',
    named: 'a folder that replaces the backup folder gets all backups, and the original is updated',
  },
  {
    name: 'a deleted key takes the name of a key in use',
    file: 'signer/party/recovery/shares',
    edits: [['Number(isRetired(a)) - Number(isRetired(b))', '0']],
    test: 'apps/cli/backup-manifests',
    named: 'if two manifests claim the same name',
  },
  {
    name: 'the drill overlooks a party whose files are all damaged',
    file: 'signer/party/recovery/folder',
    edits: [['ownerInName(file) ?? []', '[]']],
    test: 'apps/cli/backup-manifests',
    named: 'the drill reports the files of a party whose files are all damaged',
  },
  {
    name: 'a scheduled refresh supersedes the only valid backup',
    file: 'signer/daemon/keys/refresh-schedule',
    edits: [['return whyNoBackups(key);', '']],
    test: 'signer/daemon/keys/refresh-schedule',
    named: 'a party without a backup folder does not supersede its valid backup, and new settings',
  },
];
