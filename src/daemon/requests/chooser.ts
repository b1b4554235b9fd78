/**
 * Chooses the quorum that executes each request of this party. The chooser proposes a quorum and collects the
 * approvals of its parties. These parties then make an *attempt*, which is one try to execute the request. If
 * a party refuses, fails or stays disconnected, the chooser proposes another quorum. If no quorum is left, it
 * ends the request.
 *
 * - An *excluded* party is not chosen for the request any more (`withheld` in the code).
 * - A signer *releases* its partial signature when it sends or uses it. Each signer releases at most one
 *   partial signature for a request.
 * - An *interrupted* attempt (`cutOff` in the code) has failed after this party stored its partial signature
 *   on disk. The same signers can finish that attempt later.
 */
import { MpcError, type PartyName } from '../../core/errors.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import { withOtherQuorum } from '../../party/quorum.js';
import { paymentRequestOf, requestEvent, type ValidRequest } from '../validate-request.js';
import type { Announcer } from './announcer.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { type PeerExclusion, QuorumTracker, type QuorumTrackerContext } from './quorum-tracker.js';

/** How long a request waits for a disconnected peer to reconnect before another peer is asked instead. */
export const ABSENT_MILLIS = 15_000;

/**
 * How long a request waits for the proposed quorum when another quorum has already approved the request. The
 * proposed quorum is preferred because its parties have failed least often, and have presignatures ready.
 */
const PROPOSED_MILLIS = 1_000;

/**
 * Added to a peer's failure count to make that peer the last choice. It applies if the peer's shares do not
 * match this party's, or if its disk hangs.
 */
const LAST_CHOICE_PENALTY = 1_000_000;

/** A peer with a slow disk is chosen after the healthy peers, but before those that cannot sign. */
const DISK_PENALTIES = { ok: 0, slow: 1_000, stalled: LAST_CHOICE_PENALTY } as const;

/**
 * A peer that keeps answering that it is busy is replaced after this many attempts. These attempts take about
 * half a minute in total.
 */
const BUSY_ATTEMPTS = 12;

/**
 * What a request that a quorum has approved still waits for: the end of a freeze or, if it is a payment
 * request, the signing of its rows.
 */
export type Hold = 'freeze' | 'rows';

