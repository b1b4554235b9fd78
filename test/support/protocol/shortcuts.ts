/**
 * The shortcuts of ../shortcuts.ts that need no state folder: cheap base transfers, and one worker thread.
 */
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { TORTURE } from '../torture.js';
import { useOpenTransfers } from './open-transfers.js';

if (!TORTURE) {
  // Each further thread would load and compile the code again.
  Object.assign(os, { availableParallelism: () => 1 });
  syncBuiltinESMExports();
  useOpenTransfers();
}
