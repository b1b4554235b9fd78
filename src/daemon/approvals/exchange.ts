/**
 * What the daemons tell each other about the approval policy and about people: which file is in force, changes that a peer has
 * missed, and new passkeys.
 */

import { fingerprintsIn } from '../../approvals/adoption.js';
import { parseAcceptedPolicy } from '../../approvals/parse.js';
import type { FirstUse } from '../../approvals/people.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import { Semaphore } from '../../core/condition.js';
import { type ErrorCode, MpcError, type PartyName } from '../../core/errors.js';
import type { TransportLogger } from '../../network/log.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import { PolicyOffers } from './offers.js';
import type { PolicyChange } from './stored-changes.js';

/** A change reaches all parties within such a time. Only then a difference is worth telling. */
const DIFFERENCE_MILLIS = 10_000;

/** Pause after each message of a peer that may be written to the disk. */
const PAUSE_MILLIS = 50;

/** What a peer has told of itself. */
export interface Greeting {
  readonly version: string;
  /** Hash of its approval policy, hex. */
  readonly policy?: string | undefined;
  /** Origin of its console. */
  readonly console?: string | undefined;
}

export interface ExchangeOptions {
  readonly context: Pick<
    DaemonContext,
    'self' | 'cluster' | 'policyApprovals' | 'isUp' | 'post' | 'emit' | 'clock' | 'signal'
  >;
  /** What this daemon tells of itself. */
  readonly version: string;
  /** The origin of this party's console under a policy. */
  readonly console?: ((policy: ApprovalPolicy | undefined) => string | undefined) | undefined;
  readonly logger: TransportLogger;
  /** Called when `isBehind(party)` has become false while this party's policy has stayed the same. */
  readonly caughtUp: (party: PartyName) => void;
}

export class ApprovalExchange {
  /** Grows whenever the rules or settings of this party or a peer may have changed. */
  rulesNumber = 0;
  readonly offers: PolicyOffers;
  readonly #options: ExchangeOptions;
  readonly #greetings = new Map<PartyName, Greeting>();
  /** One message of each peer at a time. */
  readonly #turns = new Map<PartyName, Semaphore>();
  /** The peers that have named another policy within the last {@link DIFFERENCE_MILLIS}. */
  readonly #differing = new Set<PartyName>();
  /** By peer: the hash of this party's policy, if no successor of it can come from that peer under its present greeting. */
  readonly #exhausted = new Map<PartyName, string | undefined>();
  /** The peers whose link is up. Their greetings follow. */
  readonly #linked = new Set<PartyName>();
  /** Whether the peers that are running may not have connected yet. */
  #isStarting = true;

  constructor(options: ExchangeOptions) {
    this.#options = options;
    this.offers = new PolicyOffers(options.context, this.#greetings);
    options.context.clock.after(DIFFERENCE_MILLIS, () =>
      this.#catchingUp(() => {
        this.#isStarting = false;
      }),
    );
    options.context.policyApprovals.changed = () => {
      this.rulesNumber += 1;
      for (const peer of this.#peersUp()) this.#greet(peer);
    };
  }

  /** What `peer` has told of itself, if its link is up. */
  greetingOf(peer: PartyName): Greeting | undefined {
    return this.#greetings.get(peer);
  }

  /** Origin of the console of `party`, as that party tells. */
  consoleOf(party: PartyName): string | undefined {
    const { context, console: own } = this.#options;
    return party === context.self
      ? own?.(context.policyApprovals.file.policy)
      : this.greetingOf(party)?.console;
  }

