/**
 * Chooses the quorum that executes each request of this party. The chooser proposes a quorum and collects the
 * approvals of its parties. These parties then make an *attempt*, which is one try to execute the request.
 * A peer can be out of the way in three degrees:
 *
 * - It is *put last* after a failed attempt, and another quorum is tried.
 * - It *counts as down* while it is disconnected, or has a {@link Trouble}. Another quorum takes over if
 *   there is one, and otherwise the request waits.
 * - It is *excluded* (`withheld` in the code) if it refuses the request, or fails a check of the protocol.
 *   If no quorum is left, the request ends.
 *
 * A signer *releases* its partial signature when it sends or uses it, and releases at most one for a request.
 * An *interrupted* attempt (`cutOff` in the code) has failed after this party stored its partial signature on
 * disk. The same signers can finish that attempt later.
 */
import { type ErrorCode, MpcError, type PartyName } from '../../../core/errors.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import { withOtherQuorum } from '../../party/quorum.js';
import { BusyError } from '../busy-error.js';
import { failureForPeer } from '../control-messages.js';
import { type Trouble, troubleText } from '../not-now.js';
import { paymentRequestOf, requestEvent, type ValidRequest } from '../validate-request.js';
import type { Announcer } from './announcer.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { type PeerExclusion, QuorumTracker, type QuorumTrackerContext } from './quorum-tracker.js';

/** How long a request waits for a disconnected or silent peer before another peer is asked instead. */
export const ABSENT_MILLIS = 15_000;

/**
 * How long a request waits for the proposed quorum when another quorum has already approved the request. The
 * proposed quorum is preferred because its parties have failed least often, and have presignatures ready.
 */
const PROPOSED_MILLIS = 1_000;

/** Added to the failure count of a peer that probably cannot sign, to make that peer the last choice. */
const LAST_CHOICE_PENALTY = 1_000_000;

/** A peer with a slow disk is chosen after the healthy peers, but before those that cannot sign. */
const DISK_PENALTIES = { ok: 0, slow: 1_000, stalled: LAST_CHOICE_PENALTY } as const;

/**
 * A peer that is lost this often in a short time ranks like one with a slow disk. A daemon with a full
 * disk is back every few seconds, and even signs now and then, so failed requests alone do not show it.
 */
const RESTARTS = { count: 3, windowMillis: 60_000 } as const;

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

/** What the peers have said about themselves. */
export interface PeerFacts {
  /** Whether the peer is recovering, is behind on the approval policy, or has shares that do not fit. */
  readonly isUnwell: (peer: PartyName) => boolean;
  /** Whether the peer answers without asking an operator or a hook, which may take any time. */
  readonly answersAtOnce: (peer: PartyName) => boolean;
}

/** The errors that prove that a party has not followed the protocol. */
const FAILED_CHECKS: readonly ErrorCode[] = ['PROTOCOL', 'EQUIVOCATION'];

/** The errors that come from this party, unless they name a peer. */
const OWN_ERRORS: readonly ErrorCode[] = ['BUG', 'FILE', 'INTERRUPTED', 'REJECTED', 'USAGE'];

export class Chooser {
  readonly #context: InitiatorContext;
  readonly #quorumTrackerContext: QuorumTrackerContext;
  readonly #announcer: Announcer;
  readonly #peers: PeerFacts;
  /** Called when the parties for a request have been chosen, or when that choice has been cleared. */
  readonly #changed: (own: OwnRequest) => void;
  /** For each peer, the number of consecutive requests that have failed because of it. */
  readonly #failures = new Map<PartyName, number>();
  /** The monotonic time of each peer's latest answer to any request. */
  readonly #heardAt = new Map<PartyName, number>();
  /** The monotonic times of each peer's latest losses. */
  readonly #lostAt = new Map<PartyName, readonly number[]>();
  readonly #holds = new WeakMap<OwnRequest, Hold>();

