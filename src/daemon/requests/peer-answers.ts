/** What peers say about the requests of this party, and what happens to these requests when a peer comes or goes. */

import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import { toldOf } from '../../protocol/session/blame.js';
import type { FinalEnd } from '../../storage/audit/begun-requests.js';
import { isByRules, reasonOf, refusalError } from '../approvals/why-not.js';
import { type ControlBody, failureAt, MAX_ATTEMPTS, MAX_REASON } from '../control-messages.js';
import type { Announcer } from './announcer.js';
import { ABSENT_MILLIS, type Chooser } from './chooser.js';
import { AT_ONCE_MILLIS } from './head-start.js';
import { BusyError } from './key-lock.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';
import { mayBeSigned, oldCopyHint } from './request-errors.js';
import { type Ending, type EndState, isEnd, stateAfter } from './states.js';
import { failureRecord, holdersOf } from './validate-request.js';

export class PeerAnswers {
  readonly #context: InitiatorContext;
  readonly #own: ReadonlyMap<string, OwnRequest>;
  readonly #announcer: Announcer;
  readonly #chooser: Chooser;
  /** The timers that wait for lost peers: one for each, however often it is lost. */
  readonly #absences = new Map<PartyName, Disposable>();
  /** The peers that have approved the last signing at once. */
  readonly #quick = new Set<PartyName>();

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

