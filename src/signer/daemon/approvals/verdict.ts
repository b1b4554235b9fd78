/**
 * Computes the verdict of the approval policy on a request. The verdict is a pure function of its inputs. It
 * is computed again whenever an input changes, and a last time just before this party commits to the
 * operation.
 */

import type { PartyName } from '../../../core/errors.js';
import { decimal, MAX_DECIMALS } from '../../../policy/content/amount.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import type { KeyNames } from '../../../policy/rules/key-names.js';
import {
  type EvaluationInputs,
  evaluatePolicy,
  type PolicyEvaluation,
  type RuleRequest,
  type VerifiedApproval,
} from '../../../policy/rules/rules.js';
import type { TotalKey } from '../../../policy/spending/spend-entries.js';
import { joined } from '../../../policy/wording.js';
import type { PasskeyApproval } from '../../approvals/people/assertion.js';
import type { LimitUse } from '../limits/cluster-totals.js';
import type { ApprovalRequest } from './approval-request.js';
import { evaluateBatchOperation } from './evaluate-batch.js';
import { evaluatePayments } from './evaluate-payments.js';
import type { PaymentBasis } from './payment-rows.js';
import { approverRefusal, policyRefusal, type Refusal } from './refusal.js';

const MAX_REPORTERS = 3;

export interface VerdictInputs {
  readonly request: ApprovalRequest;
  readonly policy: ApprovalPolicy;
  /** Whether this party may have missed a change that replaces `policy`. */
  readonly isBehind: boolean;
  /** Whether this party is recovering the key, and may not know its name, or that it is frozen. */
  readonly isRecovering?: boolean;
  readonly key: KeyNames;
  readonly basis?: PaymentBasis | undefined;
  readonly approvals: readonly VerifiedApproval[];
  readonly rejection: PasskeyApproval | undefined;
  readonly suspended: ReadonlySet<string>;
  readonly spent: EvaluationInputs['spent'];
  /** Says who has reported a total. A denial names the parties other than `self`. */
  readonly useOf?: (key: TotalKey) => LimitUse;
  readonly self?: PartyName;
  readonly replaced?: EvaluationInputs['replaced'];
  /**
   * Like `spent`, returns how much of a limit has been used. But it is more cautious, and also counts:
   *
   * - amounts that other running requests have reserved;
   * - amounts that are over a day old by this party's clock, if the peers have not confirmed that time yet.
   *
   * Undefined if the result would be the same as that of `spent`.
   */
  readonly spentOrReserved: EvaluationInputs['spent'] | undefined;
  readonly now: Date;
}

/**
 * Whether a request is allowed, must wait, or is denied. For an allowed request, `judgement` names the rules
 * and approvers that allow it. For a waiting request, `judgement` names the approvers who can still approve
 * it.
 */
export type Verdict = { readonly judgement: PolicyEvaluation } & (
  | { readonly is: 'allow' }
  | {
      readonly is: 'wait';
      readonly until: 'approved' | 'suspension lifted' | 'reservation ended' | 'caught up';
    }
  | { readonly is: 'deny'; readonly refusal: Refusal }
);

/**
 * Computes the verdict. Some obstacles may be temporary, so they normally make a request wait instead of
 * denying it:
 *
 * - An approver is suspended: that person's approvals do not count until an operator lifts the suspension.
 * - Another request has reserved part of a limit.
 * - This party may have missed a policy change.
 * - This party has lost its state folder, and is recovering the key or the spend totals. That delays only the
 *   requests of peers, which cannot choose where they are asked.
 */
export function verdictOf(inputs: VerdictInputs): Verdict {
  const verdict = verdictOfRules(inputs);
  const { judgement } = verdict;
  const { request, rejection, basis, self, useOf } = inputs;
  if (request.from === self || rejection !== undefined || basis?.is === 'refused') return verdict;
  const isDelayed = inputs.isRecovering
    ? verdict.is !== 'wait' || verdict.until === 'reservation ended'
    : verdict.is === 'deny' &&
      judgement.nearest.some(
        ({ failures }) =>
          failures.length > 0 && failures.every(({ total }) => total && useOf?.(total).isUnknown),
      );
  return isDelayed ? untilCaughtUp(judgement) : verdict;
}

