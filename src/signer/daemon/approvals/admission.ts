/**
 * Admits requests to a session: the approval policy must allow each of them, and their amounts are reserved.
 */
import { createHash } from 'node:crypto';
import { memoized } from '../../../core/memoized.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { outflowsOf } from '../../../policy/rules/outflows.js';
import type { PolicyEvaluation } from '../../../policy/rules/rules.js';
import type { Paid } from '../../approvals/spending/outflow-log.js';
import type { RequestSpendCount } from '../../approvals/spending/spend-plan.js';
import type { CountedSpend } from '../../approvals/spending/spending.js';
import { BusyError } from '../busy-error.js';
import type { ClusterLimits, Reservation, SigningSession } from '../limits/cluster-limits.js';
import type { ApprovalRequest } from './approval-request.js';
import type { Verdict } from './verdict.js';

const digestOfMessages = memoized((messages: ApprovalRequest['messages'], key: string): string => {
  const hash = createHash('sha256').update(`ecdsa-mpc counted messages 1 ${key}\n`);
  for (const { kind, path, message } of messages)
    hash.update(`${kind} ${path.join('/')} ${message.length}\n`).update(message);
  return hash.digest('base64url');
});

/** Returns the digest by which spend totals name a request's messages. A retry has the same digest. */
export const digestOf = ({ messages, key = '' }: ApprovalRequest): string => digestOfMessages(messages, key);

export interface AdmissionContext {
  readonly policy: ApprovalPolicy;
  readonly limits: ClusterLimits;
  /** Computes the verdict. It takes the spend totals from `seen`, and adds those that are missing there. */
  readonly verdictOn: (request: ApprovalRequest, seen: Map<string, string>) => Verdict;
  readonly keyNameOf: (request: ApprovalRequest) => string | undefined;
}

/**
 * The approval policy's permission to run several requests together in one session. The amounts of these
 * requests stay reserved until they are counted, or until this object is disposed.
 */
export class Admission implements Disposable {
  readonly #context: AdmissionContext;
  readonly #requests: readonly ApprovalRequest[];
  readonly #session: SigningSession;
  /** For each message of each request, what it pays. A speed-up pays nothing beyond its original. */
  readonly #paid: readonly (readonly (Omit<Paid, 'quorum' | 'time'> | undefined)[])[];
  #reservation: Reservation | undefined;
  /** For each request, the spend totals as they were before this session's reservation. */
  readonly #seen: readonly Map<string, string>[];
  #judgements: readonly PolicyEvaluation[];

  /**
   * Throws {@link BusyError} if any request is not allowed at the moment. Throws `DISAGREEMENT` if each
   * request is allowed, but together they exceed a limit.
   */
  constructor(context: AdmissionContext, requests: readonly ApprovalRequest[], session: SigningSession) {
    this.#context = context;
    this.#requests = requests;
    this.#seen = requests.map(() => new Map());
    this.#judgements = this.#evaluate();
    this.#session = session;
    this.#paid = requests.map((request) => {
      const { key = '', messages } = request;
      const keyName = context.keyNameOf(request);
      return outflowsOf(context.policy, messages).map((purses, at) =>
        purses.length === 0 || messages[at]!.signedFee !== undefined ? undefined : { key, keyName, purses },
      );
    });
    const counts = this.#counts();
    if (counts.length > 0) this.#reservation = context.limits.reserve(context.policy, counts, session);
  }

  get judgements(): readonly PolicyEvaluation[] {
    return this.#judgements;
  }

  /**
   * Evaluates the requests again, at the gate. Returns the step that counts their amounts and stores their outflows.
   * Throws {@link BusyError} if a request is not allowed any more, or needs amounts that are not reserved.
   *
   * The spend totals count as they did at first. The signers have agreed that the amounts fit, and a cosigner
   * may have counted them already.
   */
  confirm(): () => CountedSpend | undefined {
    this.#judgements = this.#evaluate();
    const counts = this.#counts();
    const reservation = this.#reservation;
    if (counts.length > 0 && reservation === undefined)
      throw new BusyError('only a rule with a limit allows the request now');
    const count = counts.length > 0 ? reservation?.prepare(counts) : undefined;
    const outflows = this.#requests.flatMap((request, at) =>
      this.#paid[at]!.flatMap((paid, message) => {
        const consumes = request.messages[message]!.consumes?.slice();
        return paid ? Object.assign({ id: request.id, digest: digestOf(request), consumes }, paid) : [];
      }),
    );
    const { limits } = this.#context;
    return () =>
      outflows.length === 0 ? count?.() : limits.record(outflows, this.#session, reservation, count?.());
  }

  [Symbol.dispose](): void {
    this.#reservation?.[Symbol.dispose]();
    this.#reservation = undefined;
  }

  #evaluate(): PolicyEvaluation[] {
    return this.#requests.map((request, at) => {
      const verdict = this.#context.verdictOn(request, this.#seen[at]!);
      if (verdict.is === 'allow') return verdict.judgement;
      throw new BusyError('the approval policy does not allow the request at the moment');
    });
  }

  #counts(): RequestSpendCount[] {
    return this.#judgements.flatMap(({ counts }, at) => {
      const request = this.#requests[at]!;
      return counts.map((count) => {
        const signedFee =
          count.message === undefined ? undefined : request.messages[count.message]!.signedFee;
        const own = count.message === undefined ? undefined : this.#paid[at]![count.message];
        const paid = own && Object.assign({ scope: this.#context.limits.keeper.meters.scope }, own);
        return Object.assign({ signedFee, paid, id: request.id, digest: digestOf(request) }, count);
      });
    });
  }
}
