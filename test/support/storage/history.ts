/** Builds audit logs with payments, and reads the history that is derived from them. */
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import { type HistoryOptions, HistoryWriter } from '#src/signer/daemon/history/history-writer.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import {
  type AuditEvent,
  type AuditEventOf,
  type LogHead,
  recordLine,
  startOf,
} from '#src/signer/storage/audit/record.js';
import type { StoredHistoryEntry } from '#src/signer/storage/history/entry.js';
import { filterOf, type RawHistoryFilter } from '#src/signer/storage/history/filter.js';
import { historyFolder } from '#src/signer/storage/history/months.js';
import { search } from '#src/signer/storage/history/search.js';
import { approved, asksToSign, opened, requestId, signed, signing } from './audit-logs.js';

export const PAYEE = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed';
export const OTHER_PAYEE = '1BvBMSEYstWetqTFn5Au4m4GFg7xJaNVN2';

/**
 * Returns a function that creates an empty state folder. The folders are removed after the last test of the
 * file.
 */
export function stateFolders(): () => string {
  const root = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-history-'));
  after(() => rmSync(root, { recursive: true }));
  return () => {
    const folder = join(mkdtempSync(join(root, 'party-')), 'state');
    mkdirSync(folder, { mode: 0o700 });
    return folder;
  };
}

/** The startup records of a daemon that logs decoded fields. */
export const STARTED: readonly AuditEvent[] = [
  opened('alice'),
  { event: 'settings', approval: 'policy', facts: true },
];

export const asksToPay = (
  number: number,
  more: Partial<AuditEventOf<'requested'>> = {},
): AuditEventOf<'requested'> => ({
  ...asksToSign(number),
  ...{ nonce: '00'.repeat(16), keyName: 'treasury' },
  ...more,
});

export const factsOfPayment = (number: number, to = PAYEE, note?: string): AuditEventOf<'facts'> => ({
  ...{ event: 'facts', id: requestId(number), note },
  facts: [{ asset: 'ETH', function: 'transfer', to: [to], amount: `${number}.25` }],
});

export const decisionOf = (
  person: string,
  number: number,
  more: Partial<AuditEventOf<'approval'>> = {},
): AuditEventOf<'approval'> => ({
  ...{
    event: 'approval',
    id: requestId(number),
    person,
    decision: 'approved',
    until: 1,
    policy: '00'.repeat(32),
  },
  ...{ credential: 'AA', authenticatorData: 'AA', clientData: 'AA', signature: 'AA' },
  ...more,
});

export const signs = (number: number): AuditEvent[] => [
  approved(number),
  signing(number),
  signed(number, 'alice'),
];

export const payment = (number: number, to?: string, note?: string): AuditEvent[] => [
  ...[asksToPay(number), factsOfPayment(number, to, note)],
  ...signs(number),
];

/**
 * Returns a function that appends records with a chosen timestamp to alice's log in `folder`. It does not
 * check the records.
 */
export function logAt(folder: string): (time: string, ...events: readonly AuditEvent[]) => void {
  let head: LogHead = startOf('alice');
  return (time, ...events) => {
    const lines = events.map((event) => {
      const made = recordLine(event, head, new Date(time));
      head = made.head;
      return `${Buffer.from(made.line)}\n`;
    });
    appendFileSync(join(folder, AUDIT_FILE), lines.join(''), { mode: 0o600 });
  };
}

/** Returns a history writer whose timers never fire, so it acts only when the test calls it. */
export const writerIn = (folder: string, more: Partial<HistoryOptions> = {}): HistoryWriter =>
  new HistoryWriter({
    folder,
    durable: async () => Number.POSITIVE_INFINITY,
    nameOf: () => undefined,
    clock: { ...systemClock, after: () => ({ [Symbol.dispose]() {} }) },
    failed: (error) => {
      throw error;
    },
    ...more,
  });

export async function found(folder: string, filter: RawHistoryFilter = {}) {
  const [entries, warnings]: [StoredHistoryEntry[], string[]] = [[], []];
  const options = { folder, warn: (warning: string) => void warnings.push(warning) };
  for await (const entry of search(filterOf(filter, new Date()), options)) entries.push(entry);
  return { entries, warnings, numbers: entries.map(({ id }) => Number.parseInt(id, 16)) };
}

/** Returns the numbers of the requests in the history files, starting with the oldest month. */
export const numbersWritten = (folder: string): number[] =>
  readdirSync(historyFolder(folder))
    .sort()
    .flatMap((name) => readFileSync(join(historyFolder(folder), name), 'utf8').split('\n'))
    .filter((line) => line.endsWith('}') && line.includes('"record"'))
    .map((line) => Number.parseInt(JSON.parse(line).id, 16));
