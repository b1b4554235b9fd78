/** The states of a request. The initiator and the participants use the same table of transitions. */
import { MpcError } from '../../../core/errors.js';
import { END_STATES, type FAILED_STATES, REQUEST_STATES } from '../../public-types/request-states.js';

import type { FinalEnd } from '../../storage/audit/begun-requests.js';

export { END_STATES, REQUEST_STATES };

export type EndState = (typeof END_STATES)[number];
export type FailedState = (typeof FAILED_STATES)[number];
export type RequestState = (typeof REQUEST_STATES)[number];

/**
 * The steps of a request. They are the states that users see, and these additional steps that only the daemon
 * sees:
 *
 * - `received`: a peer's request is not in the audit log yet.
 * - `deciding`: a peer's request waits for the decision of this party's operator, approval hook or approval
 *   policy.
 * - `reserving`: the participants are reserving the key, because the operation needs it exclusively.
 * - `released`: this party may have sent its partial signature. From here, a request returns to `waiting`
 *   only in order to send a stored partial signature again.
 */
export type RequestStep = RequestState | 'received' | 'deciding' | 'reserving' | 'released';

const TABLE: Readonly<
  Record<RequestStep, { readonly state: RequestState; readonly next: readonly RequestStep[] }>
> = {
  received: { state: 'waiting', next: ['deciding', ...END_STATES] },
  deciding: { state: 'waiting', next: ['waiting', ...END_STATES] },
  waiting: { state: 'waiting', next: ['deciding', 'reserving', 'running', ...END_STATES] },
  reserving: { state: 'waiting', next: ['waiting', ...END_STATES] },
  running: { state: 'running', next: ['waiting', 'released', ...END_STATES] },
  released: { state: 'running', next: ['waiting', ...END_STATES] },
  done: { state: 'done', next: [] },
  rejected: { state: 'rejected', next: [] },
  cancelled: { state: 'cancelled', next: [] },
  expired: { state: 'expired', next: [] },
  failed: { state: 'failed', next: [] },
  undecided: { state: 'undecided', next: [] },
};

export const stateAt = (step: RequestStep): RequestState => TABLE[step].state;
export const mayFollow = (step: RequestStep, next: RequestStep): boolean => TABLE[step].next.includes(next);
export const isEnd = (step: RequestStep): step is EndState => TABLE[step].next.length === 0;

/** The final state for each way in which the audit log remembers the end of a request. */
export const STATE_OF_END: Readonly<Record<FinalEnd, EndState>> = {
  done: 'done',
  signing: 'undecided',
  refused: 'rejected',
  rejected: 'rejected',
  cancelled: 'cancelled',
  expired: 'expired',
  failed: 'failed',
};

/**
 * The code with which an initiator reports a request as `failed` only because it has no record of the end.
 * The request is over, but it may have succeeded before the initiator lost its state folder.
 */
export const NO_RECORD = 'NO_RECORD';

export interface EndReason {
  readonly error: MpcError;
  /**
   * The final state. Missing if the request ends only because a daemon has stopped or has become unreachable.
   * A durable request then stays open in the audit log.
   */
  readonly state?: EndState | undefined;
}

/**
 * Returns the final state of a request that fails with the given error. `ending` is set if something had
 * already asked the request to end.
 */
export function stateAfter({ code }: MpcError, ending: EndReason | undefined): Exclude<EndState, 'done'> {
  if (code === 'UNDECIDED') return 'undecided';
  if (ending?.state !== undefined && ending.state !== 'done') return ending.state;
  return code === 'REJECTED' ? 'rejected' : 'failed';
}

/**
 * Returns how a request ends when its caller gives up with `error`. If the caller's own time limit is over,
 * the request counts as expired.
 */
export const byCaller = (error: MpcError): EndReason => ({
  error,
  state: error.code === 'TIMEOUT' ? 'expired' : error.code === 'UNREACHABLE' ? 'failed' : 'cancelled',
});

/**
 * Returns the error for an operation, other than signing, that fails when the initiator can no longer call it
 * off. The operation may still take effect, so the error code becomes `UNDECIDED`. A code that indicates
 * cheating by a party is kept, so that the user is still warned.
 */
export function mayHaveTakenEffect(failure: MpcError): MpcError {
  const { code, message, culprits, hint } = failure;
  if (code === 'UNDECIDED') return failure;
  const check =
    'see `ecdsa-mpc status` and `ecdsa-mpc keys`, and repeat the command if the change is missing at a party';
  return new MpcError(
    code === 'PROTOCOL' || code === 'EQUIVOCATION' ? code : 'UNDECIDED',
    `${message}; the operation may still take effect`,
    {
      culprits,
      cause: failure,
      hint: hint === undefined ? check : `${hint}; ${check}`,
    },
  );
}

/**
 * Returns the reason for ending a waiting request as done, because its change has already taken effect. For
 * example, a peer may have relayed the change.
 */
export const alreadyDone = (): EndReason => ({
  error: new MpcError('UNDECIDED', 'the request has already taken effect'),
  state: 'done',
});
