/**
 * The daemon's gate: the final check that every operation must pass at its commit point. The commit point is
 * the last moment before this party sends or stores anything that lets others complete the operation, such as
 * a partial signature.
 *
 * A request passes only if the current rules allow it, nobody has rejected or cancelled it, and its key is
 * not frozen. The gate then adds the request's amount to the spend totals, against which spending limits are
 * checked. Finally it writes an audit record, and waits until that record is on disk.
 *
 * There is one gate for each session. A session is one run of the protocol, and may serve several requests.
 */
import type { CountedSpend } from '../../approvals/spending.js';
import { toHex } from '../../core/bytes.js';
import type { ErrorCode, MpcError } from '../../core/errors.js';
import { checkUnfrozen } from '../../party/freezes/check.js';
import type { SigningDetails } from '../../party/gate.js';
import { refused } from '../../party/request-fields.js';

import { printId } from '../../protocol/key-share.js';
import type { AuditEvent, AuditEventOf } from '../../storage/audit/record.js';
import type { Admission } from '../approvals/policy-approvals.js';
import { BusyError } from '../busy-error.js';
import type { DaemonContext } from '../context.js';
import { approvalRequest, isOutdated, partsOf, type ValidRequest } from '../validate-request.js';
import { AttemptPartials } from './attempt-partials.js';
import type { OpenRequest } from './open-request.js';

type GateContext = Pick<
  DaemonContext,
  | 'self'
  | 'cluster'
  | 'store'
  | 'clock'
  | 'policyApprovals'
  | 'partials'
  | 'statements'
  | 'record'
  | 'sync'
  | 'synced'
>;

interface GateOptions {
  /** `owners[i]` holds the state of the session's request number `i`. */
  readonly owners: readonly OpenRequest[];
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
 * totals, or until the gate is disposed.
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
  #admission: Admission | undefined;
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
    this.#checkDecoding();
    this.checkKeys();
    this.#admit();
  }

  /**
   * Throws if a request cannot use its key any more. The key's attributes, such as its state or its allowed
   * message types, may have changed since the request was approved.
   */
  checkKeys(): void {
    for (const { operation, content } of this.#requests) operation.participants(content, this.#context);
  }

  /**
   * Passes the gate, or throws. See `Gate` in party/gate.ts. The checks and the audit records run
   * without an `await` between them, so that no state can change in between.
   */
  async pass(signing?: SigningDetails): Promise<void> {
    const { store, record } = this.#context;
    const { owners, signal, deferred } = this.#options;
    signal.throwIfAborted();
    if (signing !== undefined) checkUnfrozen(store, signing.keyId);
    try {
      this.#checkDecoding();
      this.#admit();
    } catch (error) {
      if (error instanceof BusyError) await deferred?.(error);
      throw error;
    }
    if (!this.#isResend) {
      this.#counted = this.#admission?.count();
      if (signing !== undefined) this.partials.markReleased();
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

  [Symbol.dispose](): void {
    this.#admission?.[Symbol.dispose]();
    this.#admission = undefined;
  }

  #checkDecoding(): void {
    if (!this.#isResend && this.#requests.some((request) => isOutdated(this.#context, request)))
      throw new BusyError('the approval policy or the holders have changed since the request was decoded');
  }

  /**
   * Evaluates the rules for the requests, and reserves their amounts. Throws if a request is not allowed. Any
   * earlier reservation of this session is dropped first, so that the amounts do not count twice.
   */
  #admit(): void {
    const { policyApprovals } = this.#context;
    const { decisions } = this.#context.statements;
    for (const { id, facts } of this.#requests) {
      const rejection = decisions.rejectionOf(id) ?? (facts.lot && decisions.rejectionOf(facts.lot));
      if (rejection) throw refused(`${rejection.approval.person} has rejected the request`);
    }
    this[Symbol.dispose]();
    if (this.#isResend) return;
    if (policyApprovals.decides(this.#requests[0]!.operation.name))
      this.#admission = policyApprovals.admit(this.#requests.map(approvalRequest));
    else if (this.#requests.some(({ id }) => policyApprovals.hasApproved(id)))
      throw new BusyError('the approval mode has changed');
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
