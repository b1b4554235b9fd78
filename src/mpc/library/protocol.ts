/**
 * The entry point `ecdsa-mpc/protocol`: threshold ECDSA over the application's own transport, in Node.js and
 * browsers (docs/develop/library.md).
 *
 * This folder connects the protocols of src/mpc/protocol to that interface. It may use no module of Node.js.
 */

import { randomBytes } from '../../core/bytes.js';
import { usesKernel } from '../../core/webassembly/availability.js';
import type { Work } from './calls.js';
import { partyWith } from './party.js';
import type { Party, PartyOptions } from './types.js';

export { MpcError } from '../../core/errors.js';
export type * from './backup-types.js';
export {
  backupOf,
  createBackup,
  createRecoveryKey,
  recoverShare,
  recoveryPublicKey,
  verifyBackup,
} from './backups.js';
export { memoryTransports } from './memory-transports.js';
export { exportKey, isSettled, xpub } from './offline.js';
export type * from './types.js';

/** Jobs run in the calling thread. A page moves the whole party into a Web Worker. */
const IN_THIS_THREAD: Work = {
  random: randomBytes,
  compute: async (job, input) => job.run(input, { random: randomBytes, aborted: () => false }),
};

/** Creates one party. It listens to `transport` until it is closed. Throws `USAGE` for invalid options. */
export const createParty = (options: PartyOptions): Party => partyWith(IN_THIS_THREAD, options);

/**
 * What the library computes with here. Where WebAssembly is missing or forbidden, it is `typescript`, which
 * gives the same results, but is slower and not constant-time.
 */
export const arithmetic = (): 'webassembly' | 'typescript' => (usesKernel() ? 'webassembly' : 'typescript');
