/**
 * Handles the messages that peers send about this party's requests. Also updates these requests when a peer
 * connects or is lost. A peer is "lost" when it has restarted or has been unreachable for too long.
 */

import { fromHex, toHex } from '../../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import { SilenceError } from '../../../mpc/protocol/session/network.js';
import type { FinalEnd } from '../../storage/audit/begun-requests.js';
import { isOutdatedProposal } from '../../storage/audit/proposal.js';
import { dependsOnRules, reasonOf, refusalError } from '../approvals/refusal.js';
import { BusyError } from '../busy-error.js';
import { type ControlBody, errorFromPeer, MAX_ATTEMPTS, MAX_REASON } from '../control-messages.js';
import type { Delay } from '../not-now.js';
import { connectedPeers } from '../peer-states.js';
import { holdersOf } from '../validate-request.js';
import type { Announcer } from './announcer.js';
import { ABSENT_MILLIS, type Chooser } from './chooser.js';
import { AT_ONCE_MILLIS } from './head-start.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import {
  failureRecord,
  mayBeSigned,
  OUTDATED_PROPOSAL,
  oldCopyHint,
  reasonForPeers,
} from './request-errors.js';
import { type EndReason, type EndState, isEnd, NO_RECORD, stateAfter } from './states.js';

/** The time that the attempts with a lost peer get to end, before that peer is replaced. */
const ABORT_MILLIS = 250;

export class PeerAnswers {
  readonly #context: InitiatorContext;
  readonly #own: ReadonlyMap<string, OwnRequest>;
  readonly #announcer: Announcer;
  readonly #chooser: Chooser;
  /**
   * The timers that wait for lost peers to reconnect. Each peer has at most one, however often it is lost.
   */
  readonly #reconnectTimers = new Map<PartyName, Disposable>();
  /**
   * The *quick* peers: those that immediately approved the last signing request that they answered. If all
   * peers of a new signing request are quick, the request can get a *head start*: its signing begins before
   * the peers have approved.
   */
  readonly #quickPeers = new Set<PartyName>();
  /**
   * The peers that have asked for the end of an open request. Such a peer may have refused the request before
   * a restart, and is then not sent the request again.
   */
  readonly #awaitingEnd = new WeakMap<OwnRequest, Set<PartyName>>();

  constructor(
    context: InitiatorContext,
    own: ReadonlyMap<string, OwnRequest>,
    announcer: Announcer,
    chooser: Chooser,
  ) {
    this.#context = context;
    this.#own = own;
    this.#announcer = announcer;
    this.#chooser = chooser;
  }

