/**
 * Every daemon keeps a copy of the signed decisions of approvers and operators (docs/security/protocol.md
 * §12), such as an approval, a freeze or the suspension of an approver. Because decisions are signed, any
 * peer may deliver them. A stored decision stays valid even if a peer stops sending it.
 *
 * A party relays each decision that is new to it. On each new connection, it sends all its decisions except
 * approvals. An approval is sent together with its request. A decision that cannot be accepted at the moment
 * is *deferred*: it is kept in memory, and retried after each relevant change and once a minute.
 *
 * This folder verifies, stores and relays decisions.
 */

import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import type { TransportLogger } from '../../network/log.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import type { UnfinishedRequest } from '../../storage/audit/request-tracker.js';
import type { ControlBody } from '../control-messages.js';
import { connectedPeers } from '../peer-states.js';
import { ApproverDecisions, isRejection } from './approver-decisions.js';
import { ApproverFreezes } from './approver-freezes.js';
import { type DecidedRequests, type DecisionsContext, peersIn } from './context.js';
import {
  type DecisionOf,
  type DecisionRules,
  MAX_DECISIONS,
  type SignedDecision,
  signedDecisionSchema,
} from './decision-messages.js';
import { Prohibitions } from './prohibitions.js';
import { SuspensionReports } from './suspension-reports.js';

const RETRY_MILLIS = 60_000;

/**
 * The limit on the total size of one peer's deferred decisions, as JSON. For suspensions and freezes, the
 * limit is four times as high.
 */
export const MAX_DEFERRED_BYTES = 1024 * 1024;
/** An outgoing message is full when its decisions reach this size, as JSON. */
const MESSAGE_BYTES = 128 * 1024;
const sizeOf = (decision: SignedDecision): number => JSON.stringify(decision).length;

interface PeerDecisions {
  /**
   * The peer's deferred decisions. The outer map is keyed by subject: the request, approver or key that a
   * decision is about. The inner map is keyed by the decision's type and `slot` (see
   * {@link DecisionRules}). Duplicates have the same `slot`, so only one of them is kept.
   */
  readonly deferred: Map<string, Map<string, SignedDecision>>;
  bytes: number;
  /** Whether this party has dropped one of the peer's decisions, because there was no room to defer it. */
  hasOverflowed: boolean;
  /** Whether the peer has dropped one of this party's decisions, and has asked for all of them again. */
  wantsAll: boolean;
  /** Whether a suspension or a freeze was among the peer's decisions that this party has dropped. */
  hasLostProhibition: boolean;
}

interface DecisionsOptions {
  readonly requests: DecidedRequests;
  readonly logger: TransportLogger;
  readonly fatal: (error: MpcError) => void;
}

export class SignedDecisions {
  readonly ofApprovers: ApproverDecisions;
  readonly prohibitions: Prohibitions;
  readonly reports: SuspensionReports;
  /** Callbacks that are called synchronously when a suspension is issued or lifted. */
  readonly watchers = new Set<() => void>();
  /** Callbacks that are called synchronously when the operator of any party freezes or unfreezes a key. */
  readonly freezeWatchers = new Set<() => void>();
  /**
   * A counter that increases whenever a suspension or a freeze may have changed, at this party or at a peer.
   */
  changes = 0;
  readonly #context: DecisionsContext;
  readonly #options: DecisionsOptions;
  readonly #freezes: ApproverFreezes;
  readonly #rules: Record<SignedDecision['type'], DecisionRules<SignedDecision>>;
  readonly #peers = new Map<PartyName, PeerDecisions>();
  #timer: Disposable | undefined;
  /**
   * The subjects whose deferred decisions must be retried. An `undefined` entry means all subjects. If a
   * decision is being added at the moment, the retries wait until that is finished (see `#adding`).
   */
  readonly #due = new Set<string | undefined>();
  #isAdding = false;

