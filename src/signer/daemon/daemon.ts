/**
 * The core of a long-running party. It handles the requests of its own users, and the control messages of
 * other daemons (the messages outside of protocol sessions). It makes sure that each request reaches a final
 * state, both in memory and in the audit log.
 *
 * This folder contains the daemon without its endpoints, such as the REST API.
 */

import { toHex } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import { asMpcError, type ErrorCode, MpcError, type PartyName } from '../../core/errors.js';
import { withHint } from '../../core/with-hint.js';
import { preloadFor } from '../../policy/content/packages.js';
import { partiesOf } from '../config/cluster.js';
import type { ClaimMessage, ClaimSubject } from '../extension/claim-messages.js';
import type { Extension } from '../extension/extension.js';
import type { TransportLogger } from '../network/log.js';
import { recoveryStateOf } from '../party/backups/losses.js';
import type { OperationOutcome } from '../party/operation.js';
import { type OperationRequest, operationOf } from '../party/operations/table.js';
import { isTransient } from '../storage/files/files.js';
import type { Approval, ApprovalRequest } from './approvals/approval-request.js';
import { ApprovalExchange, type ExchangeOptions } from './approvals/exchange.js';
import { Holdings } from './batch-operations/holdings.js';
import { RefreshPreviews } from './batch-operations/refresh-previews.js';
import { ClockReports } from './clock-reports.js';
import type { DaemonContext, FailureListener } from './context.js';
import {
  type ControlBody,
  type ControlMessage,
  type ControlSubject,
  decodeControl,
} from './control-messages.js';
import { type DiskCondition, diskProblem } from './disk-watch.js';
import { AttributeDifferences } from './keys/attribute-differences.js';
import { BackupCoverage } from './keys/backup-coverage.js';
import { BackupInventory } from './keys/backup-inventory.js';
import { BackupKeeper, type BackupKeeperOptions } from './keys/backup-keeper.js';
import { ConfigurationKeeper } from './keys/configuration-keeper.js';
import { Confirmations } from './keys/confirmations.js';
import { Deletions } from './keys/deletions.js';
import { Epochs } from './keys/epochs.js';
import { backupRefusalOf } from './keys/new-share-backups.js';
import { Recovery } from './keys/recovery.js';
import { PoolRefiller } from './presignatures/refiller.js';
import type { PeerFacts } from './requests/chooser.js';
import { DurableRequests } from './requests/durable/durable-requests.js';
import { RequestEnds } from './requests/ends.js';
import { Initiator } from './requests/initiator.js';
import { abortForDisk } from './requests/own-attempts.js';
import type { OwnRequest, RequestCaller } from './requests/own-request.js';
import { Participant } from './requests/participant.js';
import { Reviews } from './requests/reviews.js';
import { TwoMachines, twoMachinesText } from './two-machines.js';
import { approvalRequest, isOutdated, type ValidRequest } from './validate-request.js';

export interface DaemonOptions {
  readonly context: DaemonContext;
  readonly approval: Approval;
  /** Called once, while the daemon is being built. Without it, the daemon takes no part in payments. */
  readonly extension?: ((context: DaemonContext, daemon: Daemon) => Extension) | undefined;
  readonly version: string;
  readonly console?: ExchangeOptions['console'];
  readonly logger: TransportLogger;
  readonly reachFolder?: BackupKeeperOptions['reach'];
  /**
   * Called with an error that must shut the daemon down. For example, the audit log cannot be written, and
   * the daemon must not do anything that it cannot record.
   */
  readonly fatal: (error: MpcError) => void;
}

export class Daemon implements Disposable {
  readonly initiator: Initiator;
  readonly durable: DurableRequests;
  readonly participant: Participant;
  readonly ends: RequestEnds;
  readonly reviews: Reviews;
  readonly exchange: ApprovalExchange;
  readonly inventory: BackupInventory;
  readonly coverage: BackupCoverage;
  readonly backups: BackupKeeper;
  readonly configuration: ConfigurationKeeper;
  readonly epochs: Epochs;
  readonly attributes: AttributeDifferences;
  readonly confirmations: Confirmations;
  readonly holdings: Holdings;
  readonly refreshPreviews: RefreshPreviews;
  readonly deletions: Deletions;
  readonly recovery: Recovery;
  readonly clocks: ClockReports;
  readonly extension: Extension | undefined;
  readonly twoMachines: TwoMachines;
  readonly #options: DaemonOptions;
  readonly #losses = new Map<PartyName, number>();
  readonly #refiller: PoolRefiller;

