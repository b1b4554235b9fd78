/** Writes lines to standard error, which may be read by a user, a log collector or systemd's journal. */
import { fstatSync } from 'node:fs';
import type { TransportLogger } from '../../signer/network/log.js';

export type Severity = keyof TransportLogger;

/** The priority numbers of syslog(3). */
const PRIORITIES: Readonly<Record<Severity, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/**
 * Prints `lines`. If standard error goes to systemd's journal, prefixes each line with its priority, such as
 * `<4>`. The journal removes the prefix; see sd-daemon(3).
 */
export function printToStandardError(severity: Severity, lines: string): void {
  const priority = isReadByJournal() ? `<${PRIORITIES[severity]}>` : '';
  process.stderr.write(`${lines.replace(/^/gm, priority)}\n`);
}

/**
 * Whether standard error goes to systemd's journal. systemd puts the device and inode numbers of the
 * journal's stream into `$JOURNAL_STREAM`; see systemd.exec(5).
 */
function isReadByJournal(): boolean {
  const { JOURNAL_STREAM } = process.env;
  if (JOURNAL_STREAM === undefined) return false;
  const { dev, ino } = fstatSync(process.stderr.fd);
  return JOURNAL_STREAM === `${dev}:${ino}`;
}
