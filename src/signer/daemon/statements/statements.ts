/**
 * Every daemon keeps a copy of the statements (docs/security/protocol.md §12). A *statement* is a signed
 * decision of an approver or operator, such as an approval, a freeze or the suspension of an approver.
 * Because statements are signed, any peer may deliver them. A stored statement stays valid even if a peer
 * stops sending it.
 *
 * A party relays each statement that is new to it. On each new connection, it sends all its statements except
 * approvals. An approval is sent together with its request. A statement that cannot be accepted at the moment
 * is *deferred*: it is kept in memory, and retried after each relevant change and once a minute.
 *
 * This folder verifies, stores and relays statements.
 */

import { getOrInsert } from '../../../core/collections.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import type { TransportLogger } from '../../network/log.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import type { UnfinishedRequest } from '../../storage/audit/request-tracker.js';
import type { ControlBody } from '../control-messages.js';
import { connectedPeers } from '../peer-states.js';
import { ApproverFreezes } from './approver-freezes.js';
import { type DecidedRequests, peersIn, type StatementsContext } from './context.js';
import { Decisions, isRejection } from './decisions.js';
import { Prohibitions } from './prohibitions.js';
import {
  MAX_STATEMENTS,
  type Statement,
  type StatementOf,
  type StatementRules,
  statementSchema,
} from './statement.js';
import { SuspensionReports } from './suspension-reports.js';

const RETRY_MILLIS = 60_000;

/**
 * The limit on the total size of one peer's deferred statements, as JSON. For suspensions and freezes, the
 * limit is four times as high.
 */
export const MAX_DEFERRED_BYTES = 1024 * 1024;
/** An outgoing message is full when its statements reach this size, as JSON. */
const MESSAGE_BYTES = 128 * 1024;
const sizeOf = (statement: Statement): number => JSON.stringify(statement).length;

interface PeerStatements {
  /**
   * The peer's deferred statements. The outer map is keyed by subject: the request, approver or key that a
   * statement is about. The inner map is keyed by the statement's type and `slot` (see
   * {@link StatementRules}). Duplicates have the same `slot`, so only one of them is kept.
   */
  readonly deferred: Map<string, Map<string, Statement>>;
  bytes: number;
  /** Whether this party has dropped one of the peer's statements, because there was no room to defer it. */
  hasOverflowed: boolean;
  /** Whether the peer has dropped one of this party's statements, and has asked for all of them again. */
  wantsAll: boolean;
  /** Whether a suspension or a freeze was among the peer's statements that this party has dropped. */
  hasLostProhibition: boolean;
}

interface StatementsOptions {
  readonly requests: DecidedRequests;
  readonly logger: TransportLogger;
  readonly fatal: (error: MpcError) => void;
}

export class Statements {
  readonly decisions: Decisions;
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
  readonly #context: StatementsContext;
  readonly #options: StatementsOptions;
  readonly #freezes: ApproverFreezes;
  readonly #rules: Record<Statement['type'], StatementRules<Statement>>;
  readonly #peers = new Map<PartyName, PeerStatements>();
  #timer: Disposable | undefined;
  /**
   * The subjects whose deferred statements must be retried. An `undefined` entry means all subjects. If a
   * statement is being added at the moment, the retries wait until that is finished (see `#adding`).
   */
  readonly #due = new Set<string | undefined>();
  #isAdding = false;

