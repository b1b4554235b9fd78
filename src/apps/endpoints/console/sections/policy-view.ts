/** Prepares the approval policy in force for display on the "Approvers and rules" page. */

import { memoized } from '../../../../core/memoized.js';
import { visible } from '../../../../core/untrusted.js';
import { namedLists } from '../../../../policy/authoring/changes.js';
import { payeeLists } from '../../../../policy/authoring/lookups.js';
import { type RuleDescription, textOfBudget, wordsOfRule } from '../../../../policy/authoring/sentences.js';
import { rulesOf } from '../../../../policy/authoring/summary.js';
import { clusterWarningsOf } from '../../../../policy/authoring/warnings/surroundings.js';
import { warningsOf } from '../../../../policy/authoring/warnings/warnings.js';
import { normalizedAddress } from '../../../../policy/content/addresses.js';
import { unitsOf } from '../../../../policy/content/amount.js';
import type { ChainId } from '../../../../policy/content/catalog.js';
import { chainText, coinOf } from '../../../../policy/content/ethereum/assets.js';
import { enrolmentId } from '../../../../policy/passkey-id.js';
import type { ApprovalPolicy, Budget, Rule } from '../../../../policy/policy.js';
import { ABILITIES } from '../../../../policy/users.js';
import { withThousandsSeparators } from '../../../../policy/wording.js';
import type { BudgetFigure, LimitFigure, TotalFigure } from '../../../../signer/api/limit-schemas.js';
import { partiesOf } from '../../../../signer/config/cluster.js';
import { describeApprovalPolicy } from '../../../../signer/service/approvals/approvals.js';
import type { Service } from '../../../../signer/service/service.js';

/**
 * The cluster's figure for a limit, for display. All amounts have thousands separators. `most` and `spent`
 * are the limit and its used part.
 */
export interface LimitView extends Omit<TotalFigure, 'limit' | 'used'>, Partial<Pick<LimitFigure, 'sum'>> {
  readonly most: string;
  readonly spent: string;
  /** The fraction of the limit that is left, from 0 to 1. */
  readonly share: number;
}

export interface RuleView extends RuleDescription, Pick<Rule, 'name' | 'approvals'> {
  readonly limits: readonly LimitView[];
}

export interface BudgetView {
  readonly name: string;
  /** The name without the escapes that `name` gets for display, for use in edits. */
  readonly exactName: string;
  readonly sentence: string;
  readonly limits: readonly LimitView[];
  readonly fields: Pick<Budget, 'to' | 'key' | 'perDay' | 'perMonth' | 'monthZone'>;
}

export function budgetViewOf(
  budget: Budget,
  policy: ApprovalPolicy,
  figures: readonly BudgetFigure[],
): BudgetView {
  const { name, to, key, perDay, perMonth, monthZone } = budget;
  return {
    name,
    exactName: name,
    sentence: textOfBudget(budget, policy),
    limits: figures.flatMap(({ budget: its, ...figure }) => (its === name ? limitViewOf(figure) : [])),
    fields: { to, key, perDay, perMonth, monthZone },
  };
}

/** An asset that a budget can count. Bitcoin has no chain. */
export interface AssetChoice {
  readonly symbol: string;
  readonly chain: ChainId | undefined;
  readonly chainName: string;
}

/** Returns the policy's tokens, the coins of its chains (by default Ethereum's), and Bitcoin. */
export function assetChoicesOf(policy: ApprovalPolicy): AssetChoice[] {
  const { tokens, rules, budgets } = policy;
  const named = [...tokens, ...rules, ...budgets.flatMap(({ assets }) => assets), ...policy.chains];
  const chains = new Set(named.flatMap(({ chain }) => chain ?? []));
  const coins = [...(chains.size === 0 ? [1] : chains)].flatMap((chain) => {
    const symbol = coinOf(chain, policy);
    return symbol === undefined ? [] : { symbol, chain };
  });
  const bitcoins = rules.some(({ asset }) => asset === 'tBTC') ? ['BTC', 'tBTC'] : ['BTC'];
  return [
    ...[...tokens, ...coins].map(({ symbol, chain }) => ({
      symbol,
      chain,
      chainName: chainText(chain, policy),
    })),
    ...bitcoins.map((symbol) => ({ symbol, chain: undefined, chainName: 'Bitcoin' })),
  ];
}