  /** Whether all peers have got the request, and are likely to approve it at once. */
  areQuick({ peers, notified }: OwnRequest): boolean {
    return peers.every((peer) => notified.has(peer) && this.#quick.has(peer));
  }

  /** The head start of the request has failed, or has waited in vain. The peers that have not answered are not quick. */
  wereSlow({ waitingFor }: OwnRequest): void {
    for (const peer of waitingFor) this.#quick.delete(peer);
  }

  /** `peer` can be reached, and may not know of requests that were made in the meantime. */
  linkUp(peer: PartyName): void {
    this.#absences.get(peer)?.[Symbol.dispose]();
    this.#absences.delete(peer);
    for (const own of this.#own.values()) {
      if (own.unrecalled?.has(peer)) this.#context.post(peer, 'recall', { id: own.id });
      // The peer may be the one that can take the place of another.
      for (const absent of own.peers) if (this.#isAway(absent)) this.#chooser.passOver(own, absent);
      this.#chooser.consider(own);
    }
    this.#announcer.linkUp(peer);
  }

  /** `peer` has restarted or is gone. It has to approve again. */
  lost(peer: PartyName, error: MpcError): void {
    this.#quick.delete(peer);
    const asked = [...this.#own.values()].filter(({ quorumTracker }) => quorumTracker.asked.has(peer));
    for (const own of asked) {
      own.losePeer(peer);
      own.headStart?.callOff();
      if (own.peers.includes(peer)) own.batch?.abort(error);
      // The peer has forgotten the approval of the lot.
      if (own.request.facts.lot !== undefined) own.endAfterAttempt({ error, state: 'failed' });
    }
    this.#announcer.lost(
      peer,
      asked.filter(({ quorumTracker }) => !quorumTracker.withheld.has(peer)),
    );
    for (const own of asked) this.#chooser.consider(own);
    if (asked.length === 0 || this.#absences.has(peer)) return;
    const timer = this.#context.clock.after(ABSENT_MILLIS, () => {
      this.#absences.delete(peer);
      if (!this.#context.isUp(peer)) for (const own of this.#own.values()) this.#chooser.passOver(own, peer);
    });
    this.#absences.set(peer, timer);
  }

  /** The disk of `peer` hangs, or works again. */
  diskChanged(peer: PartyName): void {
    this.#quick.delete(peer);
    for (const own of this.#own.values()) {
      if (!this.#context.disks.isStalled(peer)) this.#chooser.askAgain(own, peer);
      for (const absent of own.peers) if (this.#isAway(absent)) this.#chooser.passOver(own, absent);
      this.#chooser.consider(own);
    }
  }

  answer(from: PartyName, id: string, body: ControlBody<'answer'>): void {
    const { approved, reason, quorum, refusal = { type: 'operator', reason } } = body;
    const own = this.#own.get(id);
    if (!awaitsAnswer(own, from)) return;
    const { approvals, asked } = own.quorumTracker;
    // The peer drops its approval of an earlier proposal when it gets the present one.
    if (approved && quorum !== undefined && quorum.join() !== asked.get(from)?.facts.quorum?.join()) return;
    const approval = quorum ?? 'any';
    if (approved && String(approvals.get(from)) === String(approval)) return;
    this.#noteSpeed(own, from, approved);
    // An approver's own words come with the signed rejection.
    const told = refusal.type === 'person' ? { ...refusal, reason: '' } : refusal;
    const said = (approved ? legible(reason, MAX_REASON) : reasonOf(told)) || undefined;
    if (approved) own.quorumTracker.approve(from, approval);
    else
      this.#chooser.withhold(own, from, {
        error: refusalError(from, refusal, own.request),
        by: isByRules(refusal) ? 'rules' : 'others',
      });
    const { self: party, emit } = this.#context;
    const decision = approved ? 'approved' : 'rejected';
    // A peer that waits and approves in turn must not fill the output.
    if (!approved || own.quorumTracker.lapses <= MAX_ATTEMPTS)
      for (const tell of [own.caller.emit, emit])
        tell({ event: 'decision', party, id, peer: from, decision, reason: said });
    this.#chooser.consider(own);
  }

  /** The request `id` waits for approvers at `from`, which may have approved it before. */
  waits(from: PartyName, id: string): void {
    const own = this.#own.get(id);
    // Each key of a running batch operation is judged by itself.
    if (!awaitsAnswer(own, from) || (own.caller.runLot && own.isApproved)) return;
    this.#noteSpeed(own, from, false);
    own.quorumTracker.lacksApprovals(from);
    own.headStart?.callOff();
    if (own.peers.includes(from)) own.batch?.abort(new BusyError(`a request waits for approvers at ${from}`));
    this.#chooser.askAll(own);
    this.#chooser.consider(own);
  }

  /** `from` has reserved the key for the request `id`, or says why not. */
  reserved(from: PartyName, id: string, { turn, answer }: ControlBody<'reserved'>): void {
    const own = this.#own.get(id);
    if (!own?.reservedAt(from, turn)) return;
    if (answer === 'busy') own.batch?.abort(new BusyError(`another operation comes first at ${from}`));
    if (answer === 'unknown') own.batch?.abort(unknown(from));
    own.condition.changed();
  }

  /** An attempt has failed at `from`. */
  failed(from: PartyName, id: string, { attempt, ...told }: ControlBody<'failed'>): void {
    const own = this.#own.get(id);
    if (attempt !== own?.attemptNumber || !own.peers.includes(from)) return;
    if (own.isRunning) own.batch?.abort(failureAt(from, told));
    else own.headStart?.callOff();
  }

  /** The request `id` has ended at `from` for ever. */
  withdrawn(from: PartyName, id: string, { end, reason }: ControlBody<'withdrawn'>): void {
    const own = this.#own.get(id);
    if (own === undefined || !(own.notified.has(from) || own.unrecalled?.has(from))) return;
    const ending = own.unrecalled?.has(from) ? endingAfterRecall(own, from, end) : undefined;
    if (ending !== undefined) own.end(ending);
    else if (end === 'expired' || end === 'refused' || end === 'rejected')
      this.#chooser.withhold(own, from, {
        error: refusalError(from, { type: 'not-admitted', reason }, own.request),
        by: end === 'expired' ? 'time' : 'others',
      });
    else
      this.#chooser.withhold(own, from, { error: failureAt(from, { code: 'PEER_LEFT', reason }), by: 'end' });
    this.#chooser.consider(own);
  }

  /** The request `id` takes no room at `from` any more. */
  ended(from: PartyName, id: string): void {
    this.#announcer.ended(from, id);
  }

