/**
 * For `node --import`: a party that the real launcher or a demo starts saves its base transfers, as in
 * ../shortcuts.ts.
 */
import { isMainThread } from 'node:worker_threads';

// Threads and the process that makes a recovery key load this module, too.
if (isMainThread && process.argv.some((word) => word.startsWith('--self')))
  (await import('../protocol/open-transfers.js')).useOpenTransfers();
