/**
 * The daemon's gate: the final check that every operation must pass at its commit point. The commit point is
 * the last moment before this party sends or stores anything that lets others complete the operation, such as
 * a partial signature.
 *
 * A request passes only if the current rules allow it, nobody has rejected or cancelled it, and its key is
 * not frozen. If a limit applies, all signers must have found that the amount fits. The gate then adds that
 * amount to the spend totals. Finally it writes an audit record, and waits until that record is on disk.
 *
 * There is one gate for each session. A session is one run of the protocol, and may serve several requests.
 */

import { whenAborted } from '../../../core/abort-signal.js';
import { toHex } from '../../../core/bytes.js';
import type { ErrorCode, MpcError } from '../../../core/errors.js';
import type { Signature } from '../../../mpc/crypto/curve/ecdsa.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { CountedSpend } from '../../approvals/spending/spending.js';
import { checkNotOnHold } from '../../party/backups/losses.js';
import { checkUnfrozen } from '../../party/freezes/check.js';
import type { SigningDetails } from '../../party/gate.js';
import { refused } from '../../party/request-fields.js';
import type { AuditEvent, AuditEventOf } from '../../storage/audit/record.js';
import type { Admission } from '../approvals/admission.js';
import type { PaymentRows } from '../approvals/payment-rows.js';
import { BusyError } from '../busy-error.js';
import type { DaemonContext } from '../context.js';
import type { SigningSession } from '../limits/cluster-limits.js';
import { approvalRequest, isOutdated, partsOf, type ValidRequest } from '../validate-request.js';
import { AttemptPartials } from './attempt-partials.js';
import type { OpenRequest } from './open-request.js';
import { keepSignedOriginals } from './signed-originals.js';

type GateContext = Pick<
  DaemonContext,
  | 'self'
  | 'cluster'
  | 'store'
  | 'clock'
  | 'policyApprovals'
  | 'limits'
  | 'rows'
  | 'keyUses'
  | 'partials'
  | 'decisions'
  | 'record'
  | 'sync'
  | 'synced'
>;

interface GateOptions {
  /** `owners[i]` holds the state of the session's request number `i`. */
  readonly owners: readonly OpenRequest[];
  /** The number of the attempt for the session's first request. */
  readonly attempt: number;
  /** Whether the session finishes an earlier attempt, with stored partial signatures. */
  readonly isAgain: boolean;
  readonly signal: AbortSignal;
  /**
   * Called and awaited if the requests cannot pass the gate now, but may pass later. The gate then aborts the
   * session, but the requests do not end, and can be attempted again.
   */
  readonly deferred?: ((error: BusyError) => Promise<void>) | undefined;
}

/**
 * The error codes that show that another signer's partial signature is wrong. They apply when only this party
 * receives the finished signature. `PROTOCOL` means that the guilty signer is known. `EQUIVOCATION` means
 * that the signer is unknown, as with ECDSA.
 */
const WRONG_PARTIAL: readonly ErrorCode[] = ['EQUIVOCATION', 'PROTOCOL'];

/**
 * The gate of one session. It reserves the amounts of the session's requests, so that concurrent sessions
 * cannot together exceed a spending limit. The reservation lasts until the amounts are added to the spend
 * totals, until the session is aborted, or until the gate is disposed.
 */
export class AttemptGate implements Disposable {
  readonly partials: AttemptPartials;
  readonly #context: GateContext;
  readonly #requests: readonly ValidRequest[];
  readonly #options: GateOptions;
  /**
   * True if the session only resends a partial signature that passed the gate in an earlier session. The
   * request has then already been evaluated, added to the spend totals and recorded.
   */
  readonly #isResend: boolean;
  readonly #session: SigningSession;
  readonly #admission: Admission | undefined;
  readonly #unlisten: () => void;
  #counted: CountedSpend | undefined;

