/**
 * Begins an attempt: one try to execute requests that this party has initiated. The initiator sends the
 * message `begin` to the other participants. Then they all run the protocol together. One such run is a
 * session.
 */

import { setImmediate } from 'node:timers/promises';
import type { PartyName } from '../../../core/errors.js';
import type { OperationOutcome } from '../../party/operation.js';
import { BusyError } from '../busy-error.js';
import type { ControlBody } from '../control-messages.js';
import { troubleText } from '../not-now.js';
import { countSignatures } from '../validate-request.js';
import { AttemptGate } from './gate.js';
import type { HeadStart } from './head-start.js';
import { SessionGroup } from './open-request.js';
import type { AttemptMode, InitiatorContext, OwnRequest } from './own-request.js';
import { runOperation } from './run-operation.js';

interface AttemptOptions {
  /**
   * Called when the session has created its own presignatures. A session does that if it has no presignatures
   * that were prepared in advance.
   */
  readonly presigned?: () => void;
  /** Set if the attempt begins before the peers have approved the request, in order to save a round trip. */
  readonly headStart?: HeadStart;
}

const mayReserve = ({ request, commitState }: OwnRequest): boolean =>
  request.operation.name === 'sign' && commitState === 'uncommitted';

/** While this party's disk hangs, its signings would only keep a part of the limits from healthy quorums. */
export function abortForDisk(self: PartyName, requests: readonly OwnRequest[]): void {
  for (const own of requests.filter(mayReserve)) own.group?.abort(new BusyError(troubleText(self, 'disk')));
}

/**
 * Runs the next attempt for a group of requests in one session, together with all other participants. Returns
 * the outcome of each request.
 */
export async function beginAttempt(
  context: InitiatorContext,
  group: readonly OwnRequest[],
  mode: AttemptMode | 'again',
  { presigned, headStart }: AttemptOptions = {},
): Promise<readonly OperationOutcome[]> {
  const { post, pool, synced } = context;
  const [{ request, peers, caller }] = group as readonly [OwnRequest];
  const requests = group.map((own) => own.request);
  const exclusive = mode === 'exclusive';
  const isAgain = mode === 'again';
  if (mayReserve(group[0]!) && context.disks.isStalled(context.self))
    throw new BusyError(troubleText(context.self, 'disk'));
  using running = headStart ? undefined : new SessionGroup(group, 'running', context.signal);
  const { signal } = headStart ?? running!;
  // Create the `AttemptGate` before sending `begin`, because its constructor throws if the approval rules do
  // not allow the requests. Otherwise the peers would wait for this party in vain. Meanwhile the requests
  // would count against the peers' spending limits.
  using gate = new AttemptGate(context, requests, {
    owners: group,
    attempt: group[0]!.attemptNumber + 1,
    isAgain,
    signal,
  });
  const kind =
    mode === 'prepared'
      ? request.operation.presignatures?.(request.content, request.participants)
      : undefined;
  const presignatures = kind ? pool.take(kind, countSignatures(requests)) : [];
  const named = presignatures.map(({ binding }) => binding.sid);
  if (mode === 'prepared' && named.length === 0) for (const own of group) own.retryAs('shared');
  const attempts = group.map((own) => ({ id: own.id, attempt: own.beginAttempt() }));
  const parties = [...request.participants.parties];
  const begin: ControlBody<'begin'> = { requests: attempts, parties, exclusive, presignatures: named };
  if (isAgain) begin.again = true;
  if (headStart !== undefined) begin.early = true;
  for (const peer of peers) post(peer, 'begin', begin);
  // Let the message `begin` go out before this party prepares its session:
  //
  // - Normally, pause for one turn of the event loop. All participants then prepare at the same time.
  // - With `headStart`, `post` holds messages back until the audit log is on disk, so wait for that
  //   (`synced`). Otherwise the session's first message could reach the peers before the request and `begin`.
  await (headStart === undefined ? setImmediate() : synced().catch(() => headStart.callOff()));
  return await runOperation(context, requests, {
    number: attempts[0]!.attempt,
    exclusive,
    gate,
    presignatures,
    signal,
    tellCallers: (event) => {
      for (const own of group) own.caller.emit(event);
    },
    opened: headStart && ((signal) => headStart.approved(signal)),
    presigned,
    done: (i, outcome) => group[i]!.conclude({ state: 'done', outcome, parties }),
    backupTarget: caller.backupTarget,
    privateKey: caller.privateKey,
    maker: caller.maker,
  });
}
