/**
 * Chooses the parties that carry out each request of this party. The chooser proposes other parties when one refuses, fails or
 * stays away, and ends a request for which no quorum is left.
 */
import { MpcError, type PartyName } from '../../core/errors.js';
import { withOtherQuorum } from '../../party/quorum.js';
import type { Announcer } from './announcer.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { QuorumTracker, type QuorumTrackerContext, type Withheld } from './quorum-tracker.js';
import { requestEvent, type ValidRequest } from './validate-request.js';

/** How long a lost peer may take to come back before another one is asked. */
export const ABSENT_MILLIS = 15_000;

/** How long the proposed parties may take when others have approved. The proposed ones have failed least, and have presignatures. */
const PROPOSED_MILLIS = 1_000;

/** A peer whose shares do not fit or whose disk hangs counts as one with so many failures, and so is chosen after all others. */
const STALE_FAILURES = 1_000_000;

/** So many attempts take about half a minute. */
const BUSY_ATTEMPTS = 12;

export class Chooser {
  readonly #context: InitiatorContext;
  readonly #quorumTrackerContext: QuorumTrackerContext;
  readonly #announcer: Announcer;
  readonly #isStale: (peer: PartyName) => boolean;
  /** Called when a request has got its parties, or has lost them. */
  readonly #changed: (own: OwnRequest) => void;
  /** How many requests in a row have failed because of each peer. */
  readonly #failures = new Map<PartyName, number>();

