/**
 * What the daemons tell each other about the approval policy and about people: which file is in force, changes that a peer has
 * missed, new passkeys, suspensions, and what people have decided. Decisions on a request go through its initiator to all who
 * know of it. A rejection also goes to every holder directly: rejections.ts.
 */

import type { PersonalApproval } from '../../approvals/assertion.js';
import type { FirstUse } from '../../approvals/people.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import { Semaphore } from '../../core/condition.js';
import { asMpcError, type ErrorCode, MpcError, type PartyName } from '../../core/errors.js';
import type { TransportLogger } from '../../network/log.js';
import { requestId } from '../../storage/audit/request-id.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import type { Initiator } from '../requests/initiator.js';
import type { Participant } from '../requests/participant.js';
import { holdersOf } from '../requests/validate-request.js';
import { PolicyOffers } from './offers.js';
import type { PolicyChange } from './policy-file.js';
import { Rejections } from './rejections.js';

/** A change reaches all parties within such a time. Only then a difference is worth telling. */
const DIFFERENCE_MILLIS = 10_000;

/** Pause after each message of a peer that may be written to the disk. */
const PAUSE_MILLIS = 50;

/**
 * A peer could fill the log by suspending and lifting in turn. So many of its changes are taken at once, and then one in each
 * such time. A suspension never waits; a lifting does.
 */
const SUSPENSION_BURST = 32;
const SUSPENSION_MILLIS = 60_000;

/** What a peer has told of itself. */
export interface Greeting {
  readonly version: string;
  /** Hash of its approval policy, hex. */
  readonly policy?: string | undefined;
  /** Origin of its console. */
  readonly console?: string | undefined;
  /** People whom the peer suspends. */
  readonly suspended: readonly string[];
}

export interface ExchangeOptions {
  readonly context: Pick<
    DaemonContext,
    | 'self'
    | 'cluster'
    | 'policyApprovals'
    | 'isUp'
    | 'post'
    | 'emit'
    | 'clock'
    | 'signal'
    | 'audit'
    | 'record'
    | 'journal'
    | 'store'
  >;
  readonly initiator: Initiator;
  readonly participant: Participant;
  /** What this daemon tells of itself. */
  readonly version: string;
  readonly console?: string | undefined;
  readonly logger: TransportLogger;
}

export class ApprovalExchange {
  /** Grows whenever the rules or settings of this party or a peer may have changed. */
  rulesNumber = 0;
  readonly rejections: Rejections;
  readonly offers: PolicyOffers;
  readonly #options: ExchangeOptions;
  readonly #greetings = new Map<PartyName, Greeting>();
  readonly #ungreeted = new Set<PartyName>();
  /** One message of each peer at a time. */
  readonly #turns = new Map<PartyName, Semaphore>();
  /** Peers with another file, of which the user is to be told. */
  readonly #differing = new Set<PartyName>();
  /** When each peer has its whole burst of changes of suspensions again, in milliseconds of the clock. */
  readonly #restedAt = new Map<PartyName, number>();
  /** Peers whose changes wait for that. */
  readonly #behind = new Set<PartyName>();