  /**
   * Whether the request has been sent to all of its peers, and all of them are likely to approve it
   * immediately.
   */
  areQuick({ peers, notified }: OwnRequest): boolean {
    return peers.every((peer) => notified.has(peer) && this.#quickPeers.has(peer));
  }

  /**
   * Called when the head start of a request has failed or timed out. The peers that have not answered yet do
   * not count as quick any more.
   */
  wereSlow({ waitingFor }: OwnRequest): void {
    for (const peer of waitingFor) this.#quickPeers.delete(peer);
  }

  /** Called when `peer` has connected. Sends it the requests that were created while it was disconnected. */
  linkUp(peer: PartyName): void {
    this.#reconnectTimers.get(peer)?.[Symbol.dispose]();
    this.#reconnectTimers.delete(peer);
    for (const own of this.#own.values()) {
      if (own.unrecalled?.has(peer)) this.#context.post(peer, 'recall', { id: own.id });
      // The newly connected peer may be able to take the place of a peer that is still disconnected.
      for (const absent of own.peers)
        if (this.#isLongDisconnected(absent)) this.#chooser.replaceAbsentPeer(own, absent);
      this.#chooser.consider(own);
    }
    this.#announcer.linkUp(peer);
  }

  /**
   * Called when `peer` is lost. Discards the peer's approvals, so the peer has to approve the requests again.
   */
  lost(peer: PartyName, error: MpcError): void {
    this.#quickPeers.delete(peer);
    this.#chooser.countLoss(peer);
    const asked = [...this.#own.values()].filter(({ quorumTracker }) => quorumTracker.asked.has(peer));
    for (const own of asked) {
      own.losePeer(peer);
      own.headStart?.callOff();
      if (own.peers.includes(peer)) {
        this.#chooser.lost(own, peer);
        own.group?.abort(error);
      }
      // A request that is part of a batch operation (an operation on many keys) cannot continue. It depends
      // on the peer's approval of the batch operation, and that approval is gone.
      if (own.request.facts.lot !== undefined) own.endAfterAttempt({ error, state: 'failed' });
    }
    this.#announcer.lost(
      peer,
      asked.filter(({ quorumTracker }) => !quorumTracker.withheld.has(peer)),
    );
    for (const own of asked) this.#chooser.consider(own);
    if (asked.length === 0 || this.#reconnectTimers.has(peer)) return;
    // A peer that has said goodbye may be restarting. A silent one has already had its time to reconnect.
    this.#replaceAfter(error instanceof SilenceError ? ABORT_MILLIS : ABSENT_MILLIS, peer);
  }

  #replaceAfter(millis: number, peer: PartyName): void {
    const timer = this.#context.clock.after(millis, () => {
      this.#reconnectTimers.delete(peer);
      if (this.#context.isUp(peer)) return;
      for (const own of this.#own.values()) this.#chooser.replaceAbsentPeer(own, peer);
      // A request keeps its quorum until its aborted attempt has ended.
      if ([...this.#own.values()].some((own) => own.isApproved && own.peers.includes(peer)))
        this.#replaceAfter(ABORT_MILLIS, peer);
    });
    this.#reconnectTimers.set(peer, timer);
  }

  /**
   * Handles the message in which `peer` announces its shares. A replaced machine refuses every request until
   * a resharing gives it a share. It is then asked again, so that its console shows what approvers decide on.
   */
  sharesAnnounced(peer: PartyName, { isAnswer, keys }: ControlBody<'epochs'>): void {
    if (isAnswer) return;
    const held = new Set<string | undefined>(keys.map(({ key }) => toHex(key)));
    for (const own of this.#own.values()) {
      const { quorumTracker, request, ending, hasEnded } = own;
      if (!quorumTracker.isToAll || !held.has(request.facts.key) || ending || hasEnded) continue;
      if (!quorumTracker.readmit(peer)) continue;
      own.stopTimer('absent');
      if (quorumTracker.asked.has(peer)) this.#announcer.announce(own, peer);
      this.#chooser.consider(own);
    }
  }

  /** Called when the disk of `peer` starts to hang or works again. */
  diskChanged(peer: PartyName): void {
    this.#quickPeers.delete(peer);
    for (const own of this.#own.values()) {
      for (const absent of own.peers)
        if (this.#isLongDisconnected(absent)) this.#chooser.replaceAbsentPeer(own, absent);
      this.#chooser.consider(own);
    }
  }

  answer(from: PartyName, id: string, body: ControlBody<'answer'>): void {
    const { approved, reason, quorum, refusal = { type: 'operator', reason } } = body;
    const own = this.#own.get(id);
    if (!awaitsAnswer(own, from)) return;
    this.#chooser.heardFrom(from);
    const { approvals, asked } = own.quorumTracker;
    // Ignore an approval that is for a quorum that was proposed earlier. The peer will discard that approval
    // too, when it receives the current proposal.
    if (approved && quorum !== undefined && quorum.join() !== asked.get(from)?.facts.quorum?.join()) return;
    const approval = quorum ?? 'any';
    if (approved && String(approvals.get(from)) === String(approval)) return;
    this.#noteSpeed(own, from, approved);
    // If an approver has rejected the request, drop the reason that the peer gives. The approver's own words
    // arrive separately, in the rejection that the approver has signed.
    const report = refusal.type === 'person' ? { ...refusal, reason: '' } : refusal;
    const reasonText = (approved ? legible(reason, MAX_REASON) : reasonOf(report)) || undefined;
    if (approved) own.quorumTracker.approve(from, approval);
    else
      this.#chooser.exclude(own, from, {
        error: refusalError(from, refusal, own.request),
        by: dependsOnRules(refusal) ? 'rules' : 'others',
        refusal: refusal.type,
      });
    const { self: party, emit } = this.#context;
    const decision = approved ? 'approved' : 'rejected';
    // Limit the number of `decision` events for approvals. Otherwise a peer could fill the output by
    // switching back and forth between waiting and approving.
    if (!approved || own.quorumTracker.lapses <= MAX_ATTEMPTS)
      for (const tell of [own.caller.emit, emit])
        tell({ event: 'decision', party, id, peer: from, decision, reason: reasonText });
    this.#chooser.consider(own);
  }

  /**
   * Handles the report that the peer `from` is waiting for its approvers to decide on the request `id`, or
   * for the end of a `delay`. If `from` has approved the request before, that approval is discarded.
   */
  waits(from: PartyName, id: string, delay?: Delay): void {
    const own = this.#own.get(id);
    // Ignore the report for a batch operation that is already running. From then on, the peer decides on each
    // key's request separately.
    if (!awaitsAnswer(own, from) || (own.caller.runBatchOperation && own.isApproved)) return;
    this.#chooser.heardFrom(from);
    this.#noteSpeed(own, from, false);
    if (delay === undefined) own.quorumTracker.lacksApprovals(from);
    else this.#chooser.countAsDown(own, from, delay);
    own.headStart?.callOff();
    if (own.peers.includes(from)) own.group?.abort(new BusyError(`a request waits at ${from}`));
    if (delay === undefined) this.#chooser.askAll(own);
    this.#chooser.consider(own);
  }

  /** Handles the report that the delay at `from` is over, and that it now decides on the request `id`. */
  delayEnded(from: PartyName, id: string): void {
    const own = this.#own.get(id);
    if (own?.quorumTracker.troubleOf(from) === undefined) return;
    own.quorumTracker.forgetAnswer(from);
    this.#chooser.consider(own);
  }

  /**
   * Handles the answer of `from`, which was asked to reserve the key for exclusive use by the request `id`.
   */
  reserved(from: PartyName, id: string, { turn, answer }: ControlBody<'reserved'>): void {
    const own = this.#own.get(id);
    if (!own?.reservedAt(from, turn)) return;
    if (answer === 'busy') own.group?.abort(new BusyError(`another operation comes first at ${from}`));
    if (answer === 'unknown') own.group?.abort(unknown(from));
    own.condition.changed();
  }

  failed(from: PartyName, id: string, { attempt, ...report }: ControlBody<'failed'>): void {
    const own = this.#own.get(id);
    if (attempt !== own?.attemptNumber || !own.peers.includes(from)) return;
    if (own.isRunning) own.group?.abort(errorFromPeer(from, report));
    else own.headStart?.callOff();
  }

  /**
   * Handles the report that the request `id` has reached a final state at `from`. That peer will never take
   * part in the request again.
   */
  withdrawn(from: PartyName, id: string, { end, reason }: ControlBody<'withdrawn'>): void {
    const own = this.#own.get(id);
    if (own === undefined || !(own.notified.has(from) || own.unrecalled?.has(from))) return;
    const ending = own.unrecalled?.has(from) ? endingAfterRecall(own, from, end) : undefined;
    if (ending !== undefined) own.end(ending);
    else if (end === 'expired' || end === 'refused' || end === 'rejected')
      this.#chooser.exclude(own, from, {
        error: refusalError(from, { type: 'not-admitted', reason }, own.request),
        by: end === 'expired' ? 'time' : 'others',
      });
    else
      this.#chooser.exclude(own, from, {
        error: errorFromPeer(from, { code: 'PEER_LEFT', reason }),
        by: 'end',
      });
    this.#chooser.consider(own);
  }

  /**
   * Handles the report that the request `id` is over at `from`. This party may have only a limited number of
   * requests open at each peer, so the report makes room for another request.
   */
  ended(from: PartyName, id: string): void {
    this.#announcer.ended(from, id);
  }

  /**
   * Called when this party resumes a durable request after a restart. Asks the other holders whether the
   * request has already ended there (the message `recall`). The request waits until all holders have
   * answered, or {@link ABSENT_MILLIS} have passed. A holder that connects later is still asked.
   */
  recall(own: OwnRequest): void {
    const { self, isUp, post, clock } = this.#context;
    const holders = holdersOf(own.request, this.#context).filter((name) => name !== self);
    for (const peer of holders) if (isUp(peer)) post(peer, 'recall', { id: own.id });
    const timer = clock.after(ABSENT_MILLIS, () => {
      own.endRecall();
      for (const peer of own.peers) if (!isUp(peer)) this.#chooser.replaceAbsentPeer(own, peer);
      this.#chooser.consider(own);
    });
    own.beginRecall(holders, timer);
  }

  /** Handles the `recalled` message, which means that `from` has finished answering `recall`. */
  recalled(from: PartyName, id: string): void {
    const own = this.#own.get(id);
    if (!own?.recalledAt(from)) return;
    own.endRecall();
    this.#chooser.consider(own);
  }

  /**
   * Handles the message `pending`, in which the peer `from` lists this party's requests whose ends it has not
   * heard of. If one of them has already ended here, sends its final state to the peer. `endOf` returns that
   * state, if this party still knows it.
   */
  pending(
    from: PartyName,
    { ids }: ControlBody<'pending'>,
    endOf: (id: string) => EndState | undefined,
  ): void {
    const { self, audit, post, partials } = this.#context;
    for (const bytes of ids) {
      const id = toHex(bytes);
      const own = this.#own.get(id);
      if (own !== undefined) this.#awaitingEnd.set(own, (this.#awaitingEnd.get(own) ?? new Set()).add(from));
      // A request that is still open here needs no answer yet. The peer will be told when the request ends.
      if (audit.unfinished().has(id)) continue;
      const end = endOf(id);
      const state = end ?? 'failed';
      const code = end === undefined ? NO_RECORD : '';
      const isOutdated = isOutdatedProposal(audit.begun(self).refusals.get(id) ?? {});
      const reason = isOutdated ? OUTDATED_PROPOSAL : `it ended while ${from} was away`;
      const report = { id: bytes, state, code, reason };
      const parties = partials.lastQuorumOf(id);
      post(from, 'end', parties === undefined ? report : { ...report, parties });
    }
  }

  /**
   * Sends the final state of a request to all peers that have received the request, or may have received it.
   */
  reportEnd(own: OwnRequest, report: Omit<ControlBody<'end'>, 'id' | 'state'>): void {
    const { post } = this.#context;
    const { id, step: state } = own;
    invariant(isEnd(state), 'peers were told the end of an open request');
    const others = connectedPeers(this.#context).filter(
      (peer) =>
        (own.isDurable && (own.caller.isResumed || own.quorumTracker.asked.has(peer))) ||
        this.#awaitingEnd.get(own)?.has(peer),
    );
    for (const peer of new Set([...own.notified, ...others])) post(peer, 'end', { id, state, ...report });
  }

  /** Ends a durable request that is open only in the audit log, and not in memory. */
  giveUp(id: string, ending: EndReason): void {
    const { error } = ending;
    const { audit, record, post } = this.#context;
    const logged = audit.unfinished().get(id);
    if (logged === undefined) return;
    const state = logged.commitState !== 'uncommitted' ? 'undecided' : stateAfter(error, ending);
    record(failureRecord(id, error, state));
    const reason = reasonForPeers(logged.request.operation, state, error);
    const report = {
      id: fromHex(id)!,
      state: this.#context.rows.isUsed(id) ? 'done' : state,
      code: error.code,
      reason,
    } as const;
    for (const peer of connectedPeers(this.#context)) post(peer, 'end', report);
  }

  /**
   * Records whether `peer` has approved the request immediately. Ignores requests that never get a head
   * start: operations other than signing, and requests that wait for approvers.
   */
  #noteSpeed({ request, quorumTracker, madeAt }: OwnRequest, peer: PartyName, isApproved: boolean): void {
    if (request.operation.together === undefined || quorumTracker.isToAll) return;
    if (isApproved && this.#context.clock.millis() - madeAt <= AT_ONCE_MILLIS) this.#quickPeers.add(peer);
    else this.#quickPeers.delete(peer);
  }

  #isLongDisconnected(peer: PartyName): boolean {
    return !this.#context.isUp(peer) && !this.#reconnectTimers.has(peer);
  }
}

const awaitsAnswer = (own: OwnRequest | undefined, peer: PartyName): own is OwnRequest =>
  own?.notified.has(peer) === true &&
  own.quorumTracker.asked.has(peer) &&
  !own.quorumTracker.withheld.has(peer);

/**
 * Evaluates the answer of `peer` to `recall`. Returns a reason to end the request if the peer reports that it
 * was cancelled, is done, or may have been signed. Otherwise returns undefined.
 *
 * This party may have forgotten that outcome, for example if its state folder is an old copy. If the request
 * continued, it could be executed a second time, with another holder that does not know the outcome either.
 */
function endingAfterRecall({ request }: OwnRequest, peer: PartyName, end: FinalEnd): EndReason | undefined {
  const hint = oldCopyHint(request.from, peer);
  if (end === 'cancelled')
    return {
      error: new MpcError('INTERRUPTED', `${peer} says that the request was cancelled`, { hint }),
      state: 'cancelled',
    };
  if (end !== 'done' && end !== 'signing') return undefined;
  return request.operation.name === 'sign'
    ? mayBeSigned(request, peer)
    : {
        error: new MpcError('UNDECIDED', `${peer} says that the request was done`, {
          hint: `the change may have been made just before ${request.from} was killed: see \`ecdsa-mpc keys\` before you ask again`,
        }),
        state: 'undecided',
      };
}

const unknown = (peer: PartyName): MpcError =>
  new MpcError('PEER_ABORTED', `${peer} does not take part in the request, or no longer`, {
    culprits: [peer],
    hint: `see the audit log of ${peer}`,
  });
