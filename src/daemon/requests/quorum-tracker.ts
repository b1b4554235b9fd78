/**
 * Who is asked for one request of this party, and who has answered. The request keeps its id whichever parties carry it out.
 * An approval by the approval policy holds for every quorum. An operator or a program approves the proposed quorum only.
 */
import { MpcError, type PartyName } from '../../core/errors.js';
import { formatPolicy } from '../../crypto/access/policy.js';
import type { KeyHolder } from '../../party/operations/operation.js';
import { holdersOf, type ValidRequest, withDecoding, withParties } from './validate-request.js';

/** The quorum for which a party has approved a request. */
export type ApprovalScope = readonly PartyName[] | 'any';

/** Why a party takes no part. */
export interface Withheld {
  readonly error: MpcError;
  /**
   * What has ended the request at that party: its rules, others who decide there, its time, or an earlier end. Missing where
   * only an attempt has failed.
   */
  readonly by?: 'rules' | 'others' | 'time' | 'end' | undefined;
}

export interface QuorumTrackerContext extends KeyHolder {
  readonly self: PartyName;
  readonly failuresOf: (peer: PartyName) => number;
}

const partiesIn = ({ participants }: ValidRequest): readonly PartyName[] => participants.parties;

export class QuorumTracker {
  #proposal: ValidRequest;
  /** The request as it was last decoded, with the key's holders of that time. */
  #decoded: ValidRequest;
  readonly #asked = new Map<PartyName, ValidRequest>();
  readonly #approvals = new Map<PartyName, ApprovalScope>();
  readonly #withheld = new Map<PartyName, Withheld>();
  #lackingApprovals: readonly PartyName[] = [];
  #isToAll = false;
  #lapses = 0;
  readonly #context: QuorumTrackerContext;

  constructor(context: QuorumTrackerContext, request: ValidRequest) {
    this.#context = context;
    this.#proposal = request;
    this.#decoded = request;
    this.propose(request);
  }

  /** The request for the parties that should carry it out. */
  get proposal(): ValidRequest {
    return this.#proposal;
  }

  /**
   * The request for the key's former holders, if a removed holder's refusal has led to a proposal for the new ones. That
   * proposal must not hide the change from the review, which asks all new holders.
   */
  get forFormerHolders(): ValidRequest | undefined {
    const [then, now] = [this.#decoded, this.#proposal].map(
      ({ participants }) => participants.sharing?.policy,
    );
    const differ = then && now && then !== now && formatPolicy(then) !== formatPolicy(now);
    return differ ? this.#decoded : undefined;
  }

  /** The peers that are asked, and the proposal for each. */
  get asked(): ReadonlyMap<PartyName, ValidRequest> {
    return this.#asked;
  }

  get approvals(): ReadonlyMap<PartyName, ApprovalScope> {
    return this.#approvals;
  }

  get withheld(): ReadonlyMap<PartyName, Withheld> {
    return this.#withheld;
  }

  /** The peers that have answered that they wait for approvers. */
  get lackingApprovals(): readonly PartyName[] {
    return this.#lackingApprovals;
  }

  /** How often a peer has gone back from its approval to waiting. */
  get lapses(): number {
    return this.#lapses;
  }

  /** Whether every holder is asked. */
  get isToAll(): boolean {
    return this.#isToAll;
  }

  /** The parties of the proposal that have not approved it. */
  get waitingFor(): readonly PartyName[] {
    return partiesIn(this.#proposal).filter((name) => !this.#hasApproved(name, this.#proposal));
  }

  /** Why a party of the proposal takes no part, if one does not. */
  get obstacle(): Withheld | undefined {
    if (this.#withheld.size === 0) return undefined;
    return [...this.#withheld].findLast(([name]) => partiesIn(this.#proposal).includes(name))?.[1];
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

  withhold(peer: PartyName, withheld: Withheld): void {
    this.forgetAnswer(peer);
    // A refusal says more than the failure of the attempt that it has ended.
    if (this.#withheld.get(peer)?.by === undefined) this.#withheld.set(peer, withheld);
  }

  forgetAnswer(party: PartyName): void {
    this.#approvals.delete(party);
    if (this.#lackingApprovals.includes(party))
      this.#lackingApprovals = this.#lackingApprovals.filter((name) => name !== party);
  }

  readmit(peer: PartyName): void {
    this.#withheld.delete(peer);
  }

  redecode(decoded: ValidRequest): void {
    const before = this.#proposal;
    this.#proposal = withDecoding(before, decoded);
    this.#decoded = this.#proposal;
    for (const [peer, request] of this.#asked)
      this.#asked.set(peer, request === before ? this.#proposal : withDecoding(request, decoded));
  }

  /** The key has other holders, so all proposals are replaced. Throws if the request allows no quorum of the new holders. */
  proposeAnew(isUp: (peer: PartyName) => boolean): void {
    const request = this.among(isUp) ?? this.among(() => true) ?? this.#proposal;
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

  /** Makes `request` the proposal. Returns the peers that have to be told, and that then decide anew. */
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

  /** Asks the other holders, too. Each gets a quorum that contains it, if the request allows one. */
  askAll(isUp: (peer: PartyName) => boolean): void {
    this.#isToAll = true;
    for (const peer of holdersOf(this.#proposal, this.#context)) {
      if (peer === this.#context.self || this.#asked.has(peer)) continue;
      const own = this.among((name) => name === peer || isUp(name), peer);
      this.#asked.set(peer, own !== undefined && partiesIn(own).includes(peer) ? own : this.#proposal);
    }
  }

  isApproved(request: ValidRequest): boolean {
    return partiesIn(request).every((name) => this.#hasApproved(name, request));
  }

  /** The request for any parties that have all approved it and are up. */
  approved(isUp: (peer: PartyName) => boolean): ValidRequest | undefined {
    const { self } = this.#context;
    const proposed = [...this.#asked.values()].find(
      (request) =>
        this.isApproved(request) && partiesIn(request).every((name) => name === self || isUp(name)),
    );
    return proposed ?? this.among((name) => this.#approvals.get(name) === 'any' && isUp(name));
  }

  /** The request for parties that are present and not withheld. Undefined when there are too few, or the caller has named the quorum. */
  among(isPresent: (peer: PartyName) => boolean, first?: PartyName): ValidRequest | undefined {
    const { operation, content } = this.#proposal;
    const context = this.#context;
    const isUp = (peer: PartyName): boolean => !this.#withheld.has(peer) && isPresent(peer);
    try {
      const parties = operation.choice?.choose(content, context, { ...context, isUp, first });
      return parties && withParties(context, this.#proposal, parties);
    } catch (error) {
      // The key may be gone or disabled by now.
      if (error instanceof MpcError && error.code !== 'BUG') return undefined;
      throw error;
    }
  }

  #hasApproved(party: PartyName, { facts }: ValidRequest): boolean {
    const approval = this.#approvals.get(party);
    return approval === 'any' || (approval !== undefined && approval.join() === facts.quorum?.join());
  }
}
