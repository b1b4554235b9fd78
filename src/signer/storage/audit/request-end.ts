/**
 * The end of a request at this party, as the history, the console and the chat report it. It follows from one
 * audit record alone, because the history is also built from old logs, without a daemon.
 */

import type { END_STATES } from '../../public-types/request-states.js';
import { signaturesInFormat1 } from './old-formats.js';
import type { AuditEvent, AuditEventOf } from './record.js';

export interface RecordedEnd {
  readonly id: string;
  readonly state: (typeof END_STATES)[number];
  readonly code?: string | undefined;
  readonly reason?: string | undefined;
  /** Set if this party has refused the request. Other parties may still complete it. */
  readonly refusedBy?: AuditEventOf<'decided'>['by'] | undefined;
  /** True for a failure that is not final, such as a lost connection. The request may be sent again. */
  readonly isInterrupted?: boolean | undefined;
  readonly unneeded?: true | undefined;
  readonly signatures?: string[] | undefined;
}

/** Returns undefined unless the record ends an open request. */
export function endIn(record: AuditEvent): RecordedEnd | undefined {
  if (!('id' in record)) return undefined;
  const { id } = record;
  switch (record.event) {
    case 'done':
      return { id, state: 'done', unneeded: record.unneeded, signatures: record.signatures };
    case 'signed':
    case 'refreshed':
    case 'generated':
      return { id, state: 'done', signatures: signaturesInFormat1(record) };
    case 'undecided':
      return { id, state: 'undecided', code: 'UNDECIDED', reason: record.reason, unneeded: record.unneeded };
    case 'decided':
      return record.decision === 'rejected'
        ? { id, state: 'rejected', code: 'REJECTED', reason: record.reason, refusedBy: record.by }
        : undefined;
    case 'failed': {
      const { state, code, reason } = record;
      return { id, state: state ?? 'failed', code, reason, isInterrupted: state === undefined };
    }
    default:
      return undefined;
  }
}