const untilCaughtUp = (judgement: PolicyEvaluation): Verdict => ({
  is: 'wait',
  until: 'caught up',
  judgement: { ...judgement, decision: 'waiting' },
});

function verdictOfRules(inputs: VerdictInputs): Verdict {
  const { request, policy, key, approvals, rejection, suspended, spent, spentOrReserved, replaced, now } =
    inputs;
  const { basis } = inputs;
  const judgeWith = (circumstances: EvaluationInputs): PolicyEvaluation => {
    const judgeOne = (one: RuleRequest): PolicyEvaluation =>
      evaluatePolicy(policy, one, approvals, circumstances);
    if (basis !== undefined)
      return evaluatePayments(basis, policy, { ...request, ...key }, approvals, circumstances);
    return request.keys
      ? evaluateBatchOperation(request, judgeOne)
      : judgeOne(Object.assign({}, request, key));
  };
  const strict = judgeWith({ now, replaced, suspended, spent: spentOrReserved ?? spent });
  if (rejection !== undefined) return { is: 'deny', refusal: approverRefusal(rejection), judgement: strict };
  if (basis?.is === 'refused') return { is: 'deny', refusal: basis.refusal, judgement: strict };
  if (strict.decision === 'approved') return { is: 'allow', judgement: strict };

  const judgement = spentOrReserved === undefined ? strict : judgeWith({ now, replaced, suspended, spent });
  if (judgement.decision === 'approved') return { is: 'wait', until: 'reservation ended', judgement };
  const deny = (): Verdict => {
    let refusal: Refusal | undefined;
    return {
      is: 'deny',
      judgement,
      // Planning a file tries many requests, and reads the reasons of few.
      get refusal() {
        const total = judgement.nearest[0]?.failures[0]?.total;
        refusal ??= policyRefusal(
          judgement,
          total && inputs.useOf && sourceOf(inputs.useOf(total), inputs.self),
        );
        return refusal;
      },
    };
  };
  // This request is one part of a batch operation on many keys (`lot`). Approvers decide only on the batch
  // operation as a whole, and are never asked about its parts. So this request must not wait for approvers.
  if (request.lot !== undefined) return deny();
  if (judgement.decision === 'waiting') return { is: 'wait', until: 'approved', judgement };
  if (suspended.size > 0) {
    const unsuspended = judgeWith({ now, replaced, spent });
    if (unsuspended.decision !== 'rejected') {
      const people = unsuspended.people.filter((person) => !suspended.has(person));
      // If a rule refuses only because approvers are suspended, change its state to `waits`. Keep its
      // reasons, because they name the suspended approvers.
      const open = new Set(
        unsuspended.verdicts.flatMap(({ rule, state }) => (state === 'refuses' ? [] : rule)),
      );
      const verdicts = judgement.verdicts.map((each) =>
        open.has(each.rule) ? { ...each, state: 'waits' as const } : each,
      );
      return {
        is: 'wait',
        until: 'suspension lifted',
        judgement: { ...judgement, decision: 'waiting', people, verdicts },
      };
    }
  }
  return inputs.isBehind ? untilCaughtUp(judgement) : deny();
}

/** The largest figure counts, so one dishonest party can use up a limit. Operators must learn which one. */
function sourceOf({ isUnknown, quorums }: LimitUse, self: PartyName | undefined): string | undefined {
  if (isUnknown) return `it counts as used up until ${self} has the totals of its peers`;
  const reported = quorums
    .filter(({ party }) => party !== self)
    .sort((a, b) => Number(a.units < b.units) - Number(a.units > b.units))
    .slice(0, MAX_REPORTERS)
    .map(({ party, units, sources }) => {
      const source = sources.length > 0 ? ` second-hand from ${sources.join(', ')}` : '';
      return `${party} reports ${decimal(units, MAX_DECIMALS)}${source}`;
    });
  return reported.length === 0 ? undefined : `of the total, ${joined(reported)}`;
}
