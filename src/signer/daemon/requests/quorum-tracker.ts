/**
 * Tracks, for one request of this party, which parties have been asked to approve it and how they have
 * answered. Each party is asked with a *proposal*: the request together with a suggested quorum. All
 * proposals have the same request id.
 *
 * If a party approves under its approval policy, the approval is valid for every quorum. If its operator or
 * approval hook approves, the approval is valid only for the proposed quorum.
 */
import { MpcError, type PartyName } from '../../../core/errors.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import type { KeyHolder } from '../../party/operation.js';
import type { Refusal } from '../approvals/refusal.js';
import { MAX_ATTEMPTS } from '../control-messages.js';
import type { Trouble } from '../not-now.js';
import { holdersOf, type ValidRequest, withDecoding, withParties } from '../validate-request.js';

/** The quorum for which a party has approved a request. */
export type ApprovalScope = readonly PartyName[] | 'any';

/** Why a party is excluded from a request. An excluded party (in `withheld`) is not chosen for a quorum. */
export interface PeerExclusion {
  readonly error: MpcError;
  /**
   * What has ended the request at the excluded party:
   *
   * - `rules`: the party's rules or settings refused the request.
   * - `others`: any other refusal, for example by the operator or an approver.
   * - `time`: the request expired at that party.
   * - `end`: the request had already ended there for another reason, or the party has failed a check of the
   *   protocol.
   */
  readonly by: 'rules' | 'others' | 'time' | 'end';
  readonly refusal?: Refusal['type'] | undefined;
}

export interface QuorumTrackerContext extends KeyHolder {
  readonly self: PartyName;
  readonly failuresOf: (peer: PartyName) => number;
}

/** What a failed attempt adds to a peer's rank for the same request. Only a freeze weighs more. */
const SETBACK = 2 ** 30;

const partiesIn = ({ participants }: ValidRequest): readonly PartyName[] => participants.parties;

export class QuorumTracker {
  #proposal: ValidRequest;
  /** The request as it was last decoded, with the holders that the key had at that time. */
  #decoded: ValidRequest;
  readonly #asked = new Map<PartyName, ValidRequest>();
  readonly #approvals = new Map<PartyName, ApprovalScope>();
  readonly #withheld = new Map<PartyName, PeerExclusion>();
  #lackingApprovals: readonly PartyName[] = [];
  /** The peers that have answered `not-now`, or nothing. Most requests never need this map. */
  #unready: Map<PartyName, Trouble> | undefined;
  /** For each peer, the number of attempts whose failure it may have caused. */
  #setbacks: Map<PartyName, number> | undefined;
  /** The quorums that are not proposed again while another is left, because they would fail again. */
  #failed: readonly (readonly PartyName[])[] = [];
  #released: readonly PartyName[] = [];
  #isToAll = false;
  #lapses = 0;
  readonly #context: QuorumTrackerContext;

  constructor(context: QuorumTrackerContext, request: ValidRequest) {
    this.#context = context;
    this.#proposal = request;
    this.#decoded = request;
    this.propose(request);
  }

  get proposal(): ValidRequest {
    return this.#proposal;
  }

  /**
   * The request with the key's former holders. Undefined unless the holders have changed and the current
   * proposal already uses the new holders.
   *
   * reviews.ts compares this copy with the stored key, and so notices the change. The current proposal would
   * hide the change, and some new holders would not be asked.
   */
  get forFormerHolders(): ValidRequest | undefined {
    const [then, now] = [this.#decoded, this.#proposal].map(
      ({ participants }) => participants.sharing?.policy,
    );
    const differ = then && now && then !== now && formatPolicy(then) !== formatPolicy(now);
    return differ ? this.#decoded : undefined;
  }

  /** The peers that have been asked, each with the proposal for that peer. */
  get asked(): ReadonlyMap<PartyName, ValidRequest> {
    return this.#asked;
  }

  get approvals(): ReadonlyMap<PartyName, ApprovalScope> {
    return this.#approvals;
  }

  get withheld(): ReadonlyMap<PartyName, PeerExclusion> {
    return this.#withheld;
  }

  /** The peers that have answered that they are waiting for approvers. */
  get lackingApprovals(): readonly PartyName[] {
    return this.#lackingApprovals;
  }