  constructor(context: StatementsContext, options: StatementsOptions) {
    this.#context = context;
    this.#options = options;
    this.prohibitions = new Prohibitions(context, {
      signed: (statement) => this.#relay([statement]),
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
    this.decisions = new Decisions(context, options.requests, this.prohibitions);
    this.#freezes = new ApproverFreezes(context, this.decisions, this.prohibitions, (statement) => {
      const [subject, slot] = this.#subjectAndSlotOf(statement);
      return [...this.#peers].flatMap(([name, { deferred }]) =>
        deferred.get(subject)?.has(slot) ? name : [],
      );
    });
    this.#rules = {
      approval: this.decisions.approval,
      rejection: this.decisions.rejection,
      suspension: this.prohibitions.rules,
      'relayed-suspension': this.prohibitions.rules,
      'operator-freeze': this.prohibitions.rules,
      lifting: this.prohibitions.rules,
      freeze: this.#freezes.freeze,
      unfreeze: this.#freezes.unfreeze,
    } satisfies { [T in Statement['type']]: StatementRules<StatementOf<T>> };
  }

  get suspended(): ReadonlySet<string> {
    return this.prohibitions.suspended;
  }

  /**
   * Verifies and stores a statement, and relays it if it is new. Throws `FORBIDDEN` or `CONFIG` if the
   * statement cannot be accepted at the moment. Throws `USAGE` if it comes too late, for example when an
   * approver at this console approves a request that has already ended.
   */
  add(statement: Statement, sender = this.#context.self): void {
    const rules = this.#rules[statement.type];
    this.#adding(() => {
      const isNew = rules.take(statement, sender);
      // Relay before applying. When this party applies an approver's rejection, it tells the initiator that
      // it will not take part. The rejection must arrive first. Otherwise the initiator would just try
      // another quorum.
      if (isNew) this.#relay([statement], sender);
      rules.apply?.(statement, isNew);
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
    const decisions = approvals.map(decisionIn);
    for (const approval of decisions)
      this.#addOrDefer({ type: 'approval', id, approval }, this.#context.self);
    return decisions.find(isRejection);
  }

  sendApprovals(peer: PartyName, id: string): void {
    this.send(peer, this.decisions.approvals([id]));
  }

  /**
   * Sends a peer that has just connected all statements that concern it. Approvals are included only if the
   * caller passes them in `approvals`.
   *
   * Rejections are sent before suspensions. Suppose that ann rejects a policy change, and is suspended later.
   * A peer that got the suspension first would ignore her rejection.
   */
  linkUp(peer: PartyName, approvals: readonly Statement[] = []): void {
    const { decisions, prohibitions } = this;
    const all = [
      ...decisions.rejections(),
      ...prohibitions.held('suspension'),
      ...this.#ofKey(),
      ...approvals,
    ];
    const isFor = (each: Statement): boolean =>
      this.#rules[each.type].audience(each, this.#context.self).includes(peer);
    this.send(peer, all.filter(isFor), true);
    this.reports.linkUp(peer);
  }

  /**
   * Handles a `statements` message. `first` and `last` mark the start and the end of the peer's complete list
   * of statements. Returns true at the end of that list, unless this party had to drop one of the peer's
   * suspensions or freezes.
   */
  received(peer: PartyName, { statements, first, last }: ControlBody<'statements'>): boolean {
    const freezes = freezesOf(this.#context.store);
    if (first) freezes.forgetHeldBy(peer);
    if (first || statements.some(({ type }) => type === 'unfreeze')) this.changes += 1;
    const reasons = this.#adding(() => statements.flatMap((each) => this.#addOrDefer(each, peer) ?? []));
    if (reasons.length > 0)
      this.#options.logger.warn({ peer, reason: reasons[0]! }, "deferred a peer's statement");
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
   * Handles a `statements-wanted` message, in which `peer` asks for all statements again. The answer is sent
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

  /** Retries the deferred statements about one subject, or about all subjects if none is given. */
  retry(subject?: string): void {
    // Deferring a statement starts the timer. So without a timer, there is nothing to retry.
    if (this.#timer !== undefined) this.#adding(() => this.#due.add(subject));
  }

  /**
   * Sends statements to `peer`, split into messages of limited size. `isAll` marks them as the complete list
   * of statements that concern the peer.
   */
  send(peer: PartyName, statements: readonly Statement[], isAll = false): void {
    if (statements.length === 0 && !isAll) return;
    const parts: Statement[][] = [[]];
    let bytes = 0;
    // Skip statements that do not match the schema. Earlier versions stored some statements with timestamps
    // that no peer accepts.
    for (const statement of statements.filter((each) => statementSchema.safeParse(each).success)) {
      if (bytes >= MESSAGE_BYTES || parts.at(-1)!.length === MAX_STATEMENTS) {
        parts.push([]);
        bytes = 0;
      }
      parts.at(-1)!.push(statement);
      bytes += sizeOf(statement);
    }
    for (const part of parts) {
      const [first, last] = [isAll && part === parts[0], isAll && part === parts.at(-1)];
      this.#context.post(peer, 'statements', { statements: part, first, last });
    }
  }

  #ofKey(key?: string): Statement[] {
    return [...this.prohibitions.held('operator-freeze', key), ...this.#freezes.held(key)];
  }

  #relay(statements: readonly Statement[], sender = this.#context.self): void {
    const { isUp } = this.#context;
    // Queue an approval even if the peer's connection is down. The connection may resume where it stopped,
    // and then nothing would send the approval again.
    for (const statement of statements)
      for (const peer of this.#rules[statement.type].audience(statement, sender))
        if (peersIn(this.#context).includes(peer) && (isUp(peer) || statement.type === 'approval'))
          this.send(peer, [statement]);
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
            for (const statement of this.#undefer(peer, each)) this.#addOrDefer(statement, name);
      }
      return result;
    } finally {
      this.#isAdding = false;
    }
  }

  /**
   * Adds the statement, or defers it if it cannot be accepted at the moment. Returns the reason if it was
   * deferred.
   */
  #addOrDefer(statement: Statement, sender: PartyName): string | undefined {
    try {
      return void this.add(statement, sender);
    } catch (error) {
      if (!(error instanceof MpcError && ['FORBIDDEN', 'CONFIG', 'USAGE'].includes(error.code))) throw error;
      if (error.code === 'USAGE') return undefined;
      this.#defer(this.#peer(sender), statement);
      return error.message;
    }
  }

  #subjectAndSlotOf(statement: Statement): [subject: string, slot: string] {
    const rules = this.#rules[statement.type];
    return [rules.subject(statement), `${statement.type} ${rules.slot(statement)}`];
  }

  #defer(peer: PeerStatements, statement: Statement): void {
    const [subject, slot] = this.#subjectAndSlotOf(statement);
    const slots = peer.deferred.get(subject) ?? new Map<string, Statement>();
    const bytes = peer.bytes + sizeOf(statement) - (slots.has(slot) ? sizeOf(slots.get(slot)!) : 0);
    // Suspensions and freezes get a larger limit, so that old rejections cannot use up their room. A party
    // that is recovering from a backup must receive all suspensions and freezes before it can use its keys.
    const isProhibition = ['suspension', 'relayed-suspension', 'operator-freeze', 'freeze'].includes(
      statement.type,
    );
    if (bytes > (isProhibition ? 4 : 1) * MAX_DEFERRED_BYTES) {
      peer.hasOverflowed = true;
      peer.hasLostProhibition ||= isProhibition;
    } else {
      peer.bytes = bytes;
      peer.deferred.set(subject, slots.set(slot, statement));
    }
    this.#scheduleRetry();
  }

  #undefer(peer: PeerStatements, subject: string): readonly Statement[] {
    const statements = [...(peer.deferred.get(subject)?.values() ?? [])];
    peer.deferred.delete(subject);
    for (const statement of statements) peer.bytes -= sizeOf(statement);
    return statements;
  }

  #peer(name: PartyName): PeerStatements {
    return getOrInsert(this.#peers, name, () => ({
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
          if (peer.hasOverflowed) post(name, 'statements-wanted', {});
          if (peer.wantsAll) this.linkUp(name, this.decisions.approvals());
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
