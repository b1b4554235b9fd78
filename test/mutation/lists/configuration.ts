/** The configuration file of a backup folder, and what a recovery does with it. */
import type { Mutant } from '../mutant.js';

const test = 'cli/backup-configuration';

export const mutants: readonly Mutant[] = [
  {
    name: 'one key is enough to vouch for a configuration',
    file: 'cli/actions/backup-configuration',
    edits: [['|| needed.length > 0', '']],
    test,
    named: 'an invented key cannot vouch',
  },
  {
    name: 'a key that does not vouch is recovered with the configuration',
    file: 'cli/actions/backup-configuration',
    edits: [['!others.includes(key)', 'true']],
    test,
    named: 'a deleted or unfinished key need not vouch',
  },
  {
    name: 'a key that --epoch adds need not vouch for the configuration',
    file: 'cli/actions/backup-recover-all',
    edits: [['findConfiguration(folder, party, chosen)', 'findConfiguration(folder, party, whole)']],
    test,
    named: '--epoch does not bring in a key',
  },
  {
    name: 'manifests of old shares vouch for a configuration without a warning',
    file: 'cli/actions/backup-configuration',
    edits: [['ahead.length === 0', 'true']],
    test,
    named: 'older than the backups gets a warning',
  },
  {
    name: 'an altered manifest is taken for the one that was written',
    file: 'party/backups/manifests',
    edits: [['this.#known.get(file)?.hash !== hash', '!this.#known.has(file)']],
    test,
    named: 'verifies a manifest again only if its text has changed',
  },
  {
    name: 'a manifest vouches for whatever file is in the folder',
    file: 'party/backups/configuration-copies',
    edits: [['&& this.#own.has(hash)', '']],
    test,
    named: 'no manifest vouches for a foreign one',
  },
  {
    name: 'manifests keep vouching for the replaced file',
    file: 'party/backups/manifests',
    edits: [['problems.length < toReplace.length', 'false']],
    test,
    named: 'the file counts at every step of its replacement',
  },
  {
    name: 'an extra copy gets a configuration that does not count',
    file: 'party/backups/manifests',
    edits: [['|| this.#canAllVouch(each)', '|| true']],
    test,
    named: 'an extra copy keeps its configuration',
  },
  {
    name: 'the URLs of nodes are copied into the backup folder',
    file: 'config/saved-settings',
    edits: [['nodes === undefined', 'true']],
    test,
    named: 'and has no secret',
  },
  {
    name: 'a configuration is restored without a confirmation',
    file: 'cli/actions/backup-restore-files',
    edits: [['this.#options.yes ||', 'true ||']],
    test,
    named: 'a recovery needs only the folder',
  },
  {
    name: 'a restored cluster file goes into bundles without a confirmation',
    file: 'cli/actions/backup-restore-files',
    edits: [['markRestored(path);', '']],
    test,
    named: 'a recovery needs only the folder',
  },
  {
    name: 'the folder that a recovery has read is written to',
    file: 'party/backups/manifests',
    edits: [['|| recoveryStateOf(this.#store).isSource(folder)', '']],
    test,
    named: 'does not write into the folder that it was recovered from',
  },
  {
    name: 'a recovered key is used under an old approval policy',
    file: 'daemon/keys/recovery-step',
    edits: [['?? whyPolicyMayBeOld(evidence)', '']],
    test: 'daemon/keys/recovery',
    named: 'stays held while a holder has another approval policy',
  },
  {
    name: 'an existing backup counts as verified without a check',
    file: 'service/backup-all',
    edits: [['await auto.verifyKey(keyId, context);', '']],
    test,
    named: 'is not called verified',
  },
];
