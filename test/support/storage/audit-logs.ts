/**
 * Audit logs for tests: the records that three parties write about their joint operations, and forged logs
 * that no daemon would write.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PartyName } from '#src/core/errors.js';
import { AUDIT_FILE, AuditLog } from '#src/signer/storage/audit/log.js';
import {
  type AuditEvent,
  type AuditEventOf,
  FORMAT_VERSION,
  recordLine,
  startOf,
} from '#src/signer/storage/audit/record.js';

export const KEY = '00112233445566778899aabbccddeeff';
export const QUORUM = ['alice', 'bob'];

/** A request id for tests that only need distinct ids. {@link sessionId} is the same for sessions. */
export const requestId = (number: number): string => number.toString(16).padStart(32, '0');
export const sessionId = (number: number): string => `aa${number.toString(16).padStart(62, '0')}`;

export const opened = (party: PartyName): AuditEvent => ({
  event: 'opened',
  party,
  version: '0.2.0',
  format: FORMAT_VERSION,
});

/** The record of alice's request for a signature. */
export const asksToSign = (number: number): AuditEventOf<'requested'> => ({
  ...{ event: 'requested', id: requestId(number), from: 'alice', operation: 'sign' },
  ...{ key: KEY, quorum: QUORUM, receivers: ['alice'], items: [`bytes ${sessionId(number)} 11`] },
});

export const approved = (number: number): AuditEvent => ({
  ...{ event: 'decided', id: requestId(number), decision: 'approved', by: 'rule' },
});

export const signing = (number: number): AuditEventOf<'signing'> => ({
  ...{ event: 'signing', id: requestId(number), key: KEY, epoch: 1, quorum: QUORUM, receivers: ['alice'] },
  ...{ digests: [sessionId(number)], presignatures: [sessionId(1000 + number)] },
});

/**
 * The record that a signing has succeeded. Only alice's record has the signature, because she is the only
 * receiver.
 */
export const signed = (number: number, party: PartyName): AuditEventOf<'done'> => ({
  event: 'done',
  id: requestId(number),
  key: KEY,
  epoch: 1,
  ...(party === 'alice' && { signatures: [`3006020101${number.toString(16).padStart(6, '0')}`] }),
});

/** All records that `party` writes for one successful signing. */
export const signature = (number: number, party: PartyName): AuditEvent[] => [
  ...[asksToSign(number), approved(number), signing(number), signed(number, party)],
];

/** One of each event, in an order that a daemon could write. */
export const everything = (party: PartyName): AuditEvent[] => [
  opened(party),
  { event: 'presigned', key: KEY, epoch: 1, quorum: QUORUM, count: 4, by: 'bob' },
  ...signature(1, party),
  { event: 'requested', id: requestId(2), from: 'bob', operation: 'refresh', key: KEY },
  { event: 'decided', id: requestId(2), decision: 'approved', by: 'user', reason: 'it’s “time”' },
  { event: 'done', id: requestId(2), key: KEY, epoch: 2 },
  { event: 'requested', id: requestId(3), from: 'bob', operation: 'keygen' },
  { event: 'decided', id: requestId(3), decision: 'approved', by: 'asker' },
  { event: 'done', id: requestId(3), key: KEY },
  asksToSign(4),
  { event: 'decided', id: requestId(4), decision: 'rejected', by: 'command', reason: 'not today' },
  asksToSign(5),
  { event: 'failed', id: requestId(5), code: 'TIMEOUT', reason: 'withdrawn' },
  { event: 'closed' },
];

/** Writes `events` to the log in `folder`, as a daemon does. Returns the log's lines, without newlines. */
export function writeLog(
  folder: string,
  party: PartyName,
  events: readonly AuditEvent[],
  fullBytes?: number,
): string[] {
  using log = AuditLog.open(folder, party, fullBytes);
  for (const event of events) log.append(event);
  log.sync();
  return linesIn(folder);
}

export const linesIn = (folder: string): string[] =>
  readFileSync(join(folder, AUDIT_FILE), 'utf8').split('\n').slice(0, -1);

/** Returns the lines of a log with a valid hash chain, without checking that the events make sense. */
export function forgedLines(party: PartyName, events: readonly AuditEvent[]): string[] {
  let head = startOf(party);
  return events.map((event) => {
    const made = recordLine(event, head, new Date(0));
    head = made.head;
    return Buffer.from(made.line).toString();
  });
}

export const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

/** Writes the lines as the audit log in `folder`, or to the file `name` in that folder. */
export function putLog(folder: string, lines: readonly string[], name = AUDIT_FILE): string {
  const path = join(folder, name);
  writeFileSync(path, textOf(lines), { mode: 0o600 });
  return path;
}
