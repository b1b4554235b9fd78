/** For `node --import`. Gives a command without `--self`, as the guides have them, the tests' shortcuts. */
import { isMainThread } from 'node:worker_threads';

if (isMainThread) await import('../shortcuts.js');
await import('../backups/short-proofs.js');