  /** Peers that have told of another approval policy than this party has, or of none. */
  otherAt(): readonly PartyName[] {
    const { policy } = this.#options.context.policyApprovals.file;
    return [...this.#greetings].filter(([, told]) => told.policy !== policy?.hash).map(([peer]) => peer);
  }

  /**
   * Whether this party may have missed a policy change that allows a request of `initiator`. It then denies
   * nothing. A peer's word alone holds up only that peer's requests, or others for some seconds.
   */
  isBehind(initiator: PartyName): boolean {
    const { self, cluster } = this.#options.context;
    if (this.#ownHash === undefined) return false;
    if ([initiator, ...this.#differing].some((peer) => this.#mayHaveSuccessor(peer))) return true;
    if (this.#isStarting && [...this.#linked].some((peer) => !this.#greetings.has(peer))) return true;
    const parties = partiesOf(cluster);
    const peers = parties.filter((peer) => peer !== self);
    const unconfirmed = peers.filter((peer) => !this.#greetings.has(peer) || this.#mayHaveSuccessor(peer));
    // A change needs more than half of all parties, so fewer peers cannot have made one without this party.
    if (2 * unconfirmed.length <= parties.length) return false;
    // A minority that can sign may run for days, and must still answer its callers.
    return this.#isStarting || unconfirmed.length === peers.length;
  }

  /** Whether `peer` has another policy, and may still send a successor of this party's. */
  #mayHaveSuccessor(peer: PartyName): boolean {
    const own = this.#options.context.policyApprovals.file.policy;
    const theirs = this.#greetings.get(peer)?.policy;
    if (own === undefined || theirs === undefined) return false;
    return theirs !== own.hash && theirs !== own.previous && this.#exhausted.get(peer) !== own.hash;
  }

  /** `peer` has no change to give that follows the policy with this hash. */
  noChangeAfter(peer: PartyName, hash: string | undefined): void {
    if (hash === this.#ownHash && this.#mayHaveSuccessor(peer))
      this.#catchingUp(() => this.#exhausted.set(peer, hash));
  }

  /** Runs `change`, and reports the initiators for whose requests this party is no longer behind. */
  #catchingUp(change: () => void): void {
    const { context, caughtUp } = this.#options;
    const behind = partiesOf(context.cluster).filter((party) => this.isBehind(party));
    change();
    for (const party of behind) if (!this.isBehind(party) && !context.signal.aborted) caughtUp(party);
  }

  get #ownHash(): string | undefined {
    return this.#options.context.policyApprovals.file.policy?.hash;
  }

  /** Parties whose consoles have another address than the approval policy says: no approval that is given there counts. */
  consolesElsewhere(): readonly PartyName[] {
    const { self, policyApprovals } = this.#options.context;
    const { policy } = policyApprovals.file;
    return [self, ...this.#greetings.keys()].filter((party) => {
      const origin = this.consoleOf(party);
      return policy && origin && ![policy, policy.next].some((site) => site?.consoles.get(party) === origin);
    });
  }

  linkUp(peer: PartyName): void {
    this.#linked.add(peer);
    this.#greet(peer);
    this.#tellEnrolments(peer);
  }

  lost(peer: PartyName): void {
    this.#catchingUp(() => {
      this.#linked.delete(peer);
      this.#greetings.delete(peer);
    });
    this.offers.lost(peer);
  }

  /** A person has used a new passkey at this party's console: tells all peers. Returns its fingerprint. */
  enrol(use: FirstUse): string {
    const { self, policyApprovals, post } = this.#options.context;
    const fingerprint = policyApprovals.enrol(self, use);
    for (const peer of this.#peersUp()) post(peer, 'enrolment', use);
    return fingerprint;
  }

  /** The proposal of the policy `text` was rejected, so its new passkeys lose their invitations. Tells all peers. */
  proposalRejected(text: string): void {
    const { policyApprovals, post } = this.#options.context;
    const fingerprints = fingerprintsIn(parseAcceptedPolicy(text, 'the rejected approval policy'));
    try {
      for (const use of policyApprovals.people.withdrawInvitations(new Set(fingerprints.keys())))
        for (const peer of this.#peersUp()) post(peer, 'enrolment', use);
    } catch (error) {
      // A full disk must not keep the rejection from ending its request.
      if (!(error instanceof MpcError)) throw error;
      this.#options.logger.warn({ reason: error.message }, 'the rejection of new passkeys was not stored');
    }
  }

  async greeted(peer: PartyName, told: ControlBody<'greeting'>): Promise<void> {
    const { policyApprovals, clock } = this.#options.context;
    const policy = told.policy === null ? undefined : toHex(told.policy);
    const before = this.#greetings.get(peer);
    const isNews = before?.policy !== policy;
    const { version } = told;
    this.rulesNumber += 1;
    this.#catchingUp(() => {
      if (isNews) this.#exhausted.delete(peer);
      this.#greetings.set(peer, { version, policy, console: told.console ?? undefined });
      if (policy === this.#ownHash || this.#differing.has(peer)) return;
      this.#differing.add(peer);
      clock.after(DIFFERENCE_MILLIS, () => this.#tellDifference(peer));
    });
    await this.#inTurn(peer, () => {
      // A peer can check an enrolment only under the policy that it names, or during a move.
      if (isNews && before !== undefined) this.#tellEnrolments(peer, policy);
      this.offers.send(peer);
      if (policy !== policyApprovals.file.policy?.hash) this.#bringTogether(peer, policy, isNews);
    });
  }

  enrolled(peer: PartyName, use: FirstUse): Promise<void> {
    const { policyApprovals } = this.#options.context;
    return this.#inTurn(peer, () => policyApprovals.enrol(peer, use));
  }

  missed(peer: PartyName, change: PolicyChange): Promise<void> {
    const { policyApprovals } = this.#options.context;
    return this.#inTurn(peer, () => {
      try {
        policyApprovals.takeMissed(peer, change);
      } catch (error) {
        this.noChangeAfter(peer, this.#ownHash);
        throw error;
      }
    });
  }

  /** Tells `peer` of this daemon. */
  #greet(peer: PartyName): void {
    const { context, version } = this.#options;
    const { file } = context.policyApprovals;
    context.post(peer, 'greeting', {
      version,
      policy: file.policy === undefined ? null : fromHex(file.policy.hash)!,
      console: this.consoleOf(context.self) ?? null,
    });
  }

  #tellEnrolments(peer: PartyName, policy?: string): void {
    const { post, policyApprovals } = this.#options.context;
    const isMoving = policy === this.#ownHash && policyApprovals.file.policy?.next !== undefined;
    for (const use of policyApprovals.people.usesHere)
      if (policy === undefined || isMoving || use.proof.policy === policy) post(peer, 'enrolment', use);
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
    const { post } = this.#options.context;
    const missed = policy && this.#changeFor(peer, policy);
    if (missed) post(peer, 'policy-change', missed);
    else if (policy !== undefined) post(peer, 'no-policy-change', { after: fromHex(policy)! });
    // A peer that is catching up names a new policy after each change, and need not be asked back each time.
    if (missed && policy === this.#greetings.get(peer)?.policy) this.noChangeAfter(peer, this.#ownHash);
    else if (isNews) this.#greet(peer);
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
    this.#catchingUp(() => this.#differing.delete(peer));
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
}

/** Codes of errors that say why something of a peer does not count. Others are this party's own. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set(['FORBIDDEN', 'DISAGREEMENT', 'CONFIG', 'USAGE']);
