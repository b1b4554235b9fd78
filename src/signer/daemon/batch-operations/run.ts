/**
 * Runs a batch operation (`refresh --all` or `reshare --all`) that this party initiated, after the parties
 * have approved it. Each key gets its own request, and the requests run one at a time.
 */
import { whenAborted } from '../../../core/abort-signal.js';
import { asMpcError, MpcError } from '../../../core/errors.js';
import type { KeyTally } from '../../party/batch-operations/tally.js';
import type { EventSink } from '../../party/events.js';
import type { BackupInputs, BackupOutcome } from '../../party/operation.js';
import { treeOf } from '../../party/operations/batch-operation.js';
import type { DaemonContext } from '../context.js';
import type { Daemon } from '../daemon.js';
import type { OwnRequest } from '../requests/own-request.js';
import { inBatchOperation, type ValidRequest } from '../validate-request.js';
import type { PlannedKey } from './plan.js';

export interface BatchOperationRun extends Pick<BackupInputs, 'backupTarget'> {
  readonly context: Pick<DaemonContext, 'self' | 'signal'>;
  readonly daemon: Daemon;
  readonly planned: readonly PlannedKey[];
  readonly tally: KeyTally;
}

/**
 * Processes each key. If a key fails, continues with the other keys, and finally ends the batch operation as
 * failed. Throws if the batch operation is aborted before all keys are processed.
 */
export async function runBatchOperation(batchOperation: OwnRequest, run: BatchOperationRun): Promise<void> {
  const { daemon, planned, tally } = run;
  const tree = treeOf(planned.map(({ entry }) => entry));
  let hasFailed = false;
  for (const [position, { key, content }] of planned.entries())
    try {
      const request = inBatchOperation(
        await daemon.validate(content),
        batchOperation.request.id,
        tree.proofOf(position),
      );
      tally.done(key, await runKey(batchOperation, request, run));
    } catch (cause) {
      batchOperation.signal.throwIfAborted();
      hasFailed = true;
      tally.markFailed(key, asMpcError(cause));
    }
  // Use the state `failed` even if some keys were rejected, because nobody rejected the batch operation
  // itself.
  if (hasFailed) batchOperation.end({ error: tally.failure()!, state: 'failed' });
}

async function runKey(
  batchOperation: OwnRequest,
  request: ValidRequest,
  { context: { self, signal }, daemon, backupTarget }: BatchOperationRun,
): Promise<BackupOutcome> {
  batchOperation.signal.throwIfAborted();
  // A peer that disconnects forgets that it has approved the batch operation. This key's request would then
  // wait for a new decision at that peer. Fail the key instead.
  const culprits = request.participants.parties.filter(
    (name) => !batchOperation.quorumTracker.approvals.has(name),
  );
  if (culprits.length > 0)
    throw new MpcError('PEER_LEFT', `${culprits.join(', ')} has left since the approval`, { culprits });
  // The tally reports each key, but does not know that a removal has gone on without a backup.
  const emit: EventSink = (event) => {
    if (event.event === 'backup-warning') batchOperation.caller.emit(event);
  };
  const own = daemon.open(request, { emit, signal, backupTarget });
  const stopListening = whenAborted(batchOperation.signal, () =>
    own.endWithBatchOperation(batchOperation.ending!),
  );
  try {
    return (await daemon.run(own)) as BackupOutcome;
  } catch (cause) {
    // If this party itself has rejected the key's request, the approvals for the batch operation are not
    // valid any more. The other keys rely on the same approvals, so end the whole batch operation.
    if (own.state === 'rejected' && !own.quorumTracker.approvals.has(self))
      batchOperation.end({ error: asMpcError(cause), state: 'rejected' });
    throw cause;
  } finally {
    stopListening();
  }
}