  constructor(
    context: InitiatorContext,
    announcer: Announcer,
    isStale: (peer: PartyName) => boolean,
    changed: (own: OwnRequest) => void,
  ) {
    const { self, store, clock, policyApprovals, fingerprintOf } = context;
    this.#context = context;
    this.#announcer = announcer;
    this.#isStale = isStale;
    this.#changed = changed;
    this.#quorumTrackerContext = {
      ...{ self, store, clock, policyApprovals, fingerprintOf },
      get cluster() {
        return context.cluster;
      },
      failuresOf: (peer) => this.failuresOf(peer),
    };
  }

  quorumTracker(request: ValidRequest): QuorumTracker {
    return new QuorumTracker(this.#quorumTrackerContext, request);
  }

  failuresOf(peer: PartyName): number {
    return (
      (this.#failures.get(peer) ?? 0) +
      (this.#isStale(peer) || this.#context.disks.isStalled(peer) ? STALE_FAILURES : 0)
    );
  }

  succeeded({ peers }: OwnRequest): void {
    for (const peer of peers) this.#failures.delete(peer);
  }

  /** Counts a failure for the peers that `error` names. If it names no other party, it may be any peer of a failed attempt. */
  blame({ peers }: OwnRequest, { culprits }: MpcError, isOfAttempt: boolean): readonly PartyName[] {
    const named = peers.filter((peer) => culprits.includes(peer));
    const isUnclear = isOfAttempt && culprits.every((name) => name === this.#context.self);
    for (const peer of isUnclear ? peers : named) this.#failed(peer);
    return named;
  }

  /** `peer` takes no part in the request. An attempt with it ends. */
  withhold(own: OwnRequest, peer: PartyName, withheld: Withheld): void {
    const { quorumTracker } = own;
    if (withheld.by !== undefined && !quorumTracker.withheld.has(peer)) this.#failed(peer);
    quorumTracker.withhold(peer, withheld);
    own.headStart?.callOff();
    if (own.peers.includes(peer)) own.batch?.abort(withheld.error);
  }

  /** `peer` has not come back in time: proposes parties without it, if there are such. */
  passOver(own: OwnRequest, peer: PartyName): void {
    if (own.isApproved || !own.peers.includes(peer) || own.ending !== undefined) return;
    const other = this.withoutCutOff(own);
    if (other === undefined) return;
    // The partial signature stays stored until the next attempt stores one, in case the peer is back by then.
    own.abandonCutOff();
    this.#failed(peer);
    this.#propose(own, other);
    this.consider(own);
  }

  /** A peer keeps deferring a signing, perhaps since a stalled session has reserved its daily limit. Others take its place if they can. */
  passOverBusy(own: OwnRequest, error: MpcError): void {
    const [peer] = error.culprits;
    if (
      peer === undefined ||
      own.attempts < BUSY_ATTEMPTS ||
      own.request.operation.exclusive ||
      own.partialSignature !== 'none'
    )
      return;
    if (own.quorumTracker.among((name) => name !== peer && this.#context.isUp(name)))
      this.withhold(own, peer, { error });
  }

  /** Others take the place of peers whose disks hang, if they can. Otherwise the request keeps waiting. */
  #passOverStalled(own: OwnRequest): void {
    const { disks, isUp } = this.#context;
    for (const peer of own.peers) {
      if (!disks.isStalled(peer) || own.quorumTracker.withheld.has(peer) || own.isCommitted) continue;
      // The signers of an attempt with stored partial signatures may have given theirs.
      const used = own.partialSignature === 'none' ? [] : own.peers;
      if (own.quorumTracker.among((name) => isUp(name) && !disks.isStalled(name) && !used.includes(name)))
        this.withhold(own, peer, {
          error: new MpcError('TIMEOUT', `the disk of ${peer} hangs`, { culprits: [peer] }),
        });
    }
  }

  /** The request for parties that are up and can make a partial signature. The signers of an attempt that was cut off may have given theirs. */
  withoutCutOff({ quorumTracker, cutOff, isReleased, self }: OwnRequest): ValidRequest | undefined {
    const signers = cutOff?.participants.parties.filter((name) => name !== self) ?? [];
    return isReleased
      ? undefined
      : quorumTracker.among((peer) => this.#context.isUp(peer) && !signers.includes(peer));
  }

  /** Has the parties of `request` finish their attempt, which was cut off. */
  finish(own: OwnRequest, request: ValidRequest): void {
    const { quorumTracker } = own;
    own.resumeCutOff(request);
    if (quorumTracker.proposal.facts.quorum?.join() !== request.facts.quorum?.join())
      this.#propose(own, request);
    this.consider(own);
  }

  /** Gives up the attempt that was cut off. This party's partial signature of it has not left, and is erased. */
  giveUpCutOff(own: OwnRequest): void {
    this.#context.partials.giveUp(own.request.id);
    own.abandonCutOff();
  }

  /** Looks at the answers again. The parties of an attempt stay until the attempt is over. */
  consider(own: OwnRequest, isLate = false): void {
    if (own.ending === undefined) this.#passOverStalled(own);
    if (own.step !== 'waiting' || own.ending !== undefined) return;
    const before = own.chosen;
    if (before !== undefined && (own.cutOff ?? before) === before && own.quorumTracker.isApproved(before))
      return;
    if (before !== undefined) own.choose(undefined);
    const chosen = this.#hasProposal(own) ? this.#choose(own, isLate) : undefined;
    if (chosen !== undefined) {
      own.choose(chosen);
      this.#show(own, chosen);
    }
    this.#askForApprovals(own);
    if (chosen !== before) this.#changed(own);
  }

  /** Sends the request to every holder, since it waits for approvers at some party. */
  askAll(own: OwnRequest): void {
    const { quorumTracker } = own;
    if (quorumTracker.isToAll) return;
    const before = new Set(quorumTracker.asked.keys());
    quorumTracker.askAll(this.#context.isUp);
    for (const peer of quorumTracker.asked.keys()) if (!before.has(peer)) this.#announcer.announce(own, peer);
  }

  /** Proposes parties among the key's new holders. Throws if there are none. */
  holdersChanged(own: OwnRequest): void {
    const { quorumTracker } = own;
    if (own.cutOff !== undefined) this.giveUpCutOff(own);
    this.#announcer.forget(own);
    quorumTracker.proposeAnew(this.#context.isUp);
    for (const peer of quorumTracker.asked.keys())
      if (!quorumTracker.withheld.has(peer)) this.#announcer.announce(own, peer);
  }

  /** Has all consoles ask for approvals that only some parties need. The answers to the last approval get a moment to arrive. */
  #askForApprovals(own: OwnRequest): void {
    const { self, clock, post } = this.#context;
    const wanting = (): readonly PartyName[] => {
      const { approvals, lackingApprovals } = own.quorumTracker;
      return own.isApproved || approvals.size === 0
        ? []
        : lackingApprovals.concat(approvals.has(self) ? [] : self).sort();
    };
    if (wanting().join() === own.approvalsWantedBy.join()) return;
    own.startTimer('approvals', () =>
      clock.after(PROPOSED_MILLIS, () => {
        own.stopTimer('approvals');
        own.wantApprovals(wanting());
        for (const peer of own.notified) post(peer, 'approvals-wanted', { id: own.id, by: [...wanting()] });
      }),
    );
  }

  /** `error`, which also names others who could sign. */
  withHints({ request, quorumTracker }: OwnRequest, error: MpcError): MpcError {
    const { self, isUp } = this.#context;
    const { sharing } = request.participants;
    if (request.facts.quorum === undefined || sharing === undefined) return error;
    // Every holder was asked already, and another quorum would wait for the same approvers.
    if (error.code === 'TIMEOUT' && quorumTracker.lackingApprovals.length > 0) return error;
    const present = sharing.parties.filter(
      (name) => name === self || (isUp(name) && !quorumTracker.withheld.has(name)),
    );
    return withOtherQuorum(error, sharing, self, present);
  }

  #choose(own: OwnRequest, isLate: boolean): ValidRequest | undefined {
    const { self, isUp, clock } = this.#context;
    const { quorumTracker, peers } = own;
    if (!quorumTracker.approvals.has(self) || own.isRecalling) return undefined;
    if (own.cutOff !== undefined) return quorumTracker.isApproved(own.cutOff) ? own.cutOff : undefined;
    const proposed = quorumTracker.isApproved(quorumTracker.proposal) ? quorumTracker.proposal : undefined;
    const areUp = peers.every(isUp);
    if (proposed !== undefined && areUp) return proposed;
    if (quorumTracker.approvals.size === 1) return undefined;
    const other = quorumTracker.approved(isUp);
    if (other === undefined || isLate || !areUp) return other ?? proposed;
    own.startTimer('proposed', () =>
      clock.after(PROPOSED_MILLIS, () => {
        own.stopTimer('proposed');
        this.consider(own, true);
      }),
    );
    return undefined;
  }

  /** Replaces a proposal that has a withheld party. Returns false while there is no other, and may end the request then. */
  #hasProposal(own: OwnRequest, mayWait = own.lasts): boolean {
    const { isUp, clock } = this.#context;
    const { quorumTracker } = own;
    const { obstacle } = quorumTracker;
    if (obstacle === undefined) return true;
    if (own.partialSignature === 'given') {
      own.end({ error: obstacle.error, state: 'undecided' });
      return false;
    }
    if (own.cutOff !== undefined) this.giveUpCutOff(own);
    // A lasting request outlives failures. After a refusal it waits only for parties that may be restarting.
    const later = own.lasts ? quorumTracker.among(() => true) : undefined;
    const other =
      quorumTracker.among(isUp) ?? (STATES[obstacle.by ?? 'end'] === 'failed' ? later : undefined);
    if (other !== undefined) {
      own.stopTimer('absent');
      this.#propose(own, other);
      return true;
    }
    if (own.lasts && this.askAgain(own)) return this.#hasProposal(own, mayWait);
    if (mayWait && later !== undefined)
      own.startTimer('absent', () =>
        clock.after(ABSENT_MILLIS, () => {
          if (own.ending === undefined && this.#hasProposal(own, false)) this.consider(own);
        }),
      );
    else own.end({ error: obstacle.error, state: STATES[obstacle.by ?? 'end'] });
    return false;
  }

  /** Asks the peers again that were only too slow or lost in an attempt, or `only` one of them. Returns whether there are such. */
  askAgain(own: OwnRequest, only?: PartyName): boolean {
    const { withheld } = own.quorumTracker;
    const peers = [...withheld].filter(
      ([peer, { by, error }]) =>
        peer === (only ?? peer) && by === undefined && ['TIMEOUT', 'PEER_LEFT'].includes(error.code),
    );
    for (const [peer] of peers) {
      own.quorumTracker.readmit(peer);
      if (own.quorumTracker.asked.has(peer)) this.#announcer.announce(own, peer);
    }
    return peers.length > 0;
  }

  #propose(own: OwnRequest, request: ValidRequest): void {
    for (const peer of own.quorumTracker.propose(request)) this.#announcer.announce(own, peer);
    if (!own.quorumTracker.isToAll) this.#show(own, request);
  }

  /** Tells the caller of another quorum. The last event `request` names the parties that sign. */
  #show(own: OwnRequest, request: ValidRequest): void {
    const { self, emit } = this.#context;
    if (!own.showQuorum(request.facts.quorum)) return;
    const event = requestEvent(self, request);
    own.caller.emit(event);
    emit(event);
  }

  #failed(peer: PartyName): void {
    this.#failures.set(peer, (this.#failures.get(peer) ?? 0) + 1);
  }
}

const STATES = { rules: 'rejected', others: 'rejected', time: 'expired', end: 'failed' } as const;