/** Returns the parts of a policy that can be large. The addresses of payees are only counted. */
export function fileViewOf(policy: ApprovalPolicy) {
  const forPayees = new Set(payeeLists(policy));
  const lists = Array.from(namedLists(policy), ([name, all]) => {
    const items = all.flatMap((item) => {
      const text = typeof item === 'string' ? item : item.address;
      const isAddress = normalizedAddress(text) !== undefined;
      const { name: called, notBefore } = typeof item === 'string' ? {} : item;
      return isAddress && forPayees.has(name)
        ? []
        : { text: visible(text), name: called, notBefore, isAddress };
    });
    return { name, items, isForPayees: forPayees.has(name), payees: all.length - items.length };
  });
  return { hash: policy.hash, text: policy.text, lists };
}
export type PolicyFileView = ReturnType<typeof fileViewOf>;

/** The parts of the view that depend only on the policy file, and can therefore be cached. */
const partsOf = memoized((policy: ApprovalPolicy) => ({
  hash: policy.hash,
  people: Array.from(policy.people, ([name, { passkeys, asks }]) => ({
    name,
    asks,
    fingerprints: passkeys.map((passkey) => enrolmentId(name, passkey)),
    groups: [...policy.groups].flatMap(([group, members]) => (members.includes(name) ? [group] : [])),
    rules: rulesOf(name, policy).length,
  })),
  viewers: Array.from(policy.viewers, ([name, { role, passkeys }]) => ({
    name,
    role,
    abilities: ABILITIES[role],
    fingerprints: passkeys.map((passkey) => enrolmentId(name, passkey)),
  })),
  groups: [...policy.groups.keys()],
  tokens: policy.tokens.map((token) => ({ ...token, chainName: chainText(token.chain, policy) })),
  contracts: policy.contracts.map(({ functions, ...contract }) => ({
    ...contract,
    chainName: chainText(contract.chain, policy),
    functions: functions.map(({ abi }) => visible(abi)),
  })),
  chains: policy.chains,
  assets: assetChoicesOf(policy),
  wallets: policy.wallets.map(({ name, descriptor }) => ({ name, descriptor: visible(descriptor) })),
}));

export interface PolicyView extends ReturnType<typeof partsOf> {
  readonly rules: readonly RuleView[];
  readonly budgets: readonly BudgetView[];
  readonly warnings: readonly string[];
  readonly ignoredTotals: readonly string[];
}

/** Only the parties are given, so that the result can be cached. The daemon adds what else it knows. */
const warningsIn = memoized((policy: ApprovalPolicy, ...parties: string[]) => {
  const fromDaemon = new Set(clusterWarningsOf(policy, { parties }));
  return [...warningsOf(policy, { parties })].filter((warning) => !fromDaemon.has(warning));
});

export function viewOf(policy: ApprovalPolicy, service: Service): PolicyView {
  const described = describeApprovalPolicy(service);
  const { warnings = [], limits = [], budgets = [], ignoredTotals = [] } = described;
  return {
    ...partsOf(policy),
    warnings: [...new Set([...warnings, ...warningsIn(policy, ...partiesOf(service.context.cluster))])],
    rules: policy.rules.map((rule) => ({
      name: rule.name,
      approvals: rule.approvals,
      ...wordsOfRule(rule, policy),
      limits: limits.flatMap(({ rule: name, ...figure }) => (name === rule.name ? limitViewOf(figure) : [])),
    })),
    budgets: policy.budgets.map((budget) => budgetViewOf(budget, policy, budgets)),
    ignoredTotals,
  };
}

function limitViewOf({ limit, used, left, next, quorums, ...rest }: TotalFigure): LimitView {
  const grouped = <T extends { readonly used: string }>(figure: T): T => ({
    ...figure,
    used: withThousandsSeparators(figure.used),
  });
  return {
    ...rest,
    most: withThousandsSeparators(limit),
    spent: withThousandsSeparators(used),
    left: withThousandsSeparators(left),
    share: unitsOf(left) === 0n ? 0 : Number((unitsOf(left) * 1000n) / unitsOf(limit)) / 1000,
    next: next && { at: next.at, left: withThousandsSeparators(next.left) },
    quorums: quorums.map((each) => ({
      ...grouped(each),
      contradiction: each.contradiction && grouped(each.contradiction),
    })),
  };
}
