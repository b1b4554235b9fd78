/** The request of a peer, while it is open at this party. */
import type { PartyName } from '../../core/errors.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import { OpenRequest } from './open-request.js';
import type { AnyRequest, ValidRequest } from './validate-request.js';

/** The part of the daemon that serves the requests of peers. */
export type ParticipantContext = Pick<
  DaemonContext,
  | ('self' | 'cluster' | 'store' | 'keys' | 'settings' | 'locks' | 'pool' | 'running' | 'clock' | 'audit')
  | ('record' | 'synced' | 'post' | 'during' | 'backups' | 'policyApprovals' | 'emit' | 'signal')
  | ('shares' | 'sync' | 'journal')
>;

export class PeerRequest extends OpenRequest {
  /** The checked request, once this party has found that it can take part. */
  valid: ValidRequest | undefined;
  /** This party's approval: for the proposed quorum, or for any. */
  approval: readonly PartyName[] | 'any' | undefined;
  /** Another proposal, which waits until this party has decided on the present one. */
  next: AnyRequest | undefined;
  /** The end, as the initiator has told it. A request that is done there may still run here for a while. */
  told: ControlBody<'end'> | undefined;
  /** The turn of the reservation that the initiator wants. */
  reservation: number | undefined;
  expiry: Disposable | undefined;

  constructor(
    /** The request, with the quorum of the present proposal or attempt. */
    public request: AnyRequest,
    /** Whether the initiator asks every holder. */
    readonly isToAll: boolean,
    readonly since: Date,
    /** When the request expires here, and with it this party's approval. */
    readonly until: Date,
    /** Takes the decisions of people until it is disposed. */
    readonly decisions: Disposable,
  ) {
    super(request.id, 'received');
  }

  get isApproved(): boolean {
    return this.approval !== undefined;
  }

  /** Whether this party has still to decide. A holder outside the quorum only shows the request, unless a policy decides there. */
  get isUndecided(): boolean {
    return this.step === 'received' || this.step === 'deciding';
  }
}