export class Chooser {
  readonly #context: InitiatorContext;
  readonly #quorumTrackerContext: QuorumTrackerContext;
  readonly #announcer: Announcer;
  readonly #isStale: (peer: PartyName) => boolean;
  /** Called when the parties for a request have been chosen, or when that choice has been cleared. */
  readonly #changed: (own: OwnRequest) => void;
  /** For each peer, the number of consecutive requests that have failed because of it. */
  readonly #failures = new Map<PartyName, number>();
  readonly #holds = new WeakMap<OwnRequest, Hold>();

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
      (this.#isStale(peer) ? LAST_CHOICE_PENALTY : DISK_PENALTIES[this.#context.disks.conditionOf(peer)])
    );
  }

  holdOf(own: OwnRequest): Hold | undefined {
    return this.#holds.get(own);
  }

  succeeded({ peers }: OwnRequest): void {
    for (const peer of peers) this.#failures.delete(peer);
  }

  /**
   * Counts a failure for each peer that the error names as a culprit, and returns these peers.
   *
   * If an attempt has failed (`isOfAttempt`) and the error blames no other party, any peer may be the cause.
   * All peers of the request then get a failure, but the returned list is empty.
   */
  blame({ peers }: OwnRequest, { culprits }: MpcError, isOfAttempt: boolean): readonly PartyName[] {
    const named = peers.filter((peer) => culprits.includes(peer));
    const isUnclear = isOfAttempt && culprits.every((name) => name === this.#context.self);
    for (const peer of isUnclear ? peers : named) this.#failed(peer);
    return named;
  }

  /** Excludes `peer` from the request, and aborts any running attempt in which that peer takes part. */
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
    // `abandonCutOff` leaves this party's stored partial signature on disk until the next attempt stores a
    // new one. If the peer reconnects before that, the interrupted attempt can still be finished.
    own.abandonCutOff();
    this.#failed(peer);
    this.#propose(own, other);
    this.consider(own);
  }

  /**
   * Replaces a peer that keeps answering that it is busy, if another quorum is available. That can go on for
   * long: a hanging request may have reserved the rest of the peer's daily spending limit.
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
      // Leave out the peers of an attempt that has stored partial signatures. They may have released theirs,
      // and then cannot sign this request again.
      const earlierSigners = own.partialSignature === 'none' ? [] : own.peers;
      if (
        own.quorumTracker.findQuorum(
          (name) => isUp(name) && !disks.isStalled(name) && !earlierSigners.includes(name),
        )
      )
        this.exclude(own, peer, {
          error: new MpcError('TIMEOUT', `the disk of ${peer} hangs`, { culprits: [peer] }),
        });
    }
  }

  /**
   * Finds a quorum of connected parties that can all still create a partial signature. Returns the request
   * with that quorum, or undefined if there is none. The peers of an interrupted attempt are left out,
   * because they may have released their partial signatures.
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
   * Abandons the interrupted attempt, and erases this party's partial signature for it. Call this only if
   * that partial signature has not been released.
   */
  giveUpCutOff(own: OwnRequest): void {
    this.#context.partials.giveUp(own.request.id);
    own.abandonCutOff();
  }

  /**
   * Evaluates the answers of the parties again, and chooses the quorum for the next attempt. The choice never
   * changes while an attempt is running. `isLate` means that the request has already waited
   * {@link PROPOSED_MILLIS} for the proposed quorum.
   */
  consider(own: OwnRequest, isLate = false): void {
    if (own.ending === undefined) this.#replaceStalledPeers(own);
    if (own.step !== 'waiting' || own.ending !== undefined) return;
    const before = own.chosen;
    if (before !== undefined && (own.cutOff ?? before) === before && own.quorumTracker.isApproved(before))
      return;
    if (before !== undefined) own.choose(undefined);
    this.#holds.delete(own);
    let chosen = this.#hasProposal(own) ? this.#choose(own, isLate) : undefined;
    if (chosen !== undefined && paymentRequestOf(chosen.content) !== undefined) {
      this.#holds.set(own, 'rows');
      own.condition.changed();
      chosen = undefined;
    }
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

  /**
   * Called when the key's holders have changed. Proposes a quorum of the new holders, and throws if the
   * request allows no such quorum.
   */
  holdersChanged(own: OwnRequest): void {
    const { quorumTracker } = own;
    if (own.cutOff !== undefined) this.giveUpCutOff(own);
    this.#announcer.forget(own);
    quorumTracker.proposeAnew(this.#context.isUp);
    for (const peer of quorumTracker.asked.keys())
      if (!quorumTracker.withheld.has(peer)) this.#announcer.announce(own, peer);
  }

  /**
   * If some parties have approved while others still wait for approvers, sends the peers an
   * `approvals-wanted` message. Their consoles then ask for the missing approvals. The message is delayed
   * briefly, because the missing answers may be in transit.
   */
  #askForApprovals(own: OwnRequest): void {
    const { self, clock, post } = this.#context;
    const partiesLackingApprovals = (): readonly PartyName[] => {
      const { approvals, lackingApprovals } = own.quorumTracker;
      return own.isApproved || this.#holds.get(own) === 'rows' || approvals.size === 0
        ? []
        : lackingApprovals.concat(approvals.has(self) ? [] : self).sort();
    };
    if (partiesLackingApprovals().join() === own.approvalsWantedBy.join()) return;
    own.startTimer('approvals', () =>
      clock.after(PROPOSED_MILLIS, () => {
        own.stopTimer('approvals');
        own.wantApprovals(partiesLackingApprovals());
        for (const peer of own.notified)
          post(peer, 'approvals-wanted', { id: own.id, by: [...partiesLackingApprovals()] });
      }),
    );
  }

  /** Returns `error` with a hint that names another quorum which could sign, if there is one. */
  withHints({ request, quorumTracker }: OwnRequest, error: MpcError): MpcError {
    const { self, isUp } = this.#context;
    const { sharing } = request.participants;
    if (request.facts.quorum === undefined || sharing === undefined) return error;
    // If the request timed out while it waited for approvers, a hint would not help. Every holder has already
    // been asked, and another quorum would wait for the same approvers.
    if (error.code === 'TIMEOUT' && quorumTracker.lackingApprovals.length > 0) return error;
    const availableHolders = sharing.parties.filter(
      (name) => name === self || (isUp(name) && !quorumTracker.withheld.has(name)),
    );
    return withOtherQuorum(error, sharing, self, availableHolders);
  }

  #choose(own: OwnRequest, isLate: boolean): ValidRequest | undefined {
    const { self, isUp, clock } = this.#context;
    const { quorumTracker, peers } = own;
    if (!quorumTracker.approvals.has(self) || own.isRecalling) return undefined;
    if (own.cutOff !== undefined) return quorumTracker.isApproved(own.cutOff) ? own.cutOff : undefined;
    const frozen = this.#frozenHolders(own);
    if (frozen.length > 0) return this.#chooseUnfrozen(own, frozen);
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
   * Returns the holders that have frozen the key of a signing request that approvers have approved. An
   * attempt with such a holder would end the request, and the approvals would be lost.
   */
  #frozenHolders({ request: { id, operation, facts, participants } }: OwnRequest): readonly PartyName[] {
    const { self, store, statements } = this.#context;
    if (operation.name !== 'sign' || statements.decisions.approvalsOf(id).length === 0) return [];
    const freezes = freezesOf(store);
    return participants.sharing!.parties.filter((name) =>
      name === self ? freezes.isFrozen(facts.key!) : freezes.isFrozenAt(name, facts.key!),
    );
  }

  /** Chooses an approving quorum without the `frozen` holders. If there is none, the request waits. */
  #chooseUnfrozen(own: OwnRequest, frozen: readonly PartyName[]): ValidRequest | undefined {
    const { self, isUp } = this.#context;
    const { quorumTracker } = own;
    this.askAll(own);
    const chosen = frozen.includes(self)
      ? undefined
      : quorumTracker.approved((name) => isUp(name) && !frozen.includes(name));
    if (chosen === undefined && quorumTracker.approved(() => true)) this.#holds.set(own, 'freeze');
    return chosen;
  }

  /**
   * Makes sure that the proposed quorum has no excluded party, and proposes another quorum if necessary. If
   * no other quorum is available, returns false and ends the request. With `mayWait`, disconnected parties
   * first get {@link ABSENT_MILLIS} to reconnect.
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
    // If no connected quorum is left, a durable request may fall back on a quorum with disconnected parties.
    // That depends on why the excluded party (`obstacle`) dropped out:
    //
    // - It failed: the request moves to that quorum, and waits for its parties.
    // - It refused the request, or let it expire: the request waits only `ABSENT_MILLIS`, in case the
    //   disconnected parties are just restarting.
    const quorumWithDisconnected = own.isDurable ? quorumTracker.findQuorum(() => true) : undefined;
    const other =
      quorumTracker.findQuorum(isUp) ??
      (END_STATE_BY_EXCLUSION[obstacle.by ?? 'end'] === 'failed' ? quorumWithDisconnected : undefined);
    if (other !== undefined) {
      own.stopTimer('absent');
      this.#propose(own, other);
      return true;
    }
    if (own.isDurable && this.askAgain(own)) return this.#hasProposal(own, mayWait);
    if (mayWait && quorumWithDisconnected !== undefined)
      own.startTimer('absent', () =>
        clock.after(ABSENT_MILLIS, () => {
          if (own.ending === undefined && this.#hasProposal(own, false)) this.consider(own);
        }),
      );
    else own.end({ error: obstacle.error, state: END_STATE_BY_EXCLUSION[obstacle.by ?? 'end'] });
    return false;
  }

  /**
   * Sends the request again to the peers that were excluded only because they timed out or disconnected
   * during an attempt. If `only` is given, considers just that peer. Returns whether there was any such peer.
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
   * Emits a new `request` event if the quorum has changed. The last `request` event that the caller receives
   * thus names the parties that actually sign.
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

const END_STATE_BY_EXCLUSION = {
  rules: 'rejected',
  others: 'rejected',
  time: 'expired',
  end: 'failed',
} as const;
