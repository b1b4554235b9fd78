/** Which backups `backup prune` deletes, and which ones a recovery does not read. */
import type { Mutant } from '../mutant.js';

const file = 'signer/party/recovery/prune';
const test = 'apps/cli/backup-prune';
const notCopied = 'keeps the backups of a key whose current shares are not in the copies';
const onlySuperseded = 'readable backups from before the confirmed epoch';
const incomplete = 'current backup in the folder is missing or has no proof';

export const mutants: readonly Mutant[] = [
  {
    name: 'backups are deleted although the copies fail the drill',
    file,
    edits: [['if (error !== undefined)', 'if (false)']],
    test,
    named: 'deletes nothing if the copies fail the drill',
  },
  {
    name: 'copies of another sharing are enough',
    file,
    edits: [['!isSameSharing(copy.sharing, manifest.sharing)', 'false']],
    test,
    named: notCopied,
  },
  {
    name: 'a holder with an older copy is overlooked',
    file,
    edits: [['copy.behind.length > 0', 'false']],
    test,
    named: notCopied,
  },
  {
    name: 'copies from before a resharing are enough for a party that has left',
    file,
    edits: [['&& copied > epoch', '']],
    test,
    named: 'a party that has left a key deletes its backups only if',
  },
  {
    name: 'the backups of the current epoch are deleted',
    file,
    edits: [['subject.epoch >= confirmedEpoch(manifest)', 'subject.epoch > manifest.sharing.epoch']],
    test,
    named: onlySuperseded,
  },
  {
    name: 'the backups of other parties are deleted',
    file,
    edits: [['subject?.party !== owner', 'subject === undefined']],
    test,
    named: onlySuperseded,
  },
  {
    name: 'the backup that remains is not verified',
    file,
    edits: [['(await verified(current, job)).length', 'current.length']],
    test,
    named: incomplete,
  },
  {
    name: 'the backup of a failed refresh stands in for the current one',
    file,
    edits: [['isSameSharing(backup.subject, sharing)', 'true']],
    test,
    named: incomplete,
  },
  {
    name: 'the only backups with a chain code are deleted',
    file,
    edits: [['lacksChainCodeOf(copied, old)', 'false']],
    test,
    named: 'keeps the backups of another import',
  },
  {
    name: 'a folder counts as its own copy',
    file,
    edits: [['own.includes(each)', 'false']],
    test,
    named: 'refuses the folder itself as a copy',
  },
  {
    name: 'one manifest hides the backups of another key with a similar id',
    file: 'signer/party/recovery/listing',
    edits: [['confirmed.get(id) ?? Infinity', 'Infinity']],
    test,
    named: 'reads a backup if any manifest that fits its name may need it',
  },
];
