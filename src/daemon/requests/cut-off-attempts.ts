/**
 * Decides what becomes of an attempt of this party that was cut off after its partial signatures were stored (docs/security/protocol.md §8, Stored
 * partial signatures). The same signers finish the attempt if they can. The initiator gives it up only while its own partial signature has not left: then
 * no signature can come of it, and parties that have not given a partial signature may begin another one.
 */
import { equalBytes } from '../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import type { Chooser } from './chooser.js';
import { BusyError } from './key-lock.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { mayBeSigned } from './request-errors.js';
import type { StoredAttempt } from './stored-partials.js';
import { type ValidRequest, withParties } from './validate-request.js';

/** After so many attempts that were given up although no party was lost, the failure counts as that of any other attempt. */
const MAX_BREAKS = 2;

export class CutOffAttempts {
  readonly #context: InitiatorContext;
  readonly #chooser: Chooser;

  constructor(context: InitiatorContext, chooser: Chooser) {
    this.#context = context;
    this.#chooser = chooser;
  }

  /** Takes up the attempt that an earlier daemon has stored, if there is one. Throws if the key does not allow its quorum any more. */
  resume(own: OwnRequest): void {
    const stored = this.#context.partials.attemptOf(own.request.id);
    if (stored === undefined) return;
    own.storePartialSignature(stored.isGiven ? 'given' : 'stored');
    const signers = this.#requestOf(own, stored);
    own.resumeCutOff(signers);
    own.quorumTracker.propose(signers);
  }

  /**
   * An attempt has failed. Returns when the next one follows, or `undefined` when the stored partial signatures have no say in that. Throws
   * when the request must end.
   */
  failed(own: OwnRequest, failure: MpcError): 'now' | 'later' | undefined {
    const { partials } = this.#context;
    if (own.partialSignature === 'none') return undefined;
    const error = causeOf(failure);
    const mayPass = error instanceof BusyError || error.code === 'PEER_LEFT' || error.code === 'TIMEOUT';
    const stored = partials.attemptOf(own.request.id);
    if (stored === undefined || (own.isAgain && !mayPass)) {
      if (own.partialSignature === 'given') throw failure;
      this.#chooser.giveUpCutOff(own);
      return own.breaks < MAX_BREAKS ? 'now' : undefined;
    }
    if (!mayPass && own.batchSize > 1) own.halveBatch();
    else if (!mayPass) own.countBreak();
    this.#chooser.finish(own, own.cutOff ?? this.#requestOf(own, stored));
    if (error.code === 'TIMEOUT' && this.#chooser.withoutCutOff(own) !== undefined)
      for (const peer of this.#chooser.blame(own, error, true)) this.#chooser.withhold(own, peer, { error });
    return mayPass ? 'later' : 'now';
  }

  /** `from` has given its one partial signature for the request in the attempt `name`. */
  given(own: OwnRequest, from: PartyName, name: Uint8Array): void {
    const { partials } = this.#context;
    const { id } = own.request;
    const stored = partials.attemptOf(id);
    if (stored?.quorum.includes(from) && equalBytes(stored.name, name)) {
      this.#takeUpAgain(own, stored);
      return;
    }
    // Only an old image of this party's folder does not know an attempt in which a partial signature has left.
    if (own.caller.isResumed && !partials.isGivenUp(id, name)) own.end(mayBeSigned(own.request, from));
    else this.#chooser.withhold(own, from, { error: usedUp(from), by: 'end' });
    this.#chooser.consider(own);
  }

  /** A signer that was passed over is back, and no other attempt has taken the place of the stored one. */
  #takeUpAgain(own: OwnRequest, stored: StoredAttempt): void {
    if (own.partialSignature !== 'none' || own.isReleased) return;
    try {
      const request = this.#requestOf(own, stored);
      own.storePartialSignature('stored');
      own.batch?.abort(new BusyError('an earlier attempt at a request can be finished'));
      this.#chooser.finish(own, request);
    } catch (cause) {
      own.end({ error: asMpcError(cause), state: 'failed' });
    }
  }

  #requestOf({ request }: OwnRequest, { quorum }: StoredAttempt): ValidRequest {
    return withParties(this.#context, request, quorum);
  }
}

/** What has ended a session, also after this party's partial signature has left. */
export const causeOf = (failure: MpcError): MpcError =>
  failure.code === 'UNDECIDED' && failure.cause instanceof MpcError ? failure.cause : failure;

const usedUp = (peer: PartyName): MpcError =>
  new MpcError(
    'PEER_ABORTED',
    `${peer} has already sent its partial signature in an attempt that could not be finished`,
    {
      culprits: [peer],
      hint: 'that attempt produced no signature: submit the request again',
    },
  );
