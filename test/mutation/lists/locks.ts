/** Locked TLS keys, changed pins, and two machines under one name. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a locked key connects',
    file: 'network/certificate',
    edits: [['isLocked(locks, party, publicKey)', 'false']],
    test: 'network/locks',
    named: 'refuses a locked key in a renewed and pinned certificate',
  },
  {
    name: 'a connection stays open although its key is locked',
    file: 'network/tls-transport',
    edits: [['link.enforce(locks)', 'void link']],
    test: 'network/locks',
    named: 'ends the connection at once',
  },
  {
    name: 'a handshake goes on although its key is locked',
    file: 'network/tls-transport',
    edits: [["this.#restartHandshakes('this party has locked or unlocked a key')", 'void 0']],
    test: 'network/locks',
    named: 'a lock stops a handshake',
  },
  {
    name: 'a signature by a locked key is current',
    file: 'network/party-signature',
    edits: [['locks.length > 0', 'false']],
    test: 'network/party-signature',
    named: 'a signature by a locked key',
  },
  {
    name: 'the lock of an unknown key refuses nothing',
    file: 'network/locks',
    edits: [['lock.peer === party', 'false']],
    test: 'network/party-signature',
    named: 'a signature by a locked key',
  },
  {
    name: 'a lock names a key from before the pinned certificate',
    file: 'party/peer-keys',
    edits: [['isOutdated ?', 'false ?']],
    test: 'party/peer-keys',
    named: 'a lock names the pinned key',
  },
  {
    name: 'a restart forgets the locks',
    file: 'party/peer-keys',
    edits: [['options.enforce?.(this.locks)', 'void 0']],
    test: 'party/peer-keys',
    named: 'while the disk fails',
  },
  {
    name: 'a command without a daemon ignores the locks',
    file: 'cli/stored-keys',
    edits: [['locksIn(folderOnDisk(store.folder))', '[]']],
    test: 'cli/stolen-party',
    named: 'a lock works without a daemon',
  },
  {
    name: 'a changed pin is not recorded',
    file: 'party/peer-keys',
    edits: [['formerPin === pin', 'true']],
    test: 'party/peer-keys',
    named: 'each changed, added or removed pin',
  },
  {
    name: 'an answer to an earlier ping proves a second machine',
    file: 'network/rival-watch',
    edits: [['ping <= this.#pingAtHello', 'false']],
    test: 'network/two-machines',
    named: 'what an ended process has left',
  },
  {
    name: 'a peer can report any name',
    file: 'daemon/two-machines',
    edits: [['!partiesOf(cluster).includes(party)', 'false']],
    test: 'daemon/two-machines',
    named: 'a report names its witnesses',
  },
];