  /** The peers that have reported their partial signature as released in the stored attempt. */
  get released(): readonly PartyName[] {
    return this.#released;
  }

  /** How many times a peer has gone back to waiting after its approval or refusal. */
  get lapses(): number {
    return this.#lapses;
  }

  /** Whether the request is sent to every holder. */
  get isToAll(): boolean {
    return this.#isToAll;
  }

  /** The parties of the proposal that have not approved it. */
  get waitingFor(): readonly PartyName[] {
    return partiesIn(this.#proposal).filter((name) => !this.#hasApproved(name, this.#proposal));
  }

  /** If the proposal includes an excluded party, the reason why that party is excluded. */
  get obstacle(): PeerExclusion | undefined {
    if (this.#withheld.size === 0) return undefined;
    return [...this.#withheld].findLast(([name]) => partiesIn(this.#proposal).includes(name))?.[1];
  }

  troubleOf(peer: PartyName): Trouble | undefined {
    return this.#unready?.get(peer);
  }

  hasAnswered(peer: PartyName): boolean {
    return this.#approvals.has(peer) || this.#lackingApprovals.includes(peer) || !!this.troubleOf(peer);
  }

  noteTrouble(peer: PartyName, trouble: Trouble): void {
    if (this.#approvals.has(peer)) {
      this.#lapses += 1;
      this.putLast([peer]);
    }
    this.forgetAnswer(peer);
    this.#unready = new Map(this.#unready).set(peer, trouble);
  }

  /** Makes `suspects` the last choice. `quorum` is given if it would probably fail again. */
  putLast(suspects: readonly PartyName[], quorum?: readonly PartyName[]): void {
    this.#setbacks ??= new Map();
    for (const peer of suspects) this.#setbacks.set(peer, Math.min(this.setbacksOf(peer) + 1, MAX_ATTEMPTS));
    if (quorum !== undefined) this.#failed = [...this.#failed, quorum];
  }

  setbacksOf(peer: PartyName): number {
    return this.#setbacks?.get(peer) ?? 0;
  }

  /** A peer with a full disk is back every few seconds, and seems well in between. */
  keepsFailing(peer: PartyName): boolean {
    return this.setbacksOf(peer) > 1;
  }

  noteRelease(peer: PartyName): void {
    if (!this.#released.includes(peer)) this.#released = this.#released.concat(peer);
  }

  hasFailed(request: ValidRequest): boolean {
    return this.#failed.some((quorum) => quorum.join() === partiesIn(request).join());
  }

  /** A peer that has restarted has lost the request, and may have been repaired. */
  lost(peer: PartyName): void {
    this.forgetAnswer(peer);
    if (this.#failed.length > 0) this.#failed = this.#failed.filter((quorum) => !quorum.includes(peer));
  }

  approve(party: PartyName, scope: ApprovalScope): void {
    this.forgetAnswer(party);
    this.#approvals.set(party, scope);
  }

  lacksApprovals(peer: PartyName): void {
    if (this.#approvals.has(peer)) this.#lapses += 1;
    this.forgetAnswer(peer);
    this.#lackingApprovals = this.#lackingApprovals.concat(peer);
  }

  exclude(peer: PartyName, withheld: PeerExclusion): void {
    this.forgetAnswer(peer);
    // Do not overwrite an earlier refusal by this peer. A refusal also makes the running attempt fail, and
    // that attempt's error says less than the refusal.
    if (!this.#withheld.has(peer)) this.#withheld.set(peer, withheld);
  }

  /**
   * Ends the exclusion of `peer` if it has refused without judging the request, which did not fit its keys.
   * Returns whether it has. The number of tries is limited, so that a peer cannot fill the output.
   */
  readmit(peer: PartyName): boolean {
    const { refusal } = this.#withheld.get(peer) ?? {};
    if ((refusal !== 'not-holder' && refusal !== 'check') || this.#lapses >= MAX_ATTEMPTS) return false;
    this.#lapses += 1;
    return this.#withheld.delete(peer);
  }

  forgetAnswer(party: PartyName): void {
    this.#approvals.delete(party);
    this.#unready?.delete(party);
    if (this.#lackingApprovals.includes(party))
      this.#lackingApprovals = this.#lackingApprovals.filter((name) => name !== party);
  }

  redecode(decoded: ValidRequest): void {
    const before = this.#proposal;
    this.#proposal = withDecoding(before, decoded);
    this.#decoded = this.#proposal;
    for (const [peer, request] of this.#asked)
      this.#asked.set(peer, request === before ? this.#proposal : withDecoding(request, decoded));
  }

  /**
   * Replaces all proposals after the key's holders have changed. Throws if the new holders cannot form a
   * quorum for this request.
   */
  proposeAnew(isUp: (peer: PartyName) => boolean): void {
    const request = this.findQuorum(isUp) ?? this.findQuorum(() => true) ?? this.#proposal;
    request.operation.participants(request.content, { ...this.#context, isOpen: true });
    const holders = holdersOf(request, this.#context);
    for (const peer of [...this.#asked.keys()])
      if (holders.includes(peer) && this.#hasApproved(peer, request)) this.#asked.set(peer, request);
      else {
        this.#asked.delete(peer);
        this.forgetAnswer(peer);
      }
    this.propose(request);
    if (this.#isToAll) this.askAll(isUp);
  }

  /**
   * Makes `request` the current proposal. Returns the peers that still have to receive this proposal and
   * decide on it.
   */
  propose(request: ValidRequest): readonly PartyName[] {
    this.#proposal = request;
    const peers = partiesIn(request).filter((name) => {
      if (name === this.#context.self || this.#hasApproved(name, request)) return false;
      const before = this.#asked.get(name);
      return before === undefined || before.facts.quorum?.join() !== request.facts.quorum?.join();
    });
    for (const peer of peers) {
      this.#asked.set(peer, request);
      this.#approvals.delete(peer);
    }
    return peers;
  }

  /**
   * Adds all other holders to the asked peers. Each holder gets a proposal whose quorum includes that holder,
   * if the request allows such a quorum.
   */
  askAll(isUp: (peer: PartyName) => boolean): void {
    this.#isToAll = true;
    for (const peer of holdersOf(this.#proposal, this.#context)) {
      if (peer === this.#context.self || this.#asked.has(peer)) continue;
      const own = this.findQuorum((name) => name === peer || isUp(name), peer);
      this.#asked.set(peer, own !== undefined && partiesIn(own).includes(peer) ? own : this.#proposal);
    }
  }

  isApproved(request: ValidRequest): boolean {
    return partiesIn(request).every((name) => this.#hasApproved(name, request));
  }

  /**
   * Finds a quorum whose parties have all approved the request and are connected, and that has not failed.
   * Returns the request with that quorum, or undefined if there is none.
   */
  approved(isUp: (peer: PartyName) => boolean): ValidRequest | undefined {
    const { self } = this.#context;
    const proposed = [...this.#asked.values()].find(
      (request) =>
        this.isApproved(request) &&
        (request === this.#proposal || !this.hasFailed(request)) &&
        partiesIn(request).every((name) => name === self || isUp(name)),
    );
    if (proposed !== undefined) return proposed;
    const other = this.findQuorum((name) => this.#approvals.get(name) === 'any' && isUp(name));
    return other && this.hasFailed(other) ? undefined : other;
  }

  /**
   * Returns the request with a quorum whose parties satisfy `isPresent` and are not excluded. If possible,
   * the quorum includes the party `first`. Returns undefined if there is no such quorum, or if the requester
   * has fixed the quorum.
   */
  findQuorum(isPresent: (peer: PartyName) => boolean, first?: PartyName): ValidRequest | undefined {
    const { operation, content } = this.#proposal;
    const context = this.#context;
    const isUp = (peer: PartyName): boolean => !this.#withheld.has(peer) && isPresent(peer);
    const failuresOf = (peer: PartyName): number =>
      context.failuresOf(peer) +
      SETBACK * (this.setbacksOf(peer) + (this.troubleOf(peer) ? MAX_ATTEMPTS : 0));
    try {
      const parties = operation.choice?.choose(content, context, { ...context, isUp, failuresOf, first });
      return parties && withParties(context, this.#proposal, parties);
    } catch (error) {
      // The key may have been deleted or disabled in the meantime.
      if (error instanceof MpcError && error.code !== 'BUG') return undefined;
      throw error;
    }
  }

  #hasApproved(party: PartyName, { facts }: ValidRequest): boolean {
    const approval = this.#approvals.get(party);
    return approval === 'any' || (approval !== undefined && approval.join() === facts.quorum?.join());
  }
}
