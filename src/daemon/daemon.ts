/**
 * A party that stays up. It receives control messages of the other daemons and requests of its own users, and sees to
 * it that each request ends, here and in the audit log.
 */

import { partiesOf } from '../config/cluster.js';
import { preloadFor } from '../content/packages.js';
import { toHex } from '../core/bytes.js';
import { UndecodableError } from '../core/codec.js';
import { asMpcError, type ErrorCode, MpcError, type PartyName } from '../core/errors.js';
import { withHint } from '../core/with-hint.js';
import type { TransportLogger } from '../network/log.js';
import { lossesOf } from '../party/backups/losses.js';
import type { Outcome } from '../party/operations/operation.js';
import { operationOf, type Request } from '../party/operations/table.js';
import { isTransient } from '../storage/files/files.js';
import type { Approval } from './approvals/approval-request.js';
import { ApprovalExchange, type ExchangeOptions } from './approvals/exchange.js';
import { unlessFileFails } from './approvals/policy-file.js';
import { ClockReports } from './clock-reports.js';
import type { DaemonContext } from './context.js';
import { type ControlBody, type ControlMessage, decodeControl, type Subject } from './control-messages.js';
import { AttributeDifferences } from './keys/attribute-differences.js';
import { BackupCoverage } from './keys/backup-coverage.js';
import { BackupKeeper, type KeeperOptions } from './keys/backup-keeper.js';
import { Confirmations } from './keys/confirmations.js';
import { Deletions } from './keys/deletions.js';
import { Epochs } from './keys/epochs.js';
import { Recovery } from './keys/recovery.js';
import { Holdings } from './lots/holdings.js';
import { RefreshPreviews } from './lots/refresh-previews.js';
import { PoolRefiller } from './presignatures/refiller.js';
import { Initiator } from './requests/initiator.js';
import { LastingRequests } from './requests/lasting/lasting-requests.js';
import type { Caller, OwnRequest } from './requests/own-request.js';
import { type FailureListener, Participant } from './requests/participant.js';
import { Reviews } from './requests/reviews.js';
import type { ValidRequest } from './requests/validate-request.js';

export interface DaemonOptions {
  readonly context: DaemonContext;
  readonly approval: Approval;
  readonly version: string;
  readonly console?: ExchangeOptions['console'];
  readonly logger: TransportLogger;
  readonly reachFolder?: KeeperOptions['reach'];
  /** Told of an error that ends the daemon: what cannot be recorded must not be done. */
  readonly fatal: (error: MpcError) => void;
}

export class Daemon implements Disposable {
  readonly initiator: Initiator;
  readonly lasting: LastingRequests;
  readonly participant: Participant;
  readonly reviews: Reviews;
  readonly exchange: ApprovalExchange;
  readonly coverage: BackupCoverage;
  readonly backups: BackupKeeper;
  readonly epochs: Epochs;
  readonly attributes: AttributeDifferences;
  readonly confirmations: Confirmations;
  readonly holdings: Holdings;
  readonly refreshPreviews: RefreshPreviews;
  readonly deletions: Deletions;
  readonly recovery: Recovery;
  readonly clocks: ClockReports;
  readonly #options: DaemonOptions;
  readonly #refiller: PoolRefiller;

