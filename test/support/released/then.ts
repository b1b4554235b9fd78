/**
 * Sets a test's date back to the day on which its fixture was recorded. Spend totals, results and open
 * requests expire, but the test must pass on any day.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { TestAuthority } from '../network/certs.js';
import { RealDate, SHIFT } from './shifted-date.js';

const MINUTE = 60_000;
const MONTH = 30 * 24 * 60 * MINUTE;

const PRELOAD = `--import=${import.meta.resolve('./shifted-date.js')}`;

/** Sets the date of this process, and of those that it starts later, to `millis` after the real date. */
export function shiftDate(millis: number): void {
  process.env[SHIFT] = String(millis);
  const { NODE_OPTIONS = '' } = process.env;
  if (!NODE_OPTIONS.includes(PRELOAD)) process.env.NODE_OPTIONS = `${NODE_OPTIONS} ${PRELOAD}`;
}

/**
 * Sets the date of this process and of its child processes to ten minutes after the last record in the audit
 * log `log`. Also gives the cluster in `cwd` new certificates that are valid both then and today, because TLS
 * uses the real date.
 */
export async function goBackTo(log: string, cwd: string): Promise<void> {
  const { time } = JSON.parse(readFileSync(log, 'utf8').trimEnd().split('\n').at(-1)!);
  const [then, now] = [Date.parse(time) + 10 * MINUTE, RealDate.now()];
  shiftDate(then - now);

  const validity = {
    notBefore: new Date(Math.min(then, now) - MONTH),
    notAfter: new Date(Math.max(then, now) + 12 * MONTH),
  };
  const write = (file: string, pem: string): void => {
    mkdirSync(dirname(join(cwd, file)), { recursive: true, mode: 0o700 });
    writeFileSync(join(cwd, file), pem, { mode: 0o600 });
  };
  const cluster = JSON.parse(readFileSync(join(cwd, 'cluster.json'), 'utf8'));
  const authority = await TestAuthority.create('test authority', 0, validity);
  write(cluster.ca_cert, authority.cert);
  for (const party of cluster.parties) {
    const { cert, key } = await authority.issue([party.name, 'localhost'], {
      ...validity,
      ips: ['127.0.0.1'],
    });
    write(party.cert, cert);
    write(party.key, key);
  }
}

/** Undoes {@link goBackTo}. */
export function returnToToday(): void {
  process.env[SHIFT] = '0';
}