  /**
   * Runs the gate's checks in advance, and throws if they fail. The error is a {@link BusyError} if a later
   * attempt may pass.
   */
  constructor(context: GateContext, requests: readonly ValidRequest[], options: GateOptions) {
    this.#context = context;
    this.#requests = requests;
    this.#options = options;
    this.partials = new AttemptPartials(context, requests, options.owners, options.isAgain);
    this.#isResend = options.isAgain && this.partials.canResend(requests[0]!.id);
    const [{ id, from, participants }] = requests as [ValidRequest];
    this.#session = { id: `${id} ${options.attempt}`, initiator: from, signers: participants.parties };
    this.#checkDecoding();
    this.checkKeys();
    this.#checkClients();
    this.#checkRejections();
    this.#checkRows();
    context.limits.followMode();
    if (this.#isDecidedByPolicy())
      this.#admission = context.policyApprovals.admit(requests.map(approvalRequest), this.#session);
    // An aborted session can wait for a hanging disk for minutes, but it cannot pass the gate any more.
    this.#unlisten = whenAborted(options.signal, () => this.#admission?.[Symbol.dispose]());
  }

  /**
   * Throws if a request cannot use its key any more. The key's attributes, such as its state or its allowed
   * message types, may have changed since the request was approved.
   */
  checkKeys(): void {
    for (const { operation, content, facts } of this.#requests) {
      operation.participants(content, this.#context);
      if (operation.name === 'sign') checkNotOnHold(this.#context.store, facts.key!);
    }
  }

  /**
   * Passes the gate, or throws. See `Gate` in signer/party/gate.ts. First waits for the signers' verdicts on
   * the limits. The checks and the audit records then run without an `await` between them, so that no state
   * can change in between.
   */
  async pass(signing?: SigningDetails, sessionSignal = this.#options.signal): Promise<void> {
    const { store, record, limits } = this.#context;
    const { owners, signal, deferred } = this.#options;
    let count: (() => CountedSpend | undefined) | undefined;
    let storeRows: ReturnType<PaymentRows['check']> | undefined;
    try {
      const verdicts =
        signing && limits.exchange.allowed(this.#session.id, this.#session.signers, sessionSignal);
      if (verdicts !== undefined) await verdicts;
      signal.throwIfAborted();
      if (signing !== undefined) checkUnfrozen(store, signing.keyId);
      this.#checkDecoding();
      this.#checkClients();
      this.#checkRejections();
      if (this.#isDecidedByPolicy() !== (this.#admission !== undefined)) throw modeChangedError();
      count = this.#admission?.confirm();
      storeRows = this.#checkRows();
    } catch (error) {
      if (error instanceof BusyError && !signal.aborted) await deferred?.(error);
      throw error;
    }
    if (!this.#isResend) {
      this.#counted = count?.();
      storeRows?.(this.#admission?.judgements ?? []);
      if (signing !== undefined) this.partials.markReleased();
      for (const request of this.#requests) this.#context.keyUses.signs(request);
      for (const event of this.#records(signing)) record(event);
    }
    for (const owner of owners) owner.passGate(signing !== undefined);
    await this.#context.synced();
    this.#counted?.recorded();
  }

  /**
   * Undoes the effects of the gate after the session has failed, as far as that is safe. The amounts stay in
   * the spend totals if a signature may still result:
   *
   * - The error code is `UNDECIDED`, which means that this party has sent its partial signature.
   * - The error code is `BUG`, so it is unknown what was sent.
   * - The request has a stored partial signature that can be sent again.
   */
  failed({ code }: MpcError): void {
    if (WRONG_PARTIAL.includes(code) && !this.#isResend) this.partials.erase();
    if (code !== 'UNDECIDED' && code !== 'BUG') this.#counted?.takeBack((id) => this.partials.canResend(id));
  }

  /**
   * Called when the session has succeeded. `signatures` has those of each request, if this party receives
   * them.
   *
   * The spend totals go on naming a request's messages if another quorum may have counted them too, in an
   * earlier attempt or an earlier request, or may do so after a fail-over.
   */
  succeeded(signatures: readonly (readonly Signature[])[] | undefined): void {
    const { self, limits } = this.#context;
    const { initiator, signers } = this.#session;
    if (this.#counted === undefined) return;
    const retried = this.#requests.filter((_, i) => this.#options.owners[i]!.attemptNumber > 1);
    const movable = this.#requests.filter((_, i) => this.#mayFailOver(i));
    this.#counted.ended(
      (id, digest) => retried.some((each) => each.id === id) || limits.isNamedElsewhere(digest, signers),
      (id) => movable.some((each) => each.id === id),
    );
    this.#counted = undefined;
    if (signatures !== undefined && initiator === self)
      keepSignedOriginals(limits, this.#requests, signatures);
  }

  [Symbol.dispose](): void {
    // The outcome of whatever is still counted here is unknown. Another quorum may sign the same messages.
    this.#counted?.ended(() => true);
    this.#unlisten();
    this.#admission?.[Symbol.dispose]();
  }

  /**
   * Whether the caller may repeat a request at another party. Payments, idempotency keys and JSON-RPC have
   * their own ways to count once, and are durable. A plain call becomes durable if it waits for approvers.
   */
  #mayFailOver(index: number): boolean {
    const isPlain = this.#requests[index]!.messages[0]?.payment === undefined;
    const hasWaited = this.#approvalDetails(index)?.approvers !== undefined;
    return isPlain && (hasWaited || !this.#options.owners[index]!.isDurable);
  }

  #checkDecoding(): void {
    if (!this.#isResend && this.#requests.some((request) => isOutdated(this.#context, request)))
      throw new BusyError('the approval policy or the holders have changed since the request was decoded');
  }

  /** The requests that an old copy has resumed or accepted before it was exposed must wait, too. */
  #checkClients(): void {
    const { self, limits } = this.#context;
    const isOfClient = ({ from, content }: ValidRequest): boolean => from === self && content.client !== null;
    if (!this.#isResend && limits.holdsClients && this.#requests.some(isOfClient))
      throw new BusyError(`${self} runs on an old copy of its state folder, and serves no client`);
  }

  #checkRows(): ReturnType<PaymentRows['check']> | undefined {
    return this.#isResend ? undefined : this.#context.rows.check(this.#requests.map(approvalRequest));
  }

  #checkRejections(): void {
    const { ofApprovers } = this.#context.decisions;
    for (const { id, facts } of this.#requests) {
      const rejection = ofApprovers.rejectionOf(id) ?? (facts.lot && ofApprovers.rejectionOf(facts.lot));
      if (rejection) throw refused(`${rejection.approval.person} has rejected the request`);
    }
  }

  /**
   * Whether the approval policy must allow this session. Throws if the policy has approved a request, but
   * does not decide any more.
   */
  #isDecidedByPolicy(): boolean {
    const { policyApprovals } = this.#context;
    if (this.#isResend) return false;
    if (policyApprovals.decides(this.#requests[0]!.operation.name)) return true;
    if (this.#requests.some(({ id }) => policyApprovals.hasApproved(id))) throw modeChangedError();
    return false;
  }

  #records(signing: SigningDetails | undefined): AuditEvent[] {
    const requests = this.#requests;
    if (signing === undefined)
      return requests.map(({ id }, i) => ({ event: 'committed', id, ...this.#approvalDetails(i) }));
    const key = printId(signing.keyId);
    const digests = partsOf(requests, signing.digests);
    const presignatures = partsOf(requests, signing.presignatures);
    return requests.map(({ id }, i) => ({
      event: 'signing',
      id,
      key,
      epoch: signing.epoch,
      quorum: [...signing.quorum],
      receivers: [...signing.receivers],
      digests: digests[i]!.map(toHex),
      presignatures: presignatures[i]!.map(toHex),
      ...this.#approvalDetails(i),
    }));
  }

  #approvalDetails(
    index: number,
  ): Pick<AuditEventOf<'committed'>, 'rule' | 'rules' | 'approvers'> | undefined {
    const judgement = this.#admission?.judgements[index];
    if (judgement === undefined) return undefined;
    const { rule, rules, approvers } = judgement;
    return {
      rule,
      rules: rules.length > 1 ? [...rules] : undefined,
      approvers: approvers.length > 0 ? [...approvers] : undefined,
    };
  }
}

const modeChangedError = (): BusyError => new BusyError('the approval mode has changed');