  constructor(options: DaemonOptions) {
    const { context, approval, logger, version, console } = options;
    this.#options = options;
    this.clocks = new ClockReports(context, logger);
    this.epochs = new Epochs(context);
    this.attributes = new AttributeDifferences(context);
    this.initiator = new Initiator(context, (peer) => this.epochs.differsInAny(peer), {
      used: (kind, count) => this.#refiller.used(kind, count),
      deferred: (own) => this.reviews.review(own.request.id),
    });
    this.lasting = new LastingRequests(context, this);
    this.coverage = new BackupCoverage(context);
    this.backups = new BackupKeeper({
      context,
      reach: options.reachFolder,
      backedUp: (keyId) => this.coverage.changed(keyId),
      stateChanged: (state) => this.coverage.folderChanged(state),
      warn: (reason) => logger.warn({ reason }, 'backups'),
    });
    this.recovery = new Recovery(context);
    lossesOf(context.store).lacksShare = (peer, key) => this.epochs.differs(peer, key);
    const failed: FailureListener = (from, error) => this.#reportFailure(from, error);
    this.participant = new Participant(context, {
      approval,
      failed,
      review: (id) => this.reviews.review(id),
      fatal: options.fatal,
    });
    const { initiator, participant } = this;
    this.reviews = new Reviews(context, [initiator, participant], options.fatal);
    for (const { watchers } of [context.policyApprovals, context.statements])
      watchers.add(() => this.reviews.reviewAll());
    this.exchange = new ApprovalExchange({
      context,
      version,
      console,
      logger,
      caughtUp: (party) => this.reviews.reviewAll(({ from }) => from === party),
    });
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

  /** Reads a request of this party's user: see {@link Initiator.read}. */
  async read(content: Request): Promise<ValidRequest> {
    try {
      const request = await this.initiator.read(content);
      const { key, quorum } = request.facts;
      if (key !== undefined && quorum !== undefined) this.epochs.checkOwn(key);
      return request;
    } catch (error) {
      this.#endIfModuleFailed(asMpcError(error));
      this.#ended(content, false);
      throw error;
    }
  }

  /** Asks the participants: see {@link Initiator.open}. */
  open(request: ValidRequest, caller: Caller): OwnRequest {
    const ends: Caller['ends'] = (end) => {
      this.lasting.ended(request, end);
      caller.ends?.(end);
    };
    this.reviews.opened();
    try {
      // An object that begins with a spread gets a hidden class of its own, which each waiting request would keep.
      return this.initiator.open(request, Object.assign({}, caller, { ends }));
    } catch (error) {
      this.#ended(request.content, false);
      throw error;
    }
  }

  /** Carries out the request that {@link open} has made: see {@link Initiator.run}. */
  async run(own: OwnRequest): Promise<Outcome> {
    try {
      return await this.initiator.run(own);
    } finally {
      this.#ended(own.request.content, own.state === 'done');
    }
  }

  /** {@link read}, {@link open} and {@link run} in one call, for a request that is made already. */
  async ask(content: Request, caller: Caller): Promise<Outcome> {
    return await this.run(this.open(await this.read(content), caller));
  }

  /** Another sharing of the key may be in force, it may have other terms or freezes, or there may be another backup of it. */
  keyChanged(keyId: Uint8Array): void {
    const { pool, store, statements } = this.#options.context;
    pool.keyChanged(keyId, store.key(keyId));
    // A failure is reported when the module is used.
    preloadFor(store.list([keyId])).catch(() => {});
    this.coverage.changed(keyId);
    this.backups.changed(keyId);
    this.epochs.changed(keyId);
    this.attributes.changed(keyId);
    this.confirmations.changed(keyId);
    this.deletions.changed(keyId);
    statements.keyChanged(toHex(keyId));
    this.recovery.changed(keyId);
    this.reviews.keyChanged(toHex(keyId));
  }

  /** The disk of `party`, which may be this one, hangs or works again. */
  diskChanged(party: PartyName, stalled: boolean): void {
    const { self, cluster, post } = this.#options.context;
    if (stalled)
      this.#options.logger.warn({ reason: `the disk of ${party} does not confirm writes` }, 'disk stalled');
    if (party !== self) void this.#guard(() => this.initiator.answers.diskChanged(party));
    else for (const peer of partiesOf(cluster)) if (peer !== self) post(peer, 'disk', { stalled });
  }

  /** Call it often: the system does not announce a step of its clock. */
  checkClock(): void {
    this.clocks.check();
    this.#options.context.policyApprovals.followClock();
    unlessFileFails(() => this.recovery.followClock());
  }

  /** The link to `peer` is up. */
  linkUp(peer: PartyName): void {
    const { self, disks, post } = this.#options.context;
    if (disks.isStalled(self)) post(peer, 'disk', { stalled: true });
    this.clocks.report(peer);
    // Before the greeting, which may lead to the removal of an approver who has frozen a key before.
    this.#options.context.statements.linkUp(peer);
    this.exchange.linkUp(peer);
    this.recovery.linkUp(peer);
    this.coverage.linkUp(peer);
    this.epochs.linkUp(peer);
    this.attributes.linkUp(peer);
    this.confirmations.linkUp(peer);
    this.deletions.linkUp(peer);
    this.initiator.answers.linkUp(peer);
    this.lasting.linkUp();
    this.participant.linkUp(peer);
    this.#refiller.look();
  }

  /** `peer` has restarted or is gone, and has forgotten everything. */
  lost(peer: PartyName, error: MpcError): void {
    this.#guard(() => {
      this.#options.context.disks.told(peer, false);
      this.clocks.lost(peer);
      this.exchange.lost(peer);
      this.#options.context.statements.reports.lost(peer);
      this.epochs.lost(peer);
      this.#options.context.pool.dropPeer(peer);
      this.initiator.answers.lost(peer, error);
      this.participant.lost(peer, error);
      this.#refiller.lost(peer, error);
    });
  }

  /**
   * Handles a control message of a peer. One that cannot be decoded is dropped: only its sender waits for it. Resolves when
   * nothing holds the message any more.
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
    await this.#guard(() => this.#handle(from, message.subject, message.body));
  }

  /** Accepts no more requests, and ends those that have not begun. */
  stop(): void {
    const reason = new MpcError('INTERRUPTED', `the daemon of ${this.#options.context.self} is stopping`, {
      hint: 'ask again when the daemon has been started',
    });
    this.#refiller[Symbol.dispose]();
    this.backups[Symbol.dispose]();
    this.lasting.stop();
    this.initiator.stop(reason);
    this.participant.stop(reason);
  }

  /** Resolves when every request has ended and nothing runs any more. Rejects with the signal's reason. */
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
    this.#options.context.pool[Symbol.dispose]();
  }

  #ended(content: Request, isDone: boolean): void {
    // A request may have failed because a peer has got a confirmation that this party lacks.
    const { exclusive, facts } = operationOf(content.operation);
    if (exclusive || !isDone) this.confirmations.ended(facts(content).key);
    this.#refiller.look();
  }

  /** A subject without a handler does not compile. */
  readonly #handlers: {
    readonly [S in Subject]: (from: PartyName, body: ControlBody<S>) => void | Promise<void>;
  } = {
    statements: (from, body) => {
      if (this.#options.context.statements.received(from, body)) this.recovery.reconciled(from);
    },
    'statements-wanted': (from) => this.#options.context.statements.wanted(from),
    suspended: (from, body) => this.#options.context.statements.reports.received(from, body),
    time: (from, body) => this.clocks.heard(from, body),
    greeting: (from, body) => this.exchange.greeted(from, body),
    waits: (from, body) => this.initiator.answers.waits(from, toHex(body.id)),
    'approvals-wanted': (from, body) => this.participant.approvalsWanted(from, toHex(body.id), body.by),
    request: async (from, body) => {
      this.reviews.opened();
      await this.participant.request(from, body);
    },
    lasting: (from, body) => this.participant.keep(from, toHex(body.id)),
    recall: (from, body) => this.participant.recall(from, toHex(body.id)),
    recalled: (from, body) => this.initiator.answers.recalled(from, toHex(body.id)),
    withdrawn: (from, body) => this.initiator.answers.withdrawn(from, toHex(body.id), body),
    given: (from, body) => this.initiator.given(from, toHex(body.id), body.presignature),
    pending: (from, body) => this.initiator.answers.pending(from, body),
    enrolment: (from, body) => this.exchange.enrolled(from, body),
    'policy-offer': (from, body) => this.exchange.offers.received(from, body.text),
    'no-policy-change': (from, body) => this.exchange.noChangeAfter(from, toHex(body.after)),
    'policy-change': (from, body) => this.exchange.missed(from, body),
    'backed-up': (from, body) => this.coverage.told(from, body),
    attributes: (from, body) => this.attributes.told(from, body),
    epochs: (from, body) => this.epochs.told(from, body),
    recovering: (from, body) => this.recovery.asked(from, body),
    'terms-held': (from, body) => this.recovery.told(from, body),
    remembered: (from, body) => this.recovery.remembered(from, body),
    begin: async (from, body) => {
      // This party may be just about to finish its parts of the presignatures that the message names.
      if (!this.#options.context.pool.holds(from, body.presignatures))
        await this.#refiller.made(from, body.presignatures);
      await this.#takePart(from, body);
    },
    end: (from, body) => this.confirmations.ended(this.participant.end(from, toHex(body.id), body)),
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
      this.#refiller.look();
    },
    disk: (from, body) => this.#options.context.disks.told(from, body.stalled),
    discard: (from, body) => this.#refiller.discard(from, body.presignatures),
  };

  #handle<S extends Subject>(from: PartyName, subject: S, body: ControlBody<S>): void | Promise<void> {
    return this.#handlers[subject](from, body);
  }

  async #takePart(from: PartyName, begin: ControlBody<'begin'>): Promise<void> {
    const id = toHex(begin.requests[0]!.id);
    const open = begin.exclusive ? this.participant.find(id) : undefined;
    await this.participant.begin(from, begin);
    // Its initiator may have cut off this party alone, and need not ever end the request.
    if (open?.isApproved) this.confirmations.ended(open.request.facts.key);
    this.#refiller.look();
  }

  /**
   * What `from` asked for has failed here. `from` is told little, so this party's user is told if somebody cheated, who may be
   * `from`, and if this machine is at fault.
   */
  #reportFailure(from: PartyName, error: MpcError): void {
    this.#endIfModuleFailed(error);
    const what = FAILURES[error.code];
    if (what !== undefined) this.#options.logger.warn({ peer: from, reason: withHint(error) }, what);
  }

  /** A new key may need decoders that were not loaded at the start. Node.js never retries a failed import, so only a restart brings the decoder back. */
  #endIfModuleFailed({ code, message, cause }: MpcError): void {
    if (code === 'BUG' && (isTransient(cause) || /MODULE_NOT_FOUND$/.test(Object(cause).code)))
      this.#options.fatal(
        new MpcError('FILE', `a module cannot be loaded: ${message}`, {
          hint: 'check the disk and the limit of open files, and start again',
        }),
      );
  }

  /** Runs what a peer has set off. An error that it throws is this party's own. */
  async #guard(act: () => void | Promise<void>): Promise<void> {
    try {
      await act();
    } catch (cause) {
      this.#options.fatal(asMpcError(cause));
    }
  }
}

const CHEATED = "a party cheated during a peer's request";
const FAILED_HERE = "this machine failed during a peer's request";

/** What this party's user is told of the failures of requests of peers. */
const FAILURES: Readonly<Partial<Record<ErrorCode, string>>> = {
  PROTOCOL: CHEATED,
  EQUIVOCATION: CHEATED,
  FILE: FAILED_HERE,
  BUG: FAILED_HERE,
};
