/**
 * The errors that a user sees when a request of this party times out, is cancelled, or has an unknown
 * outcome.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import { toldOf } from '../../../mpc/protocol/session/blame.js';
import { isOutdatedProposal, OUTDATED } from '../../storage/audit/proposal.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import { MAX_REASON } from '../control-messages.js';
import type { EndReason, EndState, RequestState } from './states.js';

interface Connections {
  readonly self: PartyName;
  readonly isUp: (peer: PartyName) => boolean;
  readonly otherVersionOf?: ((peer: PartyName) => string | undefined) | undefined;
}

/** Lists disconnected `peers`, each with its version if that keeps it from connecting. */
export const disconnectedText = (peers: readonly PartyName[], { otherVersionOf }: Connections): string =>
  peers
    .map((peer) => {
      const version = otherVersionOf?.(peer);
      return version === undefined ? peer : `${peer} (version ${version})`;
    })
    .join(', ');

/**
 * Returns the error for a request that timed out before the parties in `missing` approved it. `hint` is used
 * only if all of these parties are connected. Otherwise the error's hint is about the lost connection.
 */
export function timedOut(
  what: string,
  missing: readonly PartyName[],
  context: Connections,
  hint: string,
): MpcError {
  const { self, isUp } = context;
  const disconnected = missing.filter((name) => name !== self && !isUp(name));
  const connectedWithoutApproval = missing.filter((name) => !disconnected.includes(name));
  const reasons = [
    ...(disconnected.length === 0
      ? []
      : [`there is no connection to ${disconnectedText(disconnected, context)}`]),
    ...(connectedWithoutApproval.length === 0
      ? []
      : [`${connectedWithoutApproval.join(', ')} did not approve the request`]),
  ];
  return new MpcError('TIMEOUT', reasons.length === 0 ? what : `${what}: ${reasons.join(', and ')}`, {
    culprits: missing,
    hint:
      disconnected.length === 0
        ? hint
        : 'see why the connection is missing: ecdsa-mpc status; then ask again',
  });
}

export function expired(
  {
    waitingFor,
    request,
  }: { readonly waitingFor: readonly PartyName[]; readonly request: { readonly id: string } },
  context: Parameters<typeof timedOut>[2],
  lacksApprovals = false,
): MpcError {
  const what = `the request ${request.id} has waited too long${waitingFor.length === 0 ? ': it could not begin' : ''}`;
  const again = 'ask again; requestTimeout in the settings says how long a request may wait';
  // The parties only wait for the approvers, so naming them would send the reader to the wrong people.
  if (lacksApprovals && waitingFor.every((name) => name === context.self || context.isUp(name)))
    return new MpcError('TIMEOUT', `${what}: it did not get enough approvals`, {
      culprits: waitingFor,
      hint: `tell the approvers, and ${again}`,
    });
  return timedOut(what, waitingFor, context, `have those parties approve the request, and ${again}`);
}

export const OUTDATED_PROPOSAL = `the proposal is ${OUTDATED}`;

/**
 * Returns what peers are told about the error that has ended a request. They show it to their approvers. The
 * error's own message may have private details, and is mostly withheld.
 */
export function reasonForPeers(operation: string, state: RequestState, error: MpcError): string {
  if (isOutdatedProposal({ operation, reason: error.message })) return OUTDATED_PROPOSAL;
  if (error.code !== 'INTERRUPTED') return toldOf(error, MAX_REASON);
  // The general meaning of this code blames a user, but a daemon also withdraws requests, and stops.
  return state === 'cancelled' ? 'the requester has withdrawn it' : 'it was interrupted at the requester';
}

/**
 * Converts a storage failure (`FILE`) into an `UNDECIDED` (outcome unknown) error about the request `id`. The
 * request may have reached the disk despite the failure, and would then continue after a restart. Returns any
 * other `cause` unchanged.
 */
export const afterStorageFailure = (cause: unknown, id: string | undefined): unknown =>
  id !== undefined && cause instanceof MpcError && cause.code === 'FILE'
    ? new MpcError('UNDECIDED', `the outcome of the request ${id} is unknown: ${cause.message}`, {
        hint: `do not make a new request; when the daemon's storage works again, repeat the call with its idempotency key, or run: ecdsa-mpc requests ${id}`,
        request: id,
        cause,
      })
    : cause;

/**
 * Returns the hint for the case that a restarted `initiator` knows less about its own request than `peer`
 * does.
 */
export const oldCopyHint = (initiator: PartyName, peer: PartyName): string =>
  `see the audit log of ${peer}; the state folder of ${initiator} may be an old copy`;

/**
 * Returns the reason for ending a signing request as "outcome unknown". Use it if `peer` has already sent a
 * partial signature, but the restarted initiator (`from`) does not remember that signing attempt.
 */
export const mayBeSigned = ({ from }: { readonly from: PartyName }, peer: PartyName): EndReason => ({
  error: new MpcError('UNDECIDED', `${peer} says that the request may be signed already`, {
    hint: oldCopyHint(from, peer),
  }),
  state: 'undecided',
});

/**
 * Returns the error for a signing request that fails after this party may have sent its partial signature.
 */
export const unfinished = (failure: MpcError): MpcError =>
  failure.code === 'UNDECIDED'
    ? failure
    : new MpcError('UNDECIDED', `the signing has begun, and could not be finished: ${failure.message}`, {
        culprits: failure.culprits,
        cause: failure,
        hint: 'treat the message as signed until you know that it is not',
      });

export const cancelled = (reason?: string): MpcError =>
  new MpcError('INTERRUPTED', `the request was cancelled${reason ? `: ${legible(reason, 300)}` : ''}`);

/** Returns the error for a request that has exceeded its caller's `timeout`. `time` is that limit as text. */
export function notDone(
  time: string,
  own: { readonly waitingFor: readonly PartyName[] } | undefined,
  context: Parameters<typeof timedOut>[2],
): MpcError {
  const hint = 'the request is withdrawn: ask again, and allow more time with --timeout';
  return timedOut(`the request was not done within ${time}`, own?.waitingFor ?? [], context, hint);
}

/**
 * Returns the audit record of a request that ends without a result at this party. If `state` is given, the
 * end is final, and the request can never be sent again.
 */
export function failureRecord(
  id: string,
  { code, message }: MpcError,
  state?: Exclude<EndState, 'done'>,
): AuditEvent {
  const reason = legible(message, MAX_REASON);
  return state === 'undecided'
    ? { event: 'undecided', id, reason }
    : { event: 'failed', id, code, reason, state };
}
