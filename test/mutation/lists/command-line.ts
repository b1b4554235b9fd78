/** A command without `--self` never acts as a wrong party. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'the first of several matching parties is chosen as this party',
    file: 'cli/find-self',
    edits: [['found.length === 1', 'true']],
    test: 'cli/find-self',
    named: "one party's TLS key next to another party's state folder identifies no party",
  },
  {
    name: 'the state folder of another party than the one in the environment is used',
    file: 'cli/find-self',
    edits: [['owner !== named', 'false']],
    test: 'cli/find-self',
    named: 'which must agree',
  },
  {
    name: "a new state folder with another party's name is assigned to this party",
    file: 'cli/find-self',
    edits: [['...namedByPaths(options, parties)', '']],
    test: 'cli/find-self',
    named: 'a single private TLS key identifies the party, unless the command line names another',
  },
  {
    name: 'passphrase change: written files are not read back',
    file: 'party/change-passphrase',
    edits: [['!equalBytes(', 'false && equalBytes(']],
    test: 'storage/keystore/change-passphrase',
    named: 'the old passphrase stays in force if a file is damaged, or is corrupted while being',
  },
  {
    name: 'passphrase change: opening the store does not complete an interrupted change',
    file: 'storage/keystore/keystore',
    edits: [['await settleStaging(folder);', '']],
    test: 'storage/keystore/change-passphrase',
    named: 'all files open with one of the two passphrases if the process … at any call that changes',
  },
];
