/**
 * A child process that appends to the log in `state/alice` below its working directory. It prints the hash of
 * each record after syncing it.
 */
import { join } from 'node:path';
import { AuditLog } from '#src/signer/storage/audit/log.js';
import { opened, signature } from '../../../support/storage/audit-logs.js';

using log = AuditLog.open(join('state', 'alice'), 'alice');
for (const event of [opened('alice'), ...signature(1, 'alice')]) {
  log.append(event);
  log.sync();
  process.stdout.write(`${log.head.hash}\n`);
}
