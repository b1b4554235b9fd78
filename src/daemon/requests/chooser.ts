/**
 * Chooses the parties that execute each request of this party. The chooser proposes other parties when one
 * refuses, fails or stays disconnected, and ends a request when no quorum is left.
 */
import { MpcError, type PartyName } from '../../core/errors.js';
import { withOtherQuorum } from '../../party/quorum.js';
import { requestEvent, type ValidRequest } from '../validate-request.js';
import type { Announcer } from './announcer.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { type PeerExclusion, QuorumTracker, type QuorumTrackerContext } from './quorum-tracker.js';

/** How long a request waits for a lost peer to reconnect before another peer is asked instead. */
export const ABSENT_MILLIS = 15_000;

/**
 * How long a request waits for the proposed parties when another quorum has already approved it. The proposed
 * parties are preferred because they have failed least often, and presignatures are ready for them.
 */
const PROPOSED_MILLIS = 1_000;

/**
 * The penalty that is added to the failure count of a peer whose shares do not match this party's, or whose
 * disk hangs. It makes that peer the last choice.
 */
const STALE_FAILURES = 1_000_000;

/** The number of attempts after which a busy peer is replaced. These attempts take about half a minute. */
const BUSY_ATTEMPTS = 12;

export class Chooser {
  readonly #context: InitiatorContext;
  readonly #quorumTrackerContext: QuorumTrackerContext;
  readonly #announcer: Announcer;
  readonly #isStale: (peer: PartyName) => boolean;
  /** Called when the parties for a request have been chosen, or when that choice has been cleared. */
  readonly #changed: (own: OwnRequest) => void;
  /** The number of consecutive requests that have failed because of each peer. */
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

