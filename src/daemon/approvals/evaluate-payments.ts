/** Evaluates the requests of payments against the approval policy. `payment-rows.ts` explains their kinds. */

import type { ApprovalPolicy, Rule } from '../../approvals/policy.js';
import type { KeyNames } from '../../approvals/rules/key-names.js';
import {
  assetNameOf,
  forReplacement,
  isLeftOut,
  withoutLimits,
} from '../../approvals/rules/payment-rules.js';
import {
  type EvaluationInputs,
  evaluatePolicy,
  type PolicyEvaluation,
  type VerifiedApproval,
} from '../../approvals/rules/rules.js';
import { groupBy } from '../../core/collections.js';
import { memoized } from '../../core/memoized.js';
import type { ApprovalRequest } from './approval-request.js';
import type { PaymentBasis } from './payment-rows.js';

type Request = ApprovalRequest & KeyNames;

const byAsset = memoized((messages: ApprovalRequest['messages']) =>
  groupBy(messages, ({ facts }) => assetNameOf(facts)),
);

/** `given` are the approvals of the request or, for a signing of rows, those of its payment request. */
export function evaluatePayments(
  basis: PaymentBasis,
  policy: ApprovalPolicy,
  request: Request,
  given: readonly VerifiedApproval[],
  inputs: EvaluationInputs,
): PolicyEvaluation {
  const judge = (rules: readonly Rule[], approvals = given): PolicyEvaluation =>
    evaluatePolicy({ ...policy, rules: [...rules] }, request, approvals, inputs);
  const judgeRows = (of: Request, messages: Request['messages']): PolicyEvaluation => {
    const [asked, plain] = [
      { ...of, messages },
      { ...inputs, replaced: undefined },
    ];
    const rules = policy.rules.filter((rule) => !isLeftOut(rule, policy.rules, of.paymentRequest!.without));
    const unlimited = { ...policy, rules: rules.map(withoutLimits), budgets: [] };
    const judged = evaluatePolicy(unlimited, asked, given, plain);
    if (judged.decision !== 'rejected') return judged;
    // The whole policy gives the true reason for a denial, but a rule that is left out must allow nothing.
    const explained = evaluatePolicy(policy, asked, given, plain);
    return explained.decision === 'rejected' ? explained : judged;
  };
  switch (basis.is) {
    case 'request':
      return together(Array.from(byAsset(request.messages).values(), (rows) => judgeRows(request, rows)));
    case 'rows': {
      const [asset = '', other] = byAsset(request.messages).keys();
      const rows = other === undefined ? byAsset(basis.of.messages).get(asset) : undefined;
      const whole = rows && judgeRows({ ...request, ...basis.of }, rows);
      const allowing = whole?.verdicts.flatMap(({ rule, state }) => (state === 'allows' ? rule : [])) ?? [];
      return withoutWaiting(judge(policy.rules.filter(({ name }) => allowing.includes(name))));
    }
    case 'covered': {
      // A rule that was renamed has its former name in `totals`.
      const rules = policy.rules.filter(({ name, totals = name }) => [name, totals].includes(basis.rule!));
      const covered = judge(rules.map((rule) => forReplacement(rule, basis)));
      if (covered.decision === 'approved') return covered;
      const other = judge(policy.rules);
      if (covered.decision === 'rejected' || other.decision === 'approved') return other;
      return { ...covered, people: [...new Set([...covered.people, ...other.people])] };
    }
    case 'automatic':
      return withoutWaiting(judge(policy.rules, []));
    case 'refused':
      return judge([]);
  }
}

/** A signing has a nonce, so it would hold up the account while approvers decide. */
const withoutWaiting = (judged: PolicyEvaluation): PolicyEvaluation =>
  judged.decision === 'waiting' ? { ...judged, decision: 'rejected', people: [] } : judged;

/** A request needs the approvals of all rules that it uses. It adds nothing to the spend totals. */
function together(parts: readonly PolicyEvaluation[]): PolicyEvaluation {
  const denied = parts.find(({ decision }) => decision === 'rejected');
  if (denied !== undefined) return denied;
  const waiting = parts.filter(({ decision }) => decision === 'waiting');
  const all = (field: 'rules' | 'approvers' | 'people'): string[] => [
    ...new Set(parts.flatMap((each) => each[field])),
  ];
  const rules = waiting.length > 0 ? [] : all('rules');
  const RANKS = ['waits', 'allows', 'refuses'];
  return {
    decision: waiting.length > 0 ? 'waiting' : 'approved',
    rule: rules[0],
    rules,
    counts: [],
    get verdicts() {
      const each = (waiting.length > 0 ? waiting : parts).flatMap(({ verdicts }) => verdicts);
      const ranked = each.toSorted((a, b) => RANKS.indexOf(a.state) - RANKS.indexOf(b.state));
      return [...new Set(each.map(({ rule }) => ranked.find((best) => best.rule === rule)!))];
    },
    nearest: waiting[0]?.nearest ?? [],
    approvers: waiting.length > 0 ? [] : all('approvers'),
    people: all('people'),
  };
}
