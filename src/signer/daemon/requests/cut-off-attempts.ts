/**
 * Handles a signing attempt that was interrupted ("cut off") after the signers had stored their partial
 * signatures on disk. This party is the initiator. If possible, the same signers finish the attempt
 * (docs/security/protocol.md §8, Stored partial signatures).
 *
 * A party *releases* its partial signature when it sends or uses it. Until this party has released its own,
 * it may abandon the attempt, which can then never produce a signature. A new attempt may begin among the
 * parties that have not released theirs.
 */
import { equalBytes } from '../../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { BusyError } from '../busy-error.js';
import { type ValidRequest, withParties } from '../validate-request.js';
import type { Chooser } from './chooser.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { mayBeSigned } from './request-errors.js';
import type { StoredAttempt } from './stored-partials.js';

/**
 * After an attempt is abandoned, the next one starts immediately only while the request's count of
 * interruptions (`breaks`) is below this number. Otherwise the scheduler's usual retry rules apply. A
 * timeout, or a disconnected or busy party, does not add to the count.
 */
const MAX_IMMEDIATE_RETRIES = 2;

export class CutOffAttempts {
  readonly #context: InitiatorContext;
  readonly #chooser: Chooser;

  constructor(context: InitiatorContext, chooser: Chooser) {
    this.#context = context;
    this.#chooser = chooser;
  }

  /**
   * Restores the attempt that was stored before a restart, if there is one. Throws if the attempt's signers
   * are not a quorum of the key any more.
   */
  resume(own: OwnRequest): void {
    const stored = this.#context.partials.attemptOf(own.request.id);
    if (stored === undefined) return;
    own.storePartialSignature(stored.commitState === 'partial-released' ? 'released' : 'stored');
    const signers = this.#requestOf(own, stored);
    own.resumeCutOff(signers);
    own.quorumTracker.propose(signers);
  }

  /**
   * Decides how to continue after a failed attempt. Throws if the request must end. Otherwise returns:
   *
   * - `now` if the next attempt starts immediately.
   * - `later` if the next attempt starts after a pause.
   * - undefined if the scheduler's usual retry rules apply, for example because no partial signature is
   *   stored.
   */
  failed(own: OwnRequest, failure: MpcError): 'now' | 'later' | undefined {
    const { partials } = this.#context;
    if (own.partialSignature === 'none') return undefined;
    const error = causeOf(failure);
    const isTemporary = error instanceof BusyError || error.code === 'PEER_LEFT' || error.code === 'TIMEOUT';
    const stored = partials.attemptOf(own.request.id);
    if (stored === undefined || (own.isAgain && !isTemporary)) {
      if (own.partialSignature === 'released') throw failure;
      this.#chooser.giveUpCutOff(own);
      return own.breaks < MAX_IMMEDIATE_RETRIES ? 'now' : undefined;
    }
    if (!isTemporary && own.groupSize > 1) own.halveGroup();
    else if (!isTemporary) own.countBreak();
    this.#chooser.finish(own, own.cutOff ?? this.#requestOf(own, stored));
    if (error.code === 'TIMEOUT') this.#chooser.putLast(own, this.#chooser.blame(own, error, true));
    return isTemporary ? 'later' : 'now';
  }

  /**
   * Handles the report that `from` has released its partial signature for the request, in the attempt `name`.
   * A party releases at most one partial signature for a request, so `from` can take part in no other
   * attempt.
   */
  given(own: OwnRequest, from: PartyName, name: Uint8Array): void {
    const { partials } = this.#context;
    const { id } = own.request;
    const stored = partials.attemptOf(id);
    if (stored?.quorum.includes(from) && equalBytes(stored.name, name)) {
      own.quorumTracker.noteRelease(from);
      this.#resumeStoredAttempt(own, stored);
      return;
    }
    // This party stores every attempt before any signer releases a partial signature. So it should either
    // have the attempt `name`, or remember abandoning it. If neither is true after a restart (`isResumed`),
    // the state folder must be an old copy. The request may then already be signed.
    if (own.caller.isResumed && !partials.isGivenUp(id, name)) own.end(mayBeSigned(own.request, from));
    else this.#chooser.exclude(own, from, { error: partialAlreadySentError(from), by: 'end' });
    this.#chooser.consider(own);
  }

  /**
   * Switches the request back to the stored attempt. For example, bob disconnected during that attempt and
   * was replaced by charlie, but bob has come back. This works only until a later attempt overwrites the
   * stored one.
   */
  #resumeStoredAttempt(own: OwnRequest, stored: StoredAttempt): void {
    if (own.partialSignature !== 'none' || own.commitState === 'partial-released') return;
    try {
      const request = this.#requestOf(own, stored);
      own.storePartialSignature('stored');
      own.group?.abort(new BusyError('an earlier attempt at a request can be finished'));
      this.#chooser.finish(own, request);
    } catch (cause) {
      own.end({ error: asMpcError(cause), state: 'failed' });
    }
  }

  #requestOf({ request }: OwnRequest, { quorum }: StoredAttempt): ValidRequest {
    return withParties(this.#context, request, quorum);
  }
}

/**
 * Returns the original error of a failed attempt. If this party had already released its partial signature,
 * the original error is wrapped in an `UNDECIDED` error, and this function unwraps it.
 */
export const causeOf = (failure: MpcError): MpcError =>
  failure.code === 'UNDECIDED' && failure.cause instanceof MpcError ? failure.cause : failure;

const partialAlreadySentError = (peer: PartyName): MpcError =>
  new MpcError(
    'PEER_ABORTED',
    `${peer} has already sent its partial signature in an attempt that could not be finished`,
    {
      culprits: [peer],
      hint: 'that attempt produced no signature: submit the request again',
    },
  );
