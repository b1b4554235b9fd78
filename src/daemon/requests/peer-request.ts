/** The request of a peer, while it is open at this party. */
import { OpenRequest } from './open-request.js';
import type { AnyRequest, ValidRequest } from './validate-request.js';

export class PeerRequest extends OpenRequest {
  /** True once the request is in the audit log. */
  isRecorded = false;
  /** The initiator has ended the request. A request that is done there may still run here for a while. */
  isEnded = false;
  /** The request is on no list any more. */
  isGone = false;
  /** The initiator has sent the request again while it was ending here. */
  isAskedAgain = false;
  /** The initiator wants the key reserved. */
  needsKey = false;
  /** The end of this party's approval, once there is one, and the timer for that end. */
  until: Date | undefined;
  expiry: Disposable | undefined;

  /** The checked request, once this party has found that it can take part. */
  valid: ValidRequest | undefined;

  constructor(
    readonly request: AnyRequest,
    readonly since: Date,
    /** Takes approvals of people until it is disposed. */
    readonly approvals: Disposable,
  ) {
    super(request.id);
  }

  get isApproved(): boolean {
    return this.until !== undefined;
  }

  get isRunning(): boolean {
    return this.batch !== undefined;
  }
}