  constructor(context: DecisionsContext, options: DecisionsOptions) {
    this.#context = context;
    this.#options = options;
    this.prohibitions = new Prohibitions(context, {
      signed: (decision) => this.#relay([decision]),
      changed: (of) => {
        this.changes += 1;
        for (const watcher of of === 'suspension' ? this.watchers : this.freezeWatchers) watcher();
        if (of !== 'suspension') return;
        this.retry();
        this.reports.changed();
      },
      deferred: (subject) =>
        new Map(
          Array.from(this.#peers, ([name, { deferred }]) => [
            name,
            [...(deferred.get(subject)?.values() ?? [])],
          ]),
        ),
    });
    this.reports = new SuspensionReports(context, this.prohibitions);
    this.ofApprovers = new ApproverDecisions(context, options.requests, this.prohibitions);
    this.#freezes = new ApproverFreezes(context, this.ofApprovers, this.prohibitions, (decision) => {
      const [subject, slot] = this.#subjectAndSlotOf(decision);
      return [...this.#peers].flatMap(([name, { deferred }]) =>
        deferred.get(subject)?.has(slot) ? name : [],
      );
    });
    this.#rules = {
      approval: this.ofApprovers.approval,
      rejection: this.ofApprovers.rejection,
      suspension: this.prohibitions.rules,
      'relayed-suspension': this.prohibitions.rules,
      'operator-freeze': this.prohibitions.rules,
      lifting: this.prohibitions.rules,
      freeze: this.#freezes.freeze,
      unfreeze: this.#freezes.unfreeze,
    } satisfies { [T in SignedDecision['type']]: DecisionRules<DecisionOf<T>> };
  }

  get suspended(): ReadonlySet<string> {
    return this.prohibitions.suspended;
  }

  /**
   * Verifies and stores a decision, and relays it if it is new. Throws `FORBIDDEN` or `CONFIG` if the
   * decision cannot be accepted at the moment. Throws `USAGE` if it comes too late, for example when an
   * approver at this console approves a request that has already ended.
   */
  add(decision: SignedDecision, sender = this.#context.self): void {
    const rules = this.#rules[decision.type];
    this.#adding(() => {
      const isNew = rules.take(decision, sender);
      // Relay before applying. When this party applies an approver's rejection, it tells the initiator that
      // it will not take part. The rejection must arrive first. Otherwise the initiator would just try
      // another quorum.
      if (isNew) this.#relay([decision], sender);
      rules.apply?.(decision, isNew);
    });
  }

  /** Adds an approval or a rejection that an approver has given at this party's console. */
  decide(id: string, approval: PasskeyApproval): void {
    this.add({ type: isRejection(approval) ? 'rejection' : 'approval', id, approval });
  }

  /**
   * Restores the approvals of an unfinished request from the audit log. Returns the request's rejection, if
   * the log contains one.
   */
  restore({ request: { id }, approvals }: UnfinishedRequest): PasskeyApproval | undefined {
    const given = approvals.map(decisionIn);
    for (const approval of given) this.#addOrDefer({ type: 'approval', id, approval }, this.#context.self);
    return given.find(isRejection);
  }

  sendApprovals(peer: PartyName, id: string): void {
    this.send(peer, this.ofApprovers.approvals([id]));
  }

  /**
   * Sends a peer that has just connected all decisions that concern it. Approvals are included only if the
   * caller passes them in `approvals`.
   *
   * Rejections are sent before suspensions. Suppose that ann rejects a policy change, and is suspended later.
   * A peer that got the suspension first would ignore her rejection.
   */
  linkUp(peer: PartyName, approvals: readonly SignedDecision[] = []): void {
    const { ofApprovers, prohibitions } = this;
    const all = [
      ...ofApprovers.rejections(),
      ...prohibitions.held('suspension'),
      ...this.#ofKey(),
      ...approvals,
    ];
    const isFor = (each: SignedDecision): boolean =>
      this.#rules[each.type].audience(each, this.#context.self).includes(peer);
    this.send(peer, all.filter(isFor), true);
    this.reports.linkUp(peer);
  }

  /**
   * Handles a `decisions` message. `first` and `last` mark the start and the end of the peer's complete list
   * of decisions. Returns true at the end of that list, unless this party had to drop one of the peer's
   * suspensions or freezes.
   */
  received(peer: PartyName, { decisions, first, last }: ControlBody<'decisions'>): boolean {
    const freezes = freezesOf(this.#context.store);
    if (first) freezes.forgetHeldBy(peer);
    if (first || decisions.some(({ type }) => type === 'unfreeze')) this.changes += 1;
    const reasons = this.#adding(() => decisions.flatMap((each) => this.#addOrDefer(each, peer) ?? []));
    if (reasons.length > 0)
      this.#options.logger.warn({ peer, reason: reasons[0]! }, "deferred a peer's decision");
    const isReconciled = last && !this.#peers.get(peer)?.hasLostProhibition;
    if (isReconciled) freezes.reconciled.add(peer);
    return isReconciled;
  }

  /** Whether `peer` has sent an approver's freeze of the key that this party cannot verify. */
  hasUncheckedFreeze(peer: PartyName, key: string): boolean {
    return [...(this.#peers.get(peer)?.deferred.get(key)?.values() ?? [])].some(
      ({ type }) => type === 'freeze',
    );
  }

  /**
   * Handles a `decisions-wanted` message, in which `peer` asks for all decisions again. The answer is sent
   * with the next periodic retry, so at most once a minute.
   */
  wanted(peer: PartyName): void {
    this.#peer(peer).wantsAll = true;
    this.#scheduleRetry();
  }

  policyChanged(): void {
    this.prohibitions.policyChanged();
    this.retry();
  }

  /** Called when the freezes or the holders of the key may have changed. */
  keyChanged(key: string): void {
    this.prohibitions.keyChanged(key);
    if (!this.#isAdding) this.#relay(this.#ofKey(key));
    this.retry(key);
  }

  /** Retries the deferred decisions about one subject, or about all subjects if none is given. */
  retry(subject?: string): void {
    // Deferring a decision starts the timer. So without a timer, there is nothing to retry.
    if (this.#timer !== undefined) this.#adding(() => this.#due.add(subject));
  }

  /**
   * Sends decisions to `peer`, split into messages of limited size. `isAll` marks them as the complete list
   * of decisions that concern the peer.
   */
  send(peer: PartyName, decisions: readonly SignedDecision[], isAll = false): void {
    if (decisions.length === 0 && !isAll) return;
    const parts: SignedDecision[][] = [[]];
    let bytes = 0;
    // Skip decisions that do not match the schema. Earlier versions stored some decisions with timestamps
    // that no peer accepts.
    for (const decision of decisions.filter((each) => signedDecisionSchema.safeParse(each).success)) {
      if (bytes >= MESSAGE_BYTES || parts.at(-1)!.length === MAX_DECISIONS) {
        parts.push([]);
        bytes = 0;
      }
      parts.at(-1)!.push(decision);
      bytes += sizeOf(decision);
    }
    for (const part of parts) {
      const first = isAll && part === parts[0];
      const last = isAll && part === parts.at(-1);
      this.#context.post(peer, 'decisions', { decisions: part, first, last });
    }
  }

  #ofKey(key?: string): SignedDecision[] {
    return [...this.prohibitions.held('operator-freeze', key), ...this.#freezes.held(key)];
  }

  #relay(decisions: readonly SignedDecision[], sender = this.#context.self): void {
    const { isUp } = this.#context;
    // Queue an approval even if the peer's connection is down. The connection may resume where it stopped,
    // and then nothing would send the approval again.
    for (const decision of decisions)
      for (const peer of this.#rules[decision.type].audience(decision, sender))
        if (peersIn(this.#context).includes(peer) && (isUp(peer) || decision.type === 'approval'))
          this.send(peer, [decision]);
  }

  /** Runs `act`, and then performs the retries that were requested while it ran. */
  #adding<T>(act: () => T): T {
    if (this.#isAdding) return act();
    this.#isAdding = true;
    try {
      const result = act();
      for (const subject of this.#due) {
        this.#due.delete(subject);
        for (const [name, peer] of this.#peers)
          for (const each of subject === undefined ? [...peer.deferred.keys()] : [subject])
            for (const decision of this.#undefer(peer, each)) this.#addOrDefer(decision, name);
      }
      return result;
    } finally {
      this.#isAdding = false;
    }
  }

  /**
   * Adds the decision, or defers it if it cannot be accepted at the moment. Returns the reason if it was
   * deferred.
   */
  #addOrDefer(decision: SignedDecision, sender: PartyName): string | undefined {
    try {
      return void this.add(decision, sender);
    } catch (error) {
      if (!(error instanceof MpcError && ['FORBIDDEN', 'CONFIG', 'USAGE'].includes(error.code))) throw error;
      if (error.code === 'USAGE') return undefined;
      this.#defer(this.#peer(sender), decision);
      return error.message;
    }
  }

  #subjectAndSlotOf(decision: SignedDecision): [subject: string, slot: string] {
    const rules = this.#rules[decision.type];
    return [rules.subject(decision), `${decision.type} ${rules.slot(decision)}`];
  }

  #defer(peer: PeerDecisions, decision: SignedDecision): void {
    const [subject, slot] = this.#subjectAndSlotOf(decision);
    const slots = peer.deferred.get(subject) ?? new Map<string, SignedDecision>();
    const bytes = peer.bytes + sizeOf(decision) - (slots.has(slot) ? sizeOf(slots.get(slot)!) : 0);
    // Suspensions and freezes get a larger limit, so that old rejections cannot use up their room. A party
    // that is recovering from a backup must receive all suspensions and freezes before it can use its keys.
    const isProhibition = ['suspension', 'relayed-suspension', 'operator-freeze', 'freeze'].includes(
      decision.type,
    );
    if (bytes > (isProhibition ? 4 : 1) * MAX_DEFERRED_BYTES) {
      peer.hasOverflowed = true;
      peer.hasLostProhibition ||= isProhibition;
    } else {
      peer.bytes = bytes;
      peer.deferred.set(subject, slots.set(slot, decision));
    }
    this.#scheduleRetry();
  }

  #undefer(peer: PeerDecisions, subject: string): readonly SignedDecision[] {
    const decisions = [...(peer.deferred.get(subject)?.values() ?? [])];
    peer.deferred.delete(subject);
    for (const decision of decisions) peer.bytes -= sizeOf(decision);
    return decisions;
  }

  #peer(name: PartyName): PeerDecisions {
    return this.#peers.getOrInsertComputed(name, () => ({
      deferred: new Map(),
      bytes: 0,
      hasOverflowed: false,
      wantsAll: false,
      hasLostProhibition: false,
    }));
  }

  #scheduleRetry(): void {
    const { clock, signal, post } = this.#context;
    this.#timer ??= clock.after(RETRY_MILLIS, () => {
      this.#timer = undefined;
      if (signal.aborted) return;
      try {
        this.#adding(() => this.#due.add(undefined));
        for (const name of connectedPeers(this.#context)) {
          const peer = this.#peer(name);
          if (peer.hasOverflowed) post(name, 'decisions-wanted', {});
          if (peer.wantsAll) this.linkUp(name, this.ofApprovers.approvals());
          peer.hasOverflowed = false;
          peer.hasLostProhibition = false;
          peer.wantsAll = false;
        }
      } catch (error) {
        this.#options.fatal(asMpcError(error));
      }
    });
  }
}

/** Extracts the approver's signed decision from an audit record, without the record's other fields. */
function decisionIn(record: PasskeyApproval): PasskeyApproval {
  const { person, decision, until, policy, credential, authenticatorData, clientData, signature, reason } =
    record;
  const signed = { person, decision, until, policy, credential, authenticatorData, clientData, signature };
  return reason === undefined ? signed : { ...signed, reason };
}
