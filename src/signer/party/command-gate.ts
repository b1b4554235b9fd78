/**
 * The gate for commands that run without a daemon. A gate is a callback that an operation must await just
 * before its point of no return (see gate.ts). This gate only writes an audit record. It applies no approval
 * rules, because each party's own operator has started the command.
 */

import { toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import type { OperationName } from '../../policy/operations.js';
import { recordedSignature } from '../storage/audit/fields.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import type { Gate } from './gate.js';
import type { KeyLog } from './key-log.js';
import type { OperationOutcome, RequestSummaryFields } from './operation.js';

interface GatedCommand extends Pick<RequestSummaryFields, 'key' | 'items'> {
  readonly operation: OperationName;
  readonly parties: readonly PartyName[];
  /** Whether a signature would complete a bearer token. */
  readonly isBearer?: boolean;
}

/**
 * Runs an operation with a gate that writes a `command` record to the audit log. If the operation signs
 * successfully, also writes a `command-signed` record.
 */
export async function withCommandGate<TOutcome extends OperationOutcome>(
  log: KeyLog,
  { operation, parties, key, items, isBearer = false }: GatedCommand,
  run: (gate: Gate) => Promise<TOutcome>,
): Promise<TOutcome> {
  let committed: AuditEventOf<'command'> | undefined;
  const outcome = await run(async (signing) => {
    committed = {
      event: 'command',
      operation,
      rulesApplied: false,
      parties: [...parties],
      key,
      items,
      epoch: signing?.epoch,
      receivers: signing && [...signing.receivers],
      digests: signing?.digests.map(toHex),
      presignatures: signing?.presignatures.map(toHex),
    };
    log.record(committed);
    log.sync();
  });
  const presignature = committed?.presignatures?.[0];
  if (presignature !== undefined)
    log.record({
      event: 'command-signed',
      presignature,
      signatures: outcome.signatures?.map(({ bytes }) => recordedSignature(toHex(bytes), isBearer)),
    });
  return outcome;
}
