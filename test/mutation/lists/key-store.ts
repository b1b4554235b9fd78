/** The lock of the key store, and the change of its passphrase. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'passphrase change: written files are not read back',
    file: 'signer/party/change-passphrase',
    edits: [['!equalBytes(', 'false && equalBytes(']],
    test: 'signer/storage/keystore/change-passphrase',
    named: 'the old passphrase stays in force if a file is damaged, or is corrupted while being',
  },
  {
    name: 'passphrase change: opening the store does not complete an interrupted change',
    file: 'signer/storage/keystore/keystore',
    edits: [['await settleStaging(folder);', '']],
    test: 'signer/storage/keystore/change-passphrase',
    named: 'all files open with one of the two passphrases if the process … at any call that changes',
  },
  {
    name: 'a matching host name proves that the holder of a lock has exited',
    file: 'signer/storage/keystore/lock',
    edits: [["!== here.boot) return 'unknown'", "!== here.boot) return isSameHost ? 'ended' : 'unknown'"]],
    test: 'signer/storage/keystore/lock',
    named: 'takes a lock with the same host name and another boot id only after seeing that it is not',
  },
];
