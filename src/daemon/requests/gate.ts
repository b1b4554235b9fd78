/**
 * The daemon's gate: the single check at the commit point of every operation. A request passes only if the
 * current rules allow it, nobody has rejected or cancelled it, and its key is not frozen. The gate then adds
 * its amount to the spend totals, writes an audit record, and waits until that record is on disk.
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
  /** The open request for each of the session's requests, in the same order. */
  readonly owners: readonly OpenRequest[];
  /** Whether the session finishes an earlier attempt, with stored partial signatures. */
  readonly isAgain: boolean;
  readonly signal: AbortSignal;
  /**
   * Awaited before the gate aborts the session because the verdict has changed. The requests stay open, and
   * can be attempted again.
   */
  readonly deferred?: ((error: BusyError) => Promise<void>) | undefined;
}

/**
 * The error codes with which the only receiver of a signature reports a wrong partial signature. With ECDSA,
 * the receiver cannot identify the sender.
 */
const WRONG_PARTIAL: readonly ErrorCode[] = ['EQUIVOCATION', 'PROTOCOL'];

/**
 * The gate of one session. It keeps the session's amounts reserved against the limits until they are added to
 * the spend totals, or until the gate is disposed.
 */
export class AttemptGate implements Disposable {
  readonly partials: AttemptPartials;
  readonly #context: GateContext;
  readonly #requests: readonly ValidRequest[];
  readonly #options: GateOptions;
  /**
   * True if the session sends a partial signature again that was already released. Its request has already
   * been evaluated, counted and recorded.
   */
  readonly #isRepeated: boolean;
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
    this.#isRepeated = options.isAgain && this.partials.canResend(requests[0]!.id);
    this.#checkDecoding();
    this.checkKeys();
    this.#admit();
  }

  /**
   * Throws if a request does not fit its key any more. The key's attributes may have changed since the
   * request was approved.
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
    if (!this.#isRepeated) {
      this.#counted = this.#admission?.count();
      if (signing !== undefined) this.partials.markReleased();
      for (const event of this.#records(signing)) record(event);
    }
    for (const owner of owners) owner.passGate(signing !== undefined);
    await this.#context.synced();
    this.#counted?.recorded();
  }

  /**
   * Undoes the effects of the gate after the session has failed, as far as that is safe. The amounts stay
   * counted after `UNDECIDED`, which is the code of every failure after a partial signature has been sent.
   * They also stay counted after `BUG`, because it is then unknown what was sent.
   */
  failed({ code }: MpcError): void {
    if (WRONG_PARTIAL.includes(code) && !this.#isRepeated) this.partials.erase();
    if (code !== 'UNDECIDED' && code !== 'BUG') this.#counted?.takeBack((id) => this.partials.canResend(id));
  }

  [Symbol.dispose](): void {
    this.#admission?.[Symbol.dispose]();
    this.#admission = undefined;
  }

  #checkDecoding(): void {
    if (!this.#isRepeated && this.#requests.some((request) => isOutdated(this.#context, request)))
      throw new BusyError('the approval policy or the holders have changed since the request was decoded');
  }

  /**
   * Computes the verdicts and reserves the amounts, or throws. Any earlier reservation of this session is
   * dropped first, so that its amounts do not count twice.
   */
  #admit(): void {
    const { policyApprovals } = this.#context;
    const { decisions } = this.#context.statements;
    for (const { id, facts } of this.#requests) {
      const rejection = decisions.rejectionOf(id) ?? (facts.lot && decisions.rejectionOf(facts.lot));
      if (rejection) throw refused(`${rejection.approval.person} has rejected the request`);
    }
    this[Symbol.dispose]();
    if (this.#isRepeated) return;
    if (policyApprovals.decides(this.#requests[0]!.operation.name))
      this.#admission = policyApprovals.admit(this.#requests.map(approvalRequest));
    else if (this.#requests.some(({ id }) => policyApprovals.hasApproved(id)))
      throw new BusyError('the approval mode has changed');
  }

  #records(signing: SigningDetails | undefined): AuditEvent[] {
    const requests = this.#requests;
    if (signing === undefined)
      return requests.map(({ id }, i) => ({ event: 'committed', id, ...this.#grounds(i) }));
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
      ...this.#grounds(i),
    }));
  }

  #grounds(index: number): Pick<AuditEventOf<'committed'>, 'rule' | 'rules' | 'approvers'> | undefined {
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
