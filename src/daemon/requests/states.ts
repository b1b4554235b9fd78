/** The states of a request. One table of transitions serves the initiator and the participants. */
import { MpcError } from '../../core/errors.js';
import { END_STATES, type FAILED_STATES, REQUEST_STATES } from '../../core/request-states.js';

export { END_STATES, REQUEST_STATES };

export type EndState = (typeof END_STATES)[number];
export type FailedState = (typeof FAILED_STATES)[number];
export type RequestState = (typeof REQUEST_STATES)[number];

/**
 * The states, and the finer steps that only the daemon sees:
 *
 * - `received`: a peer's request is not in the audit log yet;
 * - `deciding`: a peer's request is before this party's operator, program or policy;
 * - `reserving`: the participants reserve the key;
 * - `released`: this party's partial signature may have left. A request waits again only to send a stored partial signature again.
 */
export type Step = RequestState | 'received' | 'deciding' | 'reserving' | 'released';

const TABLE: Readonly<Record<Step, { readonly state: RequestState; readonly next: readonly Step[] }>> = {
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

export const stateAt = (step: Step): RequestState => TABLE[step].state;
export const mayFollow = (step: Step, next: Step): boolean => TABLE[step].next.includes(next);
export const isEnd = (step: Step): step is EndState => TABLE[step].next.length === 0;

/** Why a request is to end. */
export interface Ending {
  readonly error: MpcError;
  /** Missing where only a daemon stops or is lost. A lasting request then stays open in the audit log. */
  readonly state?: EndState | undefined;
}

/** The state of a request that ends with `error`, after `ending` if something has asked for its end. */
export function stateAfter({ code }: MpcError, ending: Ending | undefined): Exclude<EndState, 'done'> {
  if (code === 'UNDECIDED') return 'undecided';
  if (ending?.state !== undefined && ending.state !== 'done') return ending.state;
  return code === 'REJECTED' ? 'rejected' : 'failed';
}

/** The end that a caller brings about with `error`. A caller's own time limit counts as an expiry. */
export const byCaller = (error: MpcError): Ending => ({
  error,
  state: error.code === 'TIMEOUT' ? 'expired' : error.code === 'UNREACHABLE' ? 'failed' : 'cancelled',
});

/** The error for an operation other than signing that fails after the initiator's gate. The code for cheating stays, as an alarm. */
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

/** Stops what still waits for a request that has taken effect. */
export const alreadyDone = (): Ending => ({
  error: new MpcError('UNDECIDED', 'the request has already taken effect'),
  state: 'done',
});