  constructor(options: ExchangeOptions) {
    this.#options = options;
    this.rejections = new Rejections(options.context, options.participant.dormant);
    this.offers = new PolicyOffers(options.context, this.#greetings);
    options.context.policyApprovals.changed = () => {
      this.rulesNumber += 1;
      for (const peer of this.#peersUp()) this.#greet(peer);
      for (const peer of this.#greetings.keys()) this.#follow(peer);
    };
  }

  /** What `peer` has told of itself, if its link is up. */
  greetingOf(peer: PartyName): Greeting | undefined {
    return this.#greetings.get(peer);
  }

  /** Origin of the console of `party`, as that party tells. */
  consoleOf(party: PartyName): string | undefined {
    const { context, console: own } = this.#options;
    return party === context.self ? own : this.greetingOf(party)?.console;
  }

  /** Peers that have told of another approval policy than this party has, or of none. */
  otherAt(): readonly PartyName[] {
    const { policy } = this.#options.context.policyApprovals.file;
    return [...this.#greetings].filter(([, told]) => told.policy !== policy?.hash).map(([peer]) => peer);
  }

  /** Parties whose consoles have another address than the approval policy says: no approval that is given there counts. */
  consolesElsewhere(): readonly PartyName[] {
    const { context, console: own } = this.#options;
    const { policy } = context.policyApprovals.file;
    const told = Array.from(this.#greetings, ([peer, greeting]) => [peer, greeting.console] as const);
    return [[context.self, own] as const, ...told]
      .filter(([party, origin]) => policy && origin !== undefined && policy.consoles.get(party) !== origin)
      .map(([party]) => party);
  }

  linkUp(peer: PartyName): void {
    this.#ungreeted.delete(peer);
    this.#greet(peer);
    this.rejections.sendAgain(peer);
    this.#tellEnrolments(peer);
  }

  lost(peer: PartyName): void {
    this.#greetings.delete(peer);
    this.offers.lost(peer);
  }

  /**
   * Takes what a person has decided on the request `id` at this party's console, and tells all who take part in it. Throws
   * `FORBIDDEN` when it does not count, `USAGE` when there is no such request, or when it is too late to reject it.
   */
  decide(id: string, approval: PersonalApproval): void {
    this.#take(id, approval, this.#options.context.self);
  }

  /** A person has rejected a request at the console of `peer`. This party may not know the request. */
  rejected(peer: PartyName, message: ControlBody<'rejection'>): void {
    const { initiator, participant } = this.#options;
    const id = requestId(message.request);
    const open = initiator.find(id) ?? participant.find(id);
    if (message.approval.decision !== 'rejected') return;
    this.#takeIf(peer, () => {
      if (open === undefined) return this.rejections.store(peer, message);
      // Once this party's share has left, the rejection changes nothing, and need not come again.
      if (open.isReleased) this.rejections.acknowledge(peer, id);
      this.#take(id, message.approval, peer);
      this.rejections.acknowledge(peer, id);
    });
  }

  /** A person has used a new passkey at this party's console: tells all peers. Returns its fingerprint. */
  enrol(use: FirstUse): string {
    const { self, policyApprovals, post } = this.#options.context;
    const fingerprint = policyApprovals.enrol(self, use);
    for (const peer of this.#peersUp()) post(peer, 'enrolment', use);
    return fingerprint;
  }

  async greeted(peer: PartyName, told: ControlBody<'greeting'>): Promise<void> {
    const { policyApprovals } = this.#options.context;
    const policy = told.policy === null ? undefined : toHex(told.policy);
    const before = this.#greetings.get(peer);
    const isNews = before?.policy !== policy;
    const { version, suspended } = told;
    this.rulesNumber += 1;
    this.#greetings.set(peer, { version, policy, console: told.console ?? undefined, suspended });
    this.#follow(peer);
    await this.#inTurn(peer, () => {
      // The peer may not have been able to check a rejection by the file that it had.
      if (isNews) this.rejections.sendAgain(peer);
      // Without a file the peer could not check enrolments.
      if (isNews && before !== undefined && before.policy === undefined) this.#tellEnrolments(peer);
      this.offers.send(peer);
      if (policy !== policyApprovals.file.policy?.hash) this.#bringTogether(peer, policy, isNews);
    });
  }

  /** `peer` tells what people have decided. Those after the first that does not count are not looked at. */
  decided(peer: PartyName, id: string, approvals: readonly PersonalApproval[]): void {
    const { initiator, participant } = this.#options;
    const own = initiator.find(id);
    const isKnown =
      own === undefined
        ? participant.find(id)?.request.from === peer
        : own.canvass.asked.has(peer) || own.caller.isResumed;
    const rejection = approvals.find(({ decision }) => decision === 'rejected');
    if (rejection !== undefined && (own ?? participant.find(id)) === undefined)
      this.#takeIf(peer, () => this.rejections.storeLogged(id, rejection));
    if (!isKnown) return;
    this.#takeIf(peer, () => {
      for (const approval of approvals) this.#take(id, approval, peer);
    });
  }

  enrolled(peer: PartyName, use: FirstUse): Promise<void> {
    const { policyApprovals } = this.#options.context;
    return this.#inTurn(peer, () => policyApprovals.enrol(peer, use));
  }

  missed(peer: PartyName, change: PolicyChange): Promise<void> {
    const { policyApprovals } = this.#options.context;
    return this.#inTurn(peer, () => policyApprovals.takeMissed(peer, change));
  }

  /** Tells `peer` of this daemon. */
  /** `peer` gets no greeting until {@link linkUp}: a recovered party would lift the suspensions that it has forgotten. */
  holdGreetings(peer: PartyName): void {
    this.#ungreeted.add(peer);
  }

  #greet(peer: PartyName): void {
    if (this.#ungreeted.has(peer)) return;
    const { context, version, console: origin } = this.#options;
    const { file, people } = context.policyApprovals;
    context.post(peer, 'greeting', {
      version,
      policy: file.policy === undefined ? null : fromHex(file.policy.hash)!,
      console: origin ?? null,
      suspended: [...people.suspendedHere],
    });
  }