  constructor(
    context: InitiatorContext,
    announcer: Announcer,
    peers: PeerFacts,
    changed: (own: OwnRequest) => void,
  ) {
    const { self, store, clock, policyApprovals, fingerprintOf } = context;
    this.#context = context;
    this.#announcer = announcer;
    this.#peers = peers;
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
    const { clock, disks } = this.#context;
    const since = this.#lostAt.get(peer)?.at(-RESTARTS.count) ?? -Infinity;
    const keepsRestarting = clock.millis() < since + RESTARTS.windowMillis;
    const penalty = Math.max(
      this.#peers.isUnwell(peer) ? LAST_CHOICE_PENALTY : 0,
      DISK_PENALTIES[disks.conditionOf(peer)],
      keepsRestarting ? DISK_PENALTIES.slow : 0,
    );
    return (this.#failures.get(peer) ?? 0) + penalty;
  }

  countLoss(peer: PartyName): void {
    const times = [...(this.#lostAt.get(peer) ?? []), this.#context.clock.millis()];
    this.#lostAt.set(peer, times.slice(-RESTARTS.count));
  }

  holdOf(own: OwnRequest): Hold | undefined {
    return this.#holds.get(own);
  }

  /** Says which connected peers of the request's quorum count as down, and why. */
  troubleOf(own: OwnRequest): string | undefined {
    const texts = own.peers.flatMap((peer) => {
      const trouble = this.#troubleOf(own, peer);
      return trouble === undefined ? [] : troubleText(peer, trouble);
    });
    return texts.join(', and ') || undefined;
  }

  /** The peer is also put last for later requests, some of which must name their signers in advance. */
  countAsDown({ quorumTracker }: OwnRequest, peer: PartyName, trouble: Trouble): void {
    if (quorumTracker.troubleOf(peer) === undefined) this.#failed(peer);
    quorumTracker.noteTrouble(peer, trouble);
  }

  heardFrom(peer: PartyName): void {
    this.#heardAt.set(peer, this.#context.clock.millis());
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
    if (!quorumTracker.withheld.has(peer)) this.#failed(peer);
    quorumTracker.exclude(peer, withheld);
    own.headStart?.callOff();
    // The refusal is about this request, and must not end the others of its session.
    const isShared = own.groupSize > 1 && withheld.error.code === 'REJECTED';
    if (own.peers.includes(peer))
      own.group?.abort(
        isShared ? new BusyError(`${peer} has refused a request of the session`) : withheld.error,
      );
  }

  /**
   * Handles a failed attempt in which this party has not released its partial signature. Returns whether the
   * request gets another attempt.
   */
  tryAgain(own: OwnRequest, error: MpcError): boolean {
    const { self, disks, store } = this.#context;
    const { quorumTracker, peers, request } = own;
    const cheats = FAILED_CHECKS.includes(error.code) ? peers.filter((p) => error.culprits.includes(p)) : [];
    for (const peer of cheats) this.exclude(own, peer, { error, by: 'end' });
    if (cheats.length > 0) return true;
    const named = this.blame(own, error, true);
    const isOwn = OWN_ERRORS.includes(error.code) || freezesOf(store).isFrozen(request.facts.key ?? '');
    if (named.length === 0 && (isOwn || own.commitState !== 'uncommitted')) return false;
    // If time runs out at a peer first, this party sees only that the peer has given up.
    const isLate =
      error.code === 'TIMEOUT' ||
      (error.code === 'PEER_ABORTED' && [self, ...peers].some((name) => disks.conditionOf(name) !== 'ok'));
    const mayPass = own.isDurable && (isLate || error.code === 'PEER_LEFT');
    quorumTracker.putLast(
      named.length > 0 ? named : peers,
      mayPass ? undefined : request.participants.parties,
    );
    // A durable request can wait for the parties of another quorum to come back.
    return this.#moveOn(own) || mayPass || (own.isDurable && this.#moveOn(own, () => true));
  }

  /** Turns to another quorum than that of `peers`, which have held the request up, if there is one. */
  putLast(own: OwnRequest, peers: readonly PartyName[]): void {
    own.quorumTracker.putLast(peers);
    this.#moveOn(own);
  }

  /**
   * Called when an attempt must be repeated later. A peer can be busy for long, because a hanging request may
   * have reserved the rest of its daily limit.
   */
  deferred(own: OwnRequest, { culprits }: MpcError): void {
    const mayMove = !own.request.operation.exclusive && own.partialSignature === 'none';
    if (culprits.length > 0 && own.attempts >= BUSY_ATTEMPTS && mayMove) this.putLast(own, culprits);
  }

  /**
   * Called when a peer of the quorum has restarted. It keeps its place once, so that it can finish an
   * interrupted attempt. But a daemon with a full disk is back every few seconds, and never gets any further.
   */
  lost(own: OwnRequest, peer: PartyName): void {
    if (!own.isRunning && !this.#peers.answersAtOnce(peer)) return;
    own.quorumTracker.putLast([peer]);
    if (own.quorumTracker.keepsFailing(peer)) this.#failed(peer);
  }

  /** Turns to a quorum without `peer`, which has not reconnected in time, if there is one. */
  replaceAbsentPeer(own: OwnRequest, peer: PartyName): void {
    if (own.isApproved || !own.peers.includes(peer) || !this.#moveOn(own)) return;
    this.#failed(peer);
    this.consider(own);
  }

  #troubleOf({ quorumTracker }: OwnRequest, peer: PartyName): Trouble | undefined {
    return this.#context.disks.isStalled(peer) ? 'disk' : quorumTracker.troubleOf(peer);
  }

  #isWell(own: OwnRequest, peer: PartyName): boolean {
    return this.#context.isUp(peer) && this.#troubleOf(own, peer) === undefined;
  }

  /**
   * Proposes the best quorum of the peers that satisfy `isPresent`, if that is a new one. A running attempt
   * is aborted instead, and its request comes back here. Returns whether there is such a quorum.
   */
  #moveOn(own: OwnRequest, isPresent = (peer: PartyName) => this.#isWell(own, peer)): boolean {
    const { quorumTracker, request } = own;
    if (own.ending !== undefined || own.commitState === 'partial-released') return false;
    if (own.step !== 'waiting' && own.commitState !== 'uncommitted') return false;
    // The peers of an attempt with stored partial signatures may have released theirs, and then cannot sign
    // this request again. If one has, it says so when the next attempt begins, and the stored one is resumed.
    const earlier = own.partialSignature === 'none' ? [] : (own.cutOff ?? request).participants.parties;
    const without = (peers: readonly PartyName[]): ValidRequest | undefined =>
      quorumTracker.findQuorum((peer) => isPresent(peer) && !peers.includes(peer));
    const other = without(earlier) ?? without(quorumTracker.released);
    if (other === undefined || quorumTracker.hasFailed(other)) return false;
    if (other.participants.parties.join() === request.participants.parties.join()) return false;
    own.headStart?.callOff();
    if (own.step !== 'waiting') this.#callOff(own);
    else {
      // This leaves the stored partial signature on disk until the next attempt stores a new one. If the peer
      // comes back before that, the interrupted attempt can still be finished.
      own.abandonCutOff();
      own.choose(undefined);
      this.#changed(own);
      this.#propose(own, other);
    }
    return true;
  }

  /** A peer whose disk hangs does not notice the end of the session, and would keep its amounts reserved. */
  #callOff({ id, attemptNumber: attempt, peers, group, isRunning }: OwnRequest): void {
    const error = new BusyError('another quorum can sign sooner');
    group?.abort(error);
    for (const peer of isRunning ? peers : [])
      this.#context.post(peer, 'failed', { id, attempt, ...failureForPeer(error) });
  }

  /** A peer that should answer at once, and has answered no request for a while, counts as down. */
  #watchSilence(own: OwnRequest): void {
    const { clock, isUp } = this.#context;
    const silent = (): PartyName[] =>
      own.peers.filter(
        (peer) => !own.quorumTracker.hasAnswered(peer) && isUp(peer) && this.#peers.answersAtOnce(peer),
      );
    if (own.request.operation.name !== 'sign' || silent().length === 0) own.stopTimer('silent');
    else
      own.startTimer('silent', () =>
        clock.after(ABSENT_MILLIS, () => {
          own.stopTimer('silent');
          for (const peer of silent())
            if (clock.millis() >= (this.#heardAt.get(peer) ?? -Infinity) + ABSENT_MILLIS)
              this.countAsDown(own, peer, 'silence');
          this.consider(own);
        }),
      );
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
    const hasTrouble = own.peers.some((peer) => this.#troubleOf(own, peer) !== undefined);
    const keepsFailing = own.peers.some((peer) => own.quorumTracker.keepsFailing(peer));
    const hasMoved = (hasTrouble || keepsFailing) && this.#moveOn(own);
    const isHeldUp = hasTrouble && !hasMoved;
    // An attempt that has the key to itself would keep the healthy parties from signing.
    if (isHeldUp && own.mode === 'exclusive' && own.commitState !== 'partial-released')
      own.group?.abort(new BusyError('a party cannot go on for now'));
    if (own.step !== 'waiting' || own.ending !== undefined) return;
    const before = own.chosen;
    const mayRun = !isHeldUp || own.mode !== 'exclusive';
    if (before && mayRun && (own.cutOff ?? before) === before && own.quorumTracker.isApproved(before)) return;
    if (before !== undefined) own.choose(undefined);
    this.#holds.delete(own);
    let chosen = this.#hasProposal(own) && mayRun ? this.#choose(own, isLate) : undefined;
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
    this.#watchSilence(own);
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

  /**
   * Returns `error` with a hint that says why a signer was down, or names another quorum which could sign.
   */
  withHints(own: OwnRequest, error: MpcError): MpcError {
    const { self, isUp } = this.#context;
    const { request, quorumTracker } = own;
    const { sharing } = request.participants;
    if (request.facts.quorum === undefined || sharing === undefined) return error;
    const trouble = error.code === 'TIMEOUT' ? this.troubleOf(own) : undefined;
    if (trouble !== undefined)
      return new MpcError('TIMEOUT', error.message, {
        culprits: error.culprits,
        hint: `${trouble}: see \`ecdsa-mpc status\` there, and then ask again`,
      });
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
    // Waiting for an operator is no failure, so the request does not go back to a peer that was put last.
    const worst = peers.every((peer) => this.#isWell(own, peer))
      ? Math.max(...peers.map((peer) => quorumTracker.setbacksOf(peer)))
      : Infinity;
    const other = quorumTracker.approved(
      (peer) => this.#isWell(own, peer) && quorumTracker.setbacksOf(peer) <= worst,
    );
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
    const { self, store, decisions } = this.#context;
    if (operation.name !== 'sign' || decisions.ofApprovers.approvalsOf(id).length === 0) return [];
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
      quorumTracker.findQuorum(isUp) ?? (obstacle.by === 'end' ? quorumWithDisconnected : undefined);
    if (other !== undefined) {
      own.stopTimer('absent');
      this.#propose(own, other);
      return true;
    }
    if (mayWait && quorumWithDisconnected !== undefined)
      own.startTimer('absent', () =>
        clock.after(ABSENT_MILLIS, () => {
          if (own.ending === undefined && this.#hasProposal(own, false)) this.consider(own);
        }),
      );
    else own.end({ error: obstacle.error, state: END_STATE_BY_EXCLUSION[obstacle.by] });
    return false;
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