  /**
   * Counts a failure for each peer that the error names as a culprit, and returns these peers. If an attempt
   * has failed (`isOfAttempt`) and the error names no other party, any peer may be the cause, so the failure
   * counts for all of them.
   */
  blame({ peers }: OwnRequest, { culprits }: MpcError, isOfAttempt: boolean): readonly PartyName[] {
    const named = peers.filter((peer) => culprits.includes(peer));
    const isUnclear = isOfAttempt && culprits.every((name) => name === this.#context.self);
    for (const peer of isUnclear ? peers : named) this.#failed(peer);
    return named;
  }

  /** Excludes `peer` from the request, and aborts any running attempt that includes it. */
  exclude(own: OwnRequest, peer: PartyName, withheld: PeerExclusion): void {
    const { quorumTracker } = own;
    if (withheld.by !== undefined && !quorumTracker.withheld.has(peer)) this.#failed(peer);
    quorumTracker.exclude(peer, withheld);
    own.headStart?.callOff();
    if (own.peers.includes(peer)) own.group?.abort(withheld.error);
  }

  /**
   * Proposes a quorum without `peer`, which has not reconnected in time. Does nothing if there is no such
   * quorum.
   */
  replaceAbsentPeer(own: OwnRequest, peer: PartyName): void {
    if (own.isApproved || !own.peers.includes(peer) || own.ending !== undefined) return;
    const other = this.withoutCutOff(own);
    if (other === undefined) return;
    // The partial signature stays in the journal until the next attempt stores a new one. If the peer
    // reconnects before that, the earlier attempt can still be finished.
    own.abandonCutOff();
    this.#failed(peer);
    this.#propose(own, other);
    this.consider(own);
  }

  /**
   * Replaces a peer that keeps answering that it is busy, if another quorum is available. One possible cause
   * is a stalled session that has reserved the peer's daily limit.
   */
  replaceBusyPeer(own: OwnRequest, error: MpcError): void {
    const [peer] = error.culprits;
    if (
      peer === undefined ||
      own.attempts < BUSY_ATTEMPTS ||
      own.request.operation.exclusive ||
      own.partialSignature !== 'none'
    )
      return;
    if (own.quorumTracker.findQuorum((name) => name !== peer && this.#context.isUp(name)))
      this.exclude(own, peer, { error });
  }

  /** Replaces peers whose disks hang, if another quorum is available. Otherwise the request keeps waiting. */
  #replaceStalledPeers(own: OwnRequest): void {
    const { disks, isUp } = this.#context;
    for (const peer of own.peers) {
      if (!disks.isStalled(peer) || own.quorumTracker.withheld.has(peer) || own.commitState !== 'uncommitted')
        continue;
      // If an attempt has stored partial signatures, its signers may have released theirs. They could not
      // sign again, so the other quorum must not include them.
      const used = own.partialSignature === 'none' ? [] : own.peers;
      if (
        own.quorumTracker.findQuorum((name) => isUp(name) && !disks.isStalled(name) && !used.includes(name))
      )
        this.exclude(own, peer, {
          error: new MpcError('TIMEOUT', `the disk of ${peer} hangs`, { culprits: [peer] }),
        });
    }
  }

  /**
   * Returns the request with a quorum of connected parties that can still create a partial signature, or
   * undefined if there is none. This excludes the signers of an interrupted attempt, because they may have
   * released their partial signatures.
   */
  withoutCutOff({ quorumTracker, cutOff, commitState, self }: OwnRequest): ValidRequest | undefined {
    const signers = cutOff?.participants.parties.filter((name) => name !== self) ?? [];
    return commitState === 'partial-released'
      ? undefined
      : quorumTracker.findQuorum((peer) => this.#context.isUp(peer) && !signers.includes(peer));
  }

  /** Makes the parties of `request` finish their interrupted attempt. */
  finish(own: OwnRequest, request: ValidRequest): void {
    const { quorumTracker } = own;
    own.resumeCutOff(request);
    if (quorumTracker.proposal.facts.quorum?.join() !== request.facts.quorum?.join())
      this.#propose(own, request);
    this.consider(own);
  }

  /**
   * Abandons the interrupted attempt, and erases this party's partial signature for it. That partial
   * signature must not have been released.
   */
  giveUpCutOff(own: OwnRequest): void {
    this.#context.partials.giveUp(own.request.id);
    own.abandonCutOff();
  }

  /**
   * Evaluates the answers again, and chooses the parties for the next attempt. The choice never changes while
   * an attempt is running. `isLate` means that the wait for the proposed parties is over.
   */
  consider(own: OwnRequest, isLate = false): void {
    if (own.ending === undefined) this.#replaceStalledPeers(own);
    if (own.step !== 'waiting' || own.ending !== undefined) return;
    const before = own.chosen;
    if (before !== undefined && (own.cutOff ?? before) === before && own.quorumTracker.isApproved(before))
      return;
    if (before !== undefined) own.choose(undefined);
    const chosen = this.#hasProposal(own) ? this.#choose(own, isLate) : undefined;
    if (chosen !== undefined) {
      own.choose(chosen);
      this.#reportQuorum(own, chosen);
    }
    this.#askForApprovals(own);
    if (chosen !== before) this.#changed(own);
  }

  /** Sends the request to every holder. Called when the request waits for approvers at some party. */
  askAll(own: OwnRequest): void {
    const { quorumTracker } = own;
    if (quorumTracker.isToAll) return;
    const before = new Set(quorumTracker.asked.keys());
    quorumTracker.askAll(this.#context.isUp);
    for (const peer of quorumTracker.asked.keys()) if (!before.has(peer)) this.#announcer.announce(own, peer);
  }

  /** Proposes a quorum of the key's new holders. Throws if the request allows no such quorum. */
  holdersChanged(own: OwnRequest): void {
    const { quorumTracker } = own;
    if (own.cutOff !== undefined) this.giveUpCutOff(own);
    this.#announcer.forget(own);
    quorumTracker.proposeAnew(this.#context.isUp);
    for (const peer of quorumTracker.asked.keys())
      if (!quorumTracker.withheld.has(peer)) this.#announcer.announce(own, peer);
  }

  /**
   * If some parties have approved and others still lack approvals, asks all consoles to collect them. The
   * message is delayed briefly, because the answers that the latest approval has triggered may still be in
   * transit.
   */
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

  /** Returns `error` with a hint that names another quorum which could sign, if there is one. */
  withHints({ request, quorumTracker }: OwnRequest, error: MpcError): MpcError {
    const { self, isUp } = this.#context;
    const { sharing } = request.participants;
    if (request.facts.quorum === undefined || sharing === undefined) return error;
    // A hint would not help. Every holder has already been asked, and another quorum would wait for the same
    // approvers.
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

  /**
   * Whether the request has a usable proposal. If the proposal includes an excluded party, this replaces it.
   * If there is no replacement, this returns false, and either ends the request or, with `mayWait`, first
   * waits for disconnected parties.
   */
  #hasProposal(own: OwnRequest, mayWait = own.isDurable): boolean {
    const { isUp, clock } = this.#context;
    const { quorumTracker } = own;
    const { obstacle } = quorumTracker;
    if (obstacle === undefined) return true;
    if (own.partialSignature === 'released') {
      own.end({ error: obstacle.error, state: 'undecided' });
      return false;
    }
    if (own.cutOff !== undefined) this.giveUpCutOff(own);
    // After a failure, a durable request may move to a quorum that is not connected, and wait for it. After a
    // refusal, it waits only briefly (below), in case the other parties are just restarting.
    const later = own.isDurable ? quorumTracker.findQuorum(() => true) : undefined;
    const other =
      quorumTracker.findQuorum(isUp) ?? (STATES[obstacle.by ?? 'end'] === 'failed' ? later : undefined);
    if (other !== undefined) {
      own.stopTimer('absent');
      this.#propose(own, other);
      return true;
    }
    if (own.isDurable && this.askAgain(own)) return this.#hasProposal(own, mayWait);
    if (mayWait && later !== undefined)
      own.startTimer('absent', () =>
        clock.after(ABSENT_MILLIS, () => {
          if (own.ending === undefined && this.#hasProposal(own, false)) this.consider(own);
        }),
      );
    else own.end({ error: obstacle.error, state: STATES[obstacle.by ?? 'end'] });
    return false;
  }

  /**
   * Asks peers again that were excluded only because they timed out or were lost during an attempt. If `only`
   * is given, considers just that peer. Returns whether there was any such peer.
   */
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
    if (!own.quorumTracker.isToAll) this.#reportQuorum(own, request);
  }

  /**
   * Emits a new `request` event if the quorum has changed, so that the caller's last such event names the
   * parties that sign.
   */
  #reportQuorum(own: OwnRequest, request: ValidRequest): void {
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
