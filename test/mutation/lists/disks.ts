/** Checks against failing disks, and those of `audit verify` on large logs. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a daemon goes on although a new peer connection has not got its statements',
    file: 'daemon/daemon',
    edits: [
      [
        'void this.#runOrShutDown(() => { const { self, disks',
        'void ((act) => { try { act(); } catch {} })(() => { const { self, disks',
      ],
    ],
    test: 'daemon/disk-faults',
    named: 'cannot read the statements that a new peer connection needs',
  },
  {
    name: 'zero bytes before the last write are truncated',
    file: 'storage/audit/log',
    edits: [['return hashes.includes(before)', 'return true']],
    test: 'storage/audit/log',
    named: 'repairs zero bytes in the last write, but treats earlier zero bytes as damage',
  },
  {
    name: 'a matching host name proves that the holder of a lock has exited',
    file: 'storage/keystore/lock',
    edits: [['isSameHost && holder.version === undefined', 'isSameHost']],
    test: 'storage/keystore/lock',
    named: 'takes a lock with the same host name and another boot id only after seeing that it is not',
  },
  {
    name: 'a presignature is forgotten before its second use',
    file: 'storage/audit/log-comparison',
    edits: [['!comesLater?.(presignature)', 'true']],
    test: 'storage/audit/reading-plan',
    named: 'finds errors and gaps across distant files, in any order',
  },
];
