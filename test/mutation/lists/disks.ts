/** Checks against failing disks, and those of `audit verify` on large logs. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'zeros before the last write are cut off',
    file: 'storage/audit/log',
    edits: [['return hashes.includes(before)', 'return true']],
    test: 'storage/audit/log',
    named: 'zeros in the last write',
  },
  {
    name: 'a host name proves that the holder of a lock has ended',
    file: 'storage/keystore/lock',
    edits: [['isSameHost && holder.version === undefined', 'isSameHost']],
    test: 'storage/keystore/lock',
    named: 'a lock of the same host name',
  },
  {
    name: 'a presignature is forgotten before its second use',
    file: 'storage/audit/log-comparison',
    edits: [['!comesLater?.(presignature)', 'true']],
    test: 'storage/audit/reading-plan',
    named: 'faults and gaps are found',
  },
];
