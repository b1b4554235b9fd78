/**
 * For `node --import`. Makes a party that the real launcher or a demo starts take the shortcuts of
 * ../shortcuts.ts, such as the cheap stand-ins for the base transfers.
 */
import { isMainThread } from 'node:worker_threads';

// Worker threads and other commands also load this module, but they are not parties.
if (isMainThread && process.argv.some((word) => word.startsWith('--self'))) await import('../shortcuts.js');
