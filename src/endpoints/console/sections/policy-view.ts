/** Prepares the approval policy in force for display on the "Approvers and rules" page. */
import { namedLists } from '../../../approvals/changes.js';
import type { TotalName } from '../../../approvals/condition.js';
import { payeeLists } from '../../../approvals/edits.js';
import { enrolmentId } from '../../../approvals/enrolments.js';
import type { ApprovalPolicy, Rule } from '../../../approvals/policy.js';
import { type RuleDescription, unitOf, wordsOfRule } from '../../../approvals/sentences.js';
import { rulesOf } from '../../../approvals/summary.js';
import { clusterWarningsOf } from '../../../approvals/surroundings.js';
import { warningsOf } from '../../../approvals/warnings.js';
import { withThousandsSeparators } from '../../../approvals/wording.js';
import { partiesOf } from '../../../config/cluster.js';
import { normalizedAddress } from '../../../content/addresses.js';
import { decimal, MAX_DECIMALS, unitsOf } from '../../../content/amount.js';
import { chainText } from '../../../content/ethereum/assets.js';
import { memoized } from '../../../core/memoized.js';
import { visible } from '../../../core/untrusted.js';
import type { PublicContext } from '../../../daemon/context.js';

/**
 * A daily limit of a rule, and how much of it this party has counted as spent. The amounts have thousands
 * separators.
 */
export interface DailyLimitView {
  readonly sum: TotalName;
  readonly unit: string;
  readonly most: string;
  readonly spent: string;
  readonly left: string;
  /** The fraction of the limit that is left, from 0 to 1. */
  readonly share: number;
}

export interface RuleView extends RuleDescription, Pick<Rule, 'name' | 'approvals'> {
  readonly limits: readonly DailyLimitView[];
}

/** The parts of the view that depend only on the policy file, and can therefore be cached. */
const partsOf = memoized((policy: ApprovalPolicy) => ({
  text: policy.text,
  people: Array.from(policy.people, ([name, { passkeys, asks }]) => ({
    name,
    asks,
    fingerprints: passkeys.map((passkey) => enrolmentId(name, passkey)),
    groups: [...policy.groups].flatMap(([group, members]) => (members.includes(name) ? [group] : [])),
    rules: rulesOf(name, policy).length,
  })),
  groups: [...policy.groups.keys()],
  payeeLists: payeeLists(policy),
  lists: Array.from(namedLists(policy), ([name, items]) => ({
    name,
    items: items.map((item) => {
      const text = typeof item === 'string' ? item : item.address;
      const address = normalizedAddress(text);
      const { name: called, notBefore } = typeof item === 'string' ? {} : item;
      return { text: visible(text), name: called, notBefore, isAddress: address !== undefined };
    }),
  })),
  tokens: policy.tokens.map((token) => ({ ...token, chainName: chainText(token.chain, policy) })),
  contracts: policy.contracts.map(({ functions, ...contract }) => ({
    ...contract,
    chainName: chainText(contract.chain, policy),
    functions: functions.map(({ abi }) => visible(abi)),
  })),
  chains: policy.chains,
  wallets: policy.wallets.map(({ name, descriptor }) => ({ name, descriptor: visible(descriptor) })),
}));

export interface PolicyView extends ReturnType<typeof partsOf> {
  readonly rules: readonly RuleView[];
  readonly warnings: readonly string[];
}

/** Only the parties are given, so that the result can be cached. The daemon adds what else it knows. */
const warningsIn = memoized((policy: ApprovalPolicy, ...parties: string[]) => {
  const fromDaemon = new Set(clusterWarningsOf(policy, { parties }));
  return [...warningsOf(policy, { parties })].filter((warning) => !fromDaemon.has(warning));
});

export const viewOf = (policy: ApprovalPolicy, context: PublicContext): PolicyView => ({
  ...partsOf(policy),
  warnings: [
    ...new Set([
      ...context.policyApprovals.warnings.all,
      ...warningsIn(policy, ...partiesOf(context.cluster)),
    ]),
  ],
  rules: policy.rules.map((rule) => ({
    name: rule.name,
    approvals: rule.approvals,
    ...wordsOfRule(rule, policy),
    limits: (['amount', 'fee'] as const).flatMap((sum) => limitOf(rule, sum, policy, context)),
  })),
});

function limitOf(
  rule: Rule,
  sum: TotalName,
  policy: ApprovalPolicy,
  context: PublicContext,
): DailyLimitView[] {
  const most = sum === 'fee' ? rule.feesPerDay : rule.perDay;
  if (most === undefined) return [];
  const spent = context.policyApprovals.spent(rule.name, sum);
  // Clamp at zero, because the limit may have been lowered below the amount that is already spent.
  const left = unitsOf(most) > unitsOf(spent) ? unitsOf(most) - unitsOf(spent) : 0n;
  const fractionLeft = left === 0n ? 0 : Number((left * 1000n) / unitsOf(most)) / 1000;
  const unit = unitOf(rule, policy, sum);
  return [
    {
      sum,
      unit,
      most: withThousandsSeparators(most),
      spent: withThousandsSeparators(spent),
      left: withThousandsSeparators(decimal(left, MAX_DECIMALS)),
      share: fractionLeft,
    },
  ];
}