  constructor(options: DaemonOptions) {
    const { context, approval, logger, version, console } = options;
    this.#options = options;
    this.clocks = new ClockReports(context, logger);
    this.twoMachines = new TwoMachines(context, (sighting) =>
      logger.warn({ peer: sighting.party, reason: twoMachinesText(sighting) }, 'two machines'),
    );
    this.epochs = new Epochs(context);
    this.attributes = new AttributeDifferences(context);
    const peers: PeerFacts = {
      isUnwell: (peer) => this.epochs.differsInAny(peer) || this.exchange.isUnwell(peer),
      answersAtOnce: (peer) =>
        ['policy', 'auto'].includes(this.exchange.greetingOf(peer)?.signer?.mode ?? ''),
    };
    this.initiator = new Initiator(context, peers, {
      used: (kind, count) => this.#refiller.used(kind, count),
      ranDry: (kind) => this.#refiller.ranDry(kind),
      deferred: (own) => this.reviews.review(own.request.id),
    });
    this.durable = new DurableRequests(context, this);
    this.inventory = new BackupInventory(context);
    this.coverage = new BackupCoverage(context, this.inventory);
    this.configuration = new ConfigurationKeeper(context, () =>
      this.backups.checkFolder().then(() => this.backups.isFolderUsable),
    );
    this.backups = new BackupKeeper({
      context,
      configuration: this.configuration,
      reach: options.reachFolder,
      inventory: this.inventory,
      filesChanged: (keyId) => this.coverage.changed(keyId),
      folderChecked: (isFailing) => this.coverage.folderChecked(isFailing),
      warn: (reason) => logger.warn({ reason }, 'backups'),
    });
    this.recovery = new Recovery(context);
    this.extension = options.extension?.(context, this);
    recoveryStateOf(context.store).lacksShare = (peer, key) => this.epochs.differs(peer, key);
    const failed: FailureListener = (from, error) => this.#reportFailure(from, error);
    this.participant = new Participant(context, {
      approval,
      failed,
      review: (id) => this.reviews.review(id),
      fatal: options.fatal,
    });
    this.ends = new RequestEnds(context, this);
    this.durable.onEnd((ended) => this.ends.stored(ended));
    const { initiator, participant } = this;
    this.reviews = new Reviews(context, [initiator, participant], options.fatal);
    // The reviews need the totals of the new budgets.
    context.policyApprovals.watchers.add(() => context.limits.followMode());
    for (const { watchers } of [context.policyApprovals, context.decisions])
      watchers.add(() => this.reviews.reviewAll());
    context.decisions.freezeWatchers.add(() =>
      this.reviews.reviewAll(({ id }) => initiator.holdOf(id) !== undefined),
    );
    context.policyApprovals.watchers.add(() => this.recovery.policyChanged());
    this.exchange = new ApprovalExchange({
      context,
      version,
      console,
      logger,
      caughtUp: (party) => this.reviews.reviewAll(({ from }) => from === party),
    });
    recoveryStateOf(context.store).changed = () => {
      this.exchange.recoveryChanged();
      this.reviews.recoveryChanged();
    };
    this.confirmations = new Confirmations(context, logger);
    this.holdings = new Holdings(context, this);
    this.refreshPreviews = new RefreshPreviews(context);
    this.deletions = new Deletions(context, (error) =>
      logger.warn({ reason: withHint(error) }, 'the share of a deleted key is not erased yet'),
    );
    const unfilled = (error: MpcError): void =>
      logger.warn({ reason: withHint(error) }, 'no presignatures made');
    this.#refiller = new PoolRefiller(context, { unfilled, failed, isBusy: () => initiator.isBusy });
  }