  /**
   * Asks all holders whether a resumed request has ended there. The request does not begin before they have answered, or have
   * stayed away for as long as a lost peer may. A holder that comes later is still asked.
   */
  recall(own: OwnRequest): void {
    const { self, isUp, post, clock } = this.#context;
    const holders = holdersOf(own.request, this.#context).filter((name) => name !== self);
    for (const peer of holders) if (isUp(peer)) post(peer, 'recall', { id: own.id });
    const timer = clock.after(ABSENT_MILLIS, () => {
      own.endRecall();
      for (const peer of own.peers) if (!isUp(peer)) this.#chooser.passOver(own, peer);
      this.#chooser.consider(own);
    });
    own.beginRecall(holders, timer);
  }

  /** `from` has told all that it knows of the end of the request `id`. */
  recalled(from: PartyName, id: string): void {
    const own = this.#own.get(id);
    if (!own?.recalledAt(from)) return;
    own.endRecall();
    this.#chooser.consider(own);
  }

  /** These lasting requests are open at `from`, which may have missed their ends. */
  pending(from: PartyName, { ids }: ControlBody<'pending'>): void {
    const { self, audit, post, partials } = this.#context;
    for (const bytes of ids) {
      const id = toHex(bytes);
      // An open request is sent again, perhaps when it has been resumed. Its end goes to every holder.
      if (audit.unfinished().has(id)) continue;
      const end = audit.begun(self).endOf(id);
      const state = end === undefined ? 'failed' : STATES[end];
      const told = { id: bytes, state, code: '', reason: `it ended while ${from} was away` };
      const parties = partials.lastQuorumOf(id);
      post(from, 'end', parties === undefined ? told : { ...told, parties });
    }
  }

  /** Tells the peers that know of a request, or may know of it, that it has ended. */
  tellEnd(own: OwnRequest, told: Omit<ControlBody<'end'>, 'id' | 'state'>): void {
    const { post } = this.#context;
    const { id, step: state } = own;
    invariant(isEnd(state), 'peers were told the end of an open request');
    const others = !own.lasts
      ? []
      : own.caller.isResumed
        ? this.#peersUp()
        : this.#peersUp().filter((peer) => own.quorumTracker.asked.has(peer));
    for (const peer of new Set([...own.notified, ...others])) post(peer, 'end', { id, state, ...told });
  }

  /** Ends a lasting request that is open in the audit log only. */
  giveUp(id: string, ending: Ending): void {
    const { error } = ending;
    const { audit, record, post } = this.#context;
    const logged = audit.unfinished().get(id);
    if (logged === undefined) return;
    const state = logged.isCommitted ? 'undecided' : stateAfter(error, ending);
    record(failureRecord(id, error, state));
    const told = { id: fromHex(id)!, state, code: error.code, reason: toldOf(error, MAX_REASON) };
    for (const peer of this.#peersUp()) post(peer, 'end', told);
  }

  /** Only requests that could have a head start count. */
  #noteSpeed({ request, quorumTracker, madeAt }: OwnRequest, peer: PartyName, isApproved: boolean): void {
    if (request.operation.together === undefined || quorumTracker.isToAll) return;
    if (isApproved && this.#context.clock.millis() - madeAt <= AT_ONCE_MILLIS) this.#quick.add(peer);
    else this.#quick.delete(peer);
  }

  #peersUp(): readonly PartyName[] {
    const { self, cluster, isUp } = this.#context;
    return partiesOf(cluster).filter((peer) => peer !== self && isUp(peer));
  }

  #isAway(peer: PartyName): boolean {
    return !this.#context.isUp(peer) && !this.#absences.has(peer);
  }
}

const awaitsAnswer = (own: OwnRequest | undefined, peer: PartyName): own is OwnRequest =>
  own?.notified.has(peer) === true &&
  own.quorumTracker.asked.has(peer) &&
  !own.quorumTracker.withheld.has(peer);

const STATES: Readonly<Record<FinalEnd, EndState>> = {
  done: 'done',
  signing: 'undecided',
  refused: 'rejected',
  rejected: 'rejected',
  cancelled: 'cancelled',
  expired: 'expired',
  failed: 'failed',
};

/**
 * What ends a resumed request when `peer` knows more of it than this party's folder does. A holder that has not heard of the end
 * could otherwise carry the request out once more.
 */
function endingAfterRecall({ request }: OwnRequest, peer: PartyName, end: FinalEnd): Ending | undefined {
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
