/**
 * Starts ecdsa-mpc with a kill switch. If the working directory has a file `kill-SELF`, where SELF is the
 * party's name, the daemon dies just before it would record a request as done.
 */
import { existsSync } from 'node:fs';
import { AuditLog } from '#src/signer/storage/audit/log.js';

const [, self] = /--self=(\S+)/.exec(process.argv.join(' '))!;
const { append } = AuditLog.prototype;
AuditLog.prototype.append = function (this: AuditLog, ...args) {
  if (args[0].event === 'done' && existsSync(`kill-${self}`)) process.kill(process.pid, 'SIGKILL');
  return append.apply(this, args);
};

await import('#src/apps/cli/main.js');