  /** Validates and decodes a request from a user of this party. See {@link Initiator.validate}. */
  async validate(content: OperationRequest): Promise<ValidRequest> {
    try {
      const request = await this.initiator.validate(content);
      const { key, quorum } = request.facts;
      if (key !== undefined && quorum !== undefined) this.epochs.checkOwn(key);
      const refusal = backupRefusalOf(this.#options.context, this.coverage, content);
      if (refusal !== undefined) throw refusal;
      return request;
    } catch (error) {
      this.#endIfModuleFailed(asMpcError(error));
      this.#ended(content, false);
      throw error;
    }
  }

  /** Records the request and asks the participants for approval. See {@link Initiator.open}. */
  open(request: ValidRequest, caller: RequestCaller): OwnRequest {
    const ends: RequestCaller['ends'] = (end) => {
      this.durable.ended(request, end);
      caller.ends?.(end);
    };
    this.reviews.opened();
    try {
      // Do not write `{ ...caller, ends }`. V8 would create a separate hidden class for each such object, so
      // every waiting request would need more memory.
      return this.initiator.open(request, Object.assign({}, caller, { ends }));
    } catch (error) {
      this.#ended(request.content, false);
      throw error;
    }
  }

  /** Executes a request that {@link open} has returned. See {@link Initiator.run}. */
  async run(own: OwnRequest): Promise<OperationOutcome> {
    try {
      return await this.initiator.run(own);
    } finally {
      this.#ended(own.request.content, own.state === 'done');
    }
  }

  /**
   * Calls {@link validate}, {@link open} and {@link run} in turn. Use it if nothing has to be done between
   * these steps.
   */
  async ask(content: OperationRequest, caller: RequestCaller): Promise<OperationOutcome> {
    return await this.run(this.open(await this.validate(content), caller));
  }

  /** Returns the open request `id`, of this party or of a peer, if this party approves it at the moment. */
  approved(id: string): ApprovalRequest | undefined {
    const { context } = this.#options;
    const own = this.initiator.find(id);
    const other = this.participant.find(id);
    const valid = own?.quorumTracker.approvals.has(context.self)
      ? own.request
      : other?.isApproved && other.valid;
    const open = own ?? other;
    return valid && !open!.ending && !open!.hasEnded && !isOutdated(context, valid)
      ? approvalRequest(valid)
      : undefined;
  }

  /**
   * Notifies all components that a key has changed. Its current sharing, its attributes, its freezes or its
   * backups may be different.
   */
  keyChanged(keyId: Uint8Array): void {
    const { pool, store, decisions, limits } = this.#options.context;
    limits.keyChanged();
    pool.keyChanged(keyId, store.key(keyId));
    // Load the code that the key needs ahead of time. A failure is ignored here, because it is reported when
    // that code is first used.
    preloadFor(store.list([keyId])).catch(() => {});
    this.coverage.changed(keyId);
    this.backups.changed(keyId);
    this.epochs.changed(keyId);
    this.attributes.changed(keyId);
    this.confirmations.changed(keyId);
    this.deletions.changed(keyId);
    decisions.keyChanged(toHex(keyId));
    this.recovery.changed(keyId);
    this.extension?.claims.keyChanged(toHex(keyId));
    this.reviews.keyChanged(toHex(keyId));
  }

  /** Called when the disk of `party` is in another condition. `party` may be this party. */
  diskChanged(party: PartyName, condition: DiskCondition, before: DiskCondition): void {
    const { self, cluster, post } = this.#options.context;
    if (condition !== 'ok')
      this.#options.logger.warn({ reason: diskProblem(party, condition) }, `disk ${condition}`);
    if (party === self) {
      for (const peer of partiesOf(cluster)) if (peer !== self) post(peer, 'disk', { condition });
      if (condition === 'stalled') abortForDisk(self, this.initiator.list());
    } else if (condition === 'stalled' || before === 'stalled')
      // Open requests keep a peer that is merely slow, because it does finish them.
      void this.#runOrShutDown(() => {
        this.initiator.answers.diskChanged(party);
        if (condition === 'stalled') this.participant.stalled(party);
      });
  }

  /**
   * Checks whether the system clock has jumped. Call this frequently, because the operating system does not
   * announce a jump.
   */
  checkClock(): void {
    this.clocks.check();
    this.#options.context.limits.tick();
  }

  linkUp(peer: PartyName): void {
    // An error here shuts the daemon down. Otherwise the peer could stay connected without having received
    // this party's freezes, and might sign with a frozen key.
    void this.#runOrShutDown(() => {
      const { self, disks, post } = this.#options.context;
      const condition = disks.conditionOf(self);
      if (condition !== 'ok') post(peer, 'disk', { condition });
      this.clocks.report(peer);
      // Send the decisions before `exchange` announces this party's approval policy. Otherwise the peer
      // might first apply a policy change that removes an approver, and could then not verify that approver's
      // freeze.
      this.#options.context.decisions.linkUp(peer);
      this.exchange.linkUp(peer);
      this.#options.context.limits.linkUp(peer);
      this.recovery.linkUp(peer);
      this.coverage.linkUp(peer);
      this.epochs.linkUp(peer);
      this.attributes.linkUp(peer);
      this.confirmations.linkUp(peer);
      this.deletions.linkUp(peer);
      this.extension?.claims.linkUp(peer);
      this.initiator.answers.linkUp(peer);
      this.durable.linkUp();
      this.participant.linkUp(peer, this.ends.awaitedFrom(peer));
      this.#refiller.refillIfDue();
    });
  }

  /**
   * Called when `peer` has restarted or has been unreachable for too long. From here on, this party assumes
   * that the peer has lost everything that it held in memory.
   */
  lost(peer: PartyName, error: MpcError): void {
    this.#losses.set(peer, this.lossesOf(peer) + 1);
    void this.#runOrShutDown(() => {
      this.#options.context.disks.receiveReport(peer, 'ok');
      this.clocks.lost(peer);
      this.#options.context.decisions.reports.lost(peer);
      this.epochs.lost(peer);
      this.extension?.claims.lost(peer);
      this.#options.context.pool.dropPeer(peer);
      // This comes while the peer's greeting is still known.
      this.initiator.answers.lost(peer, error);
      this.exchange.lost(peer);
      this.participant.lost(peer, error);
      this.#refiller.lost(peer, error);
      this.#options.context.limits.exchange.peersChanged();
    });
  }

  lossesOf(peer: PartyName): number {
    return this.#losses.get(peer) ?? 0;
  }

  /**
   * Handles a control message from a peer. A message that cannot be decoded is logged and dropped. Resolves
   * when the message has been processed and is not held in memory any more.
   */
  async receive(from: PartyName, subject: string, bytes: Uint8Array): Promise<void> {
    let message: ControlMessage;
    try {
      message = decodeControl(subject, bytes);
    } catch (error) {
      if (!(error instanceof UndecodableError)) throw error;
      this.#options.logger.warn({ peer: from, reason: error.message }, 'dropped a control message');
      return;
    }
    await this.#runOrShutDown(() => this.#handle(from, message.subject, message.body));
  }

  /**
   * Stops accepting requests, and ends those that are not running yet. Durable requests stay stored for the
   * next start.
   */
  stop(): void {
    const reason = new MpcError('INTERRUPTED', `the daemon of ${this.#options.context.self} is stopping`, {
      hint: 'ask again when the daemon has been started',
    });
    this.#refiller[Symbol.dispose]();
    this.backups[Symbol.dispose]();
    this.durable.stop();
    this.initiator.stop(reason);
    this.participant.stop(reason);
  }

  /**
   * Resolves when every request has ended and no operation is running. If `signal` is aborted first, rejects
   * with its reason.
   */
  async settled(signal: AbortSignal): Promise<void> {
    const { running } = this.#options.context;
    await Promise.all([
      this.initiator.settled(signal),
      this.participant.settled(signal),
      running.ended(signal),
    ]);
  }

  [Symbol.dispose](): void {
    this.#refiller[Symbol.dispose]();
    this.participant[Symbol.dispose]();
    this.reviews[Symbol.dispose]();
    this.backups[Symbol.dispose]();
    this.deletions[Symbol.dispose]();
    this.extension?.claims[Symbol.dispose]();
    this.#options.context.pool[Symbol.dispose]();
    this.#options.context.limits[Symbol.dispose]();
  }

  #ended(content: OperationRequest, isDone: boolean): void {
    // A *confirmation* proves that all holders have stored their new shares. If this party lacks it for the
    // key, ask the peers for it in two cases:
    //
    // - After an `exclusive` operation, such as a refresh, which may have made new shares.
    // - After a failure, because the missing confirmation may be the cause.
    const { exclusive, facts } = operationOf(content.operation);
    if (exclusive || !isDone) this.confirmations.ended(facts(content).key);
    this.#refiller.refillIfDue();
  }

  /** The handler for each control message. The type makes a missing handler a compile error. */
  readonly #handlers: {
    readonly [S in ControlSubject]: (from: PartyName, body: ControlBody<S>) => void | Promise<void>;
  } = {
    decisions: (from, body) => {
      if (this.#options.context.decisions.received(from, body)) this.recovery.reconciled(from);
      if (body.last) this.#options.context.limits.decisionsReceived(from);
    },
    'decisions-wanted': (from) => this.#options.context.decisions.wanted(from),
    suspended: (from, body) => this.#options.context.decisions.reports.received(from, body),
    time: (from, body) => this.clocks.receiveReport(from, body),
    greeting: (from, body) => {
      this.recovery.policyReported(from, body.policy === null ? undefined : toHex(body.policy));
      return this.exchange.greeted(from, body);
    },
    waits: (from, body) => this.initiator.answers.waits(from, toHex(body.id)),
    'not-now': (from, { id, why }) =>
      why
        ? this.initiator.answers.waits(from, toHex(id), why)
        : this.initiator.answers.delayEnded(from, toHex(id)),
    'approvals-wanted': (from, body) => this.participant.approvalsWanted(from, toHex(body.id), body.by),
    request: async (from, body) => {
      this.reviews.opened();
      await this.participant.request(from, body);
    },
    lasting: (from, body) => this.participant.makeDurable(from, toHex(body.id)),
    recall: (from, body) => this.participant.recall(from, toHex(body.id)),
    recalled: (from, body) => this.initiator.answers.recalled(from, toHex(body.id)),
    withdrawn: (from, body) => this.initiator.answers.withdrawn(from, toHex(body.id), body),
    given: (from, body) => this.initiator.given(from, toHex(body.id), body.presignature),
    pending: (from, body) => this.initiator.answers.pending(from, body, (id) => this.ends.ofOwn(id)),
    enrolment: (from, body) => this.exchange.enrolled(from, body),
    'policy-offer': (from, body) => this.exchange.offers.received(from, body.text),
    'no-policy-change': (from, body) => this.exchange.noChangeAfter(from, toHex(body.after)),
    'policy-change': (from, body) => this.exchange.missed(from, body),
    'backed-up': (from, body) => this.coverage.received(from, body),
    attributes: (from, body) => this.attributes.received(from, body),
    epochs: (from, body) => {
      this.epochs.received(from, body);
      this.initiator.answers.sharesAnnounced(from, body);
    },
    recovering: (from, body) => this.recovery.asked(from, body),
    'terms-held': (from, body) => this.recovery.reportsReceived(from, body),
    limits: (from, body) => this.#options.context.limits.exchange.received(from, body),
    'reports-held': (from, body) => this.#options.context.limits.keeper.serve(from, body),
    report: (from, body) => this.#options.context.limits.relayed(from, body),
    'claim-call': (from, body) => this.#passOn(from, 'claim-call', body),
    'claim-votes': (from, body) => this.#passOn(from, 'claim-votes', body),
    'claims-held': (from, body) => this.#passOn(from, 'claims-held', body),
    'claims-wanted': (from, body) => this.#passOn(from, 'claims-wanted', body),
    claims: (from, body) => this.#passOn(from, 'claims', body),
    nonces: (from, body) => this.#passOn(from, 'nonces', body),
    begin: async (from, body) => {
      // The message names presignatures. This party may still be computing its parts of them, so wait until
      // it has finished.
      if (!this.#options.context.pool.holds(from, body.presignatures))
        await this.#refiller.waitUntilHeld(from, body.presignatures);
      await this.#takePart(from, body);
    },
    end: (from, body) => {
      const id = toHex(body.id);
      this.ends.reported(from, id, body);
      this.confirmations.ended(this.participant.end(from, id, body));
    },
    ended: (from, body) => this.initiator.answers.ended(from, toHex(body.id)),
    answer: (from, body) => this.initiator.answers.answer(from, toHex(body.id), body),
    reserved: (from, body) => this.initiator.answers.reserved(from, toHex(body.id), body),
    failed: (from, body) => {
      this.initiator.answers.failed(from, toHex(body.id), body);
      this.participant.attempts.calledOff(from, toHex(body.id), body);
      this.#refiller.failed(from, toHex(body.id), body);
    },
    reserve: (from, body) => this.participant.reserve(from, toHex(body.id), body),
    unconfirmed: (from, body) => this.confirmations.asked(from, body),
    certificate: (from, body) => this.confirmations.received(from, body),
    holdings: (from, body) => this.holdings.asked(from, body),
    'holdings-answer': (from, body) => this.holdings.survey.answered(from, body),
    'refresh-preview': (from, body) => this.refreshPreviews.asked(from, body),
    'refresh-preview-answer': (from, body) => this.refreshPreviews.survey.answered(from, body),
    deletion: (from, body) => this.deletions.asked(from, body),
    'deletion-answer': (from, body) => this.deletions.answered(from, body),
    presign: async (from, body) => {
      await this.#refiller.help(from, body);
      this.#refiller.refillIfDue();
    },
    'two-machines': (from, body) => this.twoMachines.reported(from, body.party),
    disk: (from, body) => this.#options.context.disks.receiveReport(from, body.condition),
    discard: (from, body) => this.#refiller.discard(from, body.presignatures),
  };

  #handle<S extends ControlSubject>(from: PartyName, subject: S, body: ControlBody<S>): void | Promise<void> {
    return this.#handlers[subject](from, body);
  }

  #passOn<S extends ClaimSubject>(from: PartyName, subject: S, body: ClaimMessage<S>): void | Promise<void> {
    if (this.extension !== undefined) return this.extension.claims.handlers[subject](from, body);
    const { logger, context } = this.#options;
    logger.warn({ peer: from, reason: 'this daemon makes no payments' }, 'dropped a control message');
    // An answer without votes saves the peer from waiting for one.
    if ('step' in body) context.post(from, 'claim-votes', { call: body.call, votes: [] });
  }

  async #takePart(from: PartyName, begin: ControlBody<'begin'>): Promise<void> {
    const id = toHex(begin.requests[0]!.id);
    const open = begin.exclusive ? this.participant.find(id) : undefined;
    await this.participant.begin(from, begin);
    // The session may have made new shares. If this party lacks the proof that all holders have stored
    // theirs, ask the peers for it now. Do not wait for the message `end`: the initiator may have finished
    // the session without this party, and may never send that message.
    if (open?.isApproved) this.confirmations.ended(open.request.facts.key);
    this.#refiller.refillIfDue();
  }

  /**
   * Handles the failure of an operation that the peer `from` requested. That peer is told few details, so in
   * two cases this party logs a warning for its own operator:
   *
   * - A party has cheated, possibly `from` itself.
   * - The cause of the failure lies on this machine.
   */
  #reportFailure(from: PartyName, error: MpcError): void {
    this.#endIfModuleFailed(error);
    const what = FAILURE_WARNINGS[error.code];
    if (what !== undefined) this.#options.logger.warn({ peer: from, reason: withHint(error) }, what);
  }

  /**
   * Shuts the daemon down if the error comes from a failed `import()`. That can happen long after startup,
   * when a new key needs another decoder. Node.js never retries a failed import, so only a restart helps.
   */
  #endIfModuleFailed({ code, message, cause }: MpcError): void {
    if (code === 'BUG' && (isTransient(cause) || /MODULE_NOT_FOUND$/.test(Object(cause).code)))
      this.#options.fatal(
        new MpcError('FILE', `a module cannot be loaded: ${message}`, {
          hint: 'check the disk and the limit of open files, and start again',
        }),
      );
  }

  /**
   * Runs work that a peer has triggered, and shuts the daemon down if it throws. Bad input from a peer never
   * makes a handler throw, so an error means a problem at this party.
   */
  async #runOrShutDown(act: () => void | Promise<void>): Promise<void> {
    try {
      await act();
    } catch (cause) {
      this.#options.fatal(asMpcError(cause));
    }
  }
}

const CHEATED = "a party cheated during a peer's request";
const FAILED_HERE = "this machine failed during a peer's request";

/** The warning that is logged when a peer's request fails, by error code. Other failures cause no warning. */
const FAILURE_WARNINGS: Readonly<Partial<Record<ErrorCode, string>>> = {
  PROTOCOL: CHEATED,
  EQUIVOCATION: CHEATED,
  FILE: FAILED_HERE,
  BUG: FAILED_HERE,
};