  #tellEnrolments(peer: PartyName): void {
    const { post, policyApprovals } = this.#options.context;
    for (const use of policyApprovals.people.usesHere) post(peer, 'enrolment', use);
  }

  /** Puts in force whom `peer` suspends. */
  #follow(peer: PartyName): void {
    const { policyApprovals, clock } = this.#options.context;
    const { policy } = policyApprovals.file;
    const told = this.#greetings.get(peer);
    if (policy === undefined || told === undefined) return;
    // Under another file the peer leaves out whom that file does not name. This lifts nothing here.
    const isSame = told.policy === policy.hash;
    const now = clock.millis();
    const restedAt = Math.max(this.#restedAt.get(peer) ?? now, now);
    const room = isSame ? SUSPENSION_BURST - Math.ceil((restedAt - now) / SUSPENSION_MILLIS) : 0;
    const { records, isBehind } = policyApprovals.follow(peer, told.suspended, room);
    this.#restedAt.set(peer, restedAt + records.length * SUSPENSION_MILLIS);
    if (!isSame || !isBehind || this.#behind.has(peer)) return;
    this.#behind.add(peer);
    clock.after(SUSPENSION_MILLIS, () => this.#catchUp(peer));
  }

  #catchUp(peer: PartyName): void {
    const { context, logger } = this.#options;
    this.#behind.delete(peer);
    try {
      if (!context.signal.aborted) this.#follow(peer);
    } catch (error) {
      logger.warn({ peer, reason: asMpcError(error).message }, 'a lifted suspension is not stored');
    }
  }

  #peersUp(): readonly PartyName[] {
    const { self, cluster, isUp } = this.#options.context;
    return partiesOf(cluster).filter((peer) => peer !== self && isUp(peer));
  }

  /**
   * `peer` has another file. Gives it the change that it has missed, if this party knows it. Otherwise tells it once more which
   * file is in force here: it may know what this party has missed.
   */
  #bringTogether(peer: PartyName, policy: string | undefined, isNews: boolean): void {
    const { post, clock } = this.#options.context;
    const missed = policy && this.#changeFor(peer, policy);
    if (missed) post(peer, 'policy-change', missed);
    else if (isNews) this.#greet(peer);
    if (this.#differing.has(peer)) return;
    this.#differing.add(peer);
    clock.after(DIFFERENCE_MILLIS, () => this.#tellDifference(peer));
  }

  /** The change that `peer` has missed. One that cannot be read is no reason to end: other parties have it, too. */
  #changeFor(peer: PartyName, policy: string): PolicyChange | undefined {
    try {
      return this.#options.context.policyApprovals.file.changeAfter(policy);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      const reason = `${error.message}: ${error.hint}`;
      this.#options.logger.warn({ peer, reason }, 'a peer does not get the approval policy from here');
      return undefined;
    }
  }

  /** Tells the user if `peer` still has another file. */
  #tellDifference(peer: PartyName): void {
    const { self, emit } = this.#options.context;
    this.#differing.delete(peer);
    if (!this.otherAt().includes(peer)) return;
    emit({ event: 'approval-policy-differs', party: self, peer, hash: this.#greetings.get(peer)?.policy });
  }

  /** Takes what a peer has sent, when its earlier messages have been taken: a flood of them must not keep the disk busy. */
  async #inTurn(peer: PartyName, take: () => void): Promise<void> {
    const { clock, signal } = this.#options.context;
    const turns = this.#turns.get(peer) ?? new Semaphore(1);
    this.#turns.set(peer, turns);
    const turn = await turns.enter(signal).catch(() => undefined);
    // The daemon has ended.
    if (turn === undefined) return;
    clock.after(PAUSE_MILLIS, () => turn[Symbol.dispose]());
    this.#takeIf(peer, take);
  }

  /** Takes what a peer has sent. What does not hold is told in the log, and dropped. */
  #takeIf(peer: PartyName, take: () => void): void {
    try {
      take();
    } catch (error) {
      const isRefusal = error instanceof MpcError && REFUSALS.has(error.code);
      if (!isRefusal && !(error instanceof UndecodableError)) throw error;
      this.#options.logger.warn(
        { peer, reason: error.message },
        "ignored a peer's message about approvals or people",
      );
    }
  }

  /** Checks a decision that `sender` has brought, and passes it on. Ends the request if it is a rejection. */
  #take(id: string, approval: PersonalApproval, sender: PartyName): void {
    const { context, initiator, participant } = this.#options;
    const { self, policyApprovals, post } = context;
    const [own, other] = [initiator.find(id), participant.find(id)];
    const from = other?.request.from;
    const isRejection = approval.decision === 'rejected';
    const isNew = policyApprovals.add(id, approval);
    // The log keeps a rejection only of a request that it has.
    if (isNew && isRejection && other?.step === 'received') {
      const isLogged = context.audit.unfinished().has(id);
      participant.record(id);
      if (!isLogged) context.record({ event: 'approval', id, ...approval });
    }
    if (isNew) {
      initiator.passOn(id, [approval], sender);
      // Before the answer: by that alone the initiator would ask another quorum.
      if (from !== undefined && from !== sender)
        post(from, 'approvals', { id: fromHex(id)!, approvals: [approval] });
    }
    if (!isRejection) return;
    const valid = own?.request ?? other?.valid;
    const request = valid ?? other?.request;
    if (sender === self && request !== undefined)
      this.rejections.spread(
        request,
        valid ? holdersOf(valid, context) : partiesOf(context.cluster),
        approval,
      );
    if (own !== undefined) initiator.refuse(id, approval);
    // The initiator of a change ends it, unless it knows of a suspension that is still on its way here. Meanwhile the
    // rejection keeps this party from taking part.
    else if (sender === from || !policyApprovals.isChange(id)) participant.refuse(id, approval);
  }
}

/** Codes of errors that say why something of a peer does not count. Others are this party's own. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set(['FORBIDDEN', 'DISAGREEMENT', 'CONFIG', 'USAGE']);
