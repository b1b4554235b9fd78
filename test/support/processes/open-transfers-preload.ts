/**
 * For `node --import`. Makes a party that the real launcher or a demo starts use cheap stand-ins for the base
 * transfers, as ../shortcuts.ts does.
 */
import { isMainThread } from 'node:worker_threads';

// Worker threads and the process that creates a recovery key also load this module, but they are not parties.
if (isMainThread && process.argv.some((word) => word.startsWith('--self')))
  (await import('../protocol/open-transfers.js')).useOpenTransfers();
