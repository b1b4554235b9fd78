/** Warns about budgets that count less than they seem to. budgets.ts says what a budget sees. */

import { groupBy } from '../../../core/collections.js';
import { memoized } from '../../../core/memoized.js';
import { chainText, coinOf } from '../../content/ethereum/assets.js';
import type { RiskFlag } from '../../content/risk-flags.js';
import { seenAs } from '../../lists.js';
import type { ApprovalPolicy, Budget, Rule } from '../../policy.js';
import { mayShareKey } from '../../rules/key-names.js';
import { joined, joinedAbridged, titled, word } from '../../wording.js';
import { entriesOf } from './call-warnings.js';
import { addressesOf, isForOtherMessages } from './overlaps.js';
import { hasAsset } from './start-warnings.js';

export function* warningsOfBudgets(policy: ApprovalPolicy): Generator<string> {
  if (policy.budgets.length === 0) return;
  for (const budget of policy.budgets)
    for (const warning of [...recipientWarnings(budget, policy), ...chainWarnings(budget, policy)])
      yield `the budget ${titled(budget.name)} ${warning}`;
  for (const rule of policy.rules) {
    if (rule.operation !== 'sign' || isForOtherMessages(rule)) continue;
    const keys = rule.key && new Set(rule.key);
    const ways = new Set<string>();
    const names = new Set<string>();
    for (const { what, moves } of unseenWaysOf(rule, policy))
      for (const { name, assets, key } of policy.budgets)
        if (assets.some(moves) && (!keys || !key || names.has(name) || mayShareKey(keys, key))) {
          ways.add(what);
          names.add(name);
        }
    if (names.size > 0)
      yield `${titled(rule.name)} could move assets of the budget${names.size === 1 ? '' : 's'} ${joinedAbridged([...names].map(titled))} uncounted, through ${joined([...ways])}`;
  }
}

const namesByLook = memoized(({ lists }: ApprovalPolicy) => groupBy(lists.payees?.keys() ?? [], seenAs));

function* recipientWarnings({ to, assets }: Budget, policy: ApprovalPolicy): Generator<string> {
  if (to === undefined) return;
  const addresses = to.flatMap((text) => addressesOf(policy, text));
  const fits = ({ chain }: Asset): boolean =>
    addresses.some((address) => address.startsWith('0x') === (typeof chain === 'number'));
  if (addresses.length === 0) yield `counts nothing: ${to.join(', ')} is empty`;
  else if (!assets.some(fits)) yield 'counts nothing: none of its recipients has an address on its chains';
  const looks = new Set(to.filter((text) => policy.lists.payees?.has(text)).map(seenAs));
  const named = new Set(to);
  const missed = [...looks]
    .flatMap((look) => namesByLook(policy).get(look)!)
    .filter((name) => !named.has(name));
  if (missed.length > 0)
    yield `does not count ${joinedAbridged(missed.map(titled))}, which looks like its payee: spell the names alike`;
}

/** A token, or a rule for a coin, that is written by hand does not get into the budgets by itself. */
function* chainWarnings({ assets, to, key }: Budget, policy: ApprovalPolicy): Generator<string> {
  const alike = policy.budgets.filter((each) => String([each.to, each.key]) === String([to, key]));
  const payable = [...policy.tokens.map(({ chain, symbol }) => ({ chain, asset: symbol })), ...policy.rules];
  const missed = payable.flatMap(({ chain, asset }) =>
    chain !== undefined &&
    assets.some((each) => each.asset === asset) &&
    !alike.some((each) => each.assets.some((one) => one.chain === chain && one.asset === asset))
      ? `${word(asset!)} on ${chainText(chain, policy)}`
      : [],
  );
  if (missed.length > 0)
    yield `does not count ${joinedAbridged([...new Set(missed)])}: add that to its assets`;
}

type Asset = Budget['assets'][number];

/** A sort of message whose outflows are not decoded, and the assets that it could move. */
interface UnseenWay {
  readonly what: string;
  readonly moves: (asset: Asset) => boolean;
}

const UNSEEN_FLAGS: readonly RiskFlag[] = ['deployments', 'delegations', 'delegatecalls', 'self-calls'];

function* unseenWaysOf(rule: Rule, policy: ApprovalPolicy): Generator<UnseenWay> {
  const { kind, allow = [], asset, function: called } = rule;
  const signs = (name: NonNullable<Rule['kind']>[number]): boolean => kind?.includes(name) ?? true;
  if (kind?.includes('digest')) yield { what: 'raw digests', moves: () => true };
  const isTyped = signs('ethereum-typed-data');
  if (!isTyped && !signs('ethereum') && !signs('ethereum-authorization')) return;
  const isOnChain = ({ chain }: Asset): boolean =>
    typeof chain === 'number' && chain === (rule.chain ?? chain);
  // The key's own coin leaves only as the value of a transaction, which is counted.
  const isMovable = (each: Asset): boolean =>
    isOnChain(each) && (rule.account !== undefined || each.asset !== coinOf(each.chain!, policy));
  if (allow.includes('unread-bytes')) yield { what: 'unread-bytes', moves: isOnChain };
  // A rule with an asset allows only messages that are decoded as payments of it.
  if (asset !== undefined) return;
  for (const what of allow) if (UNSEEN_FLAGS.includes(what)) yield { what, moves: isOnChain };
  const blind = entriesOf(rule, policy).filter((entry) => !hasAsset(entry, policy));
  const chains = new Set<Asset['chain']>(blind.map(({ contract }) => contract.chain));
  yield {
    what: `calls of ${joinedAbridged([...new Set(blind.map(({ name }) => name))])}, whose entry in contracts names no asset`,
    moves: (each) => chains.has(each.chain) && isMovable(each),
  };
  if (allow.includes('calls') && called?.includes('approveHash'))
    yield { what: 'approveHash', moves: isOnChain };
  // Only a condition on a decoded field proves that typed data is decoded. Its `type` does not: the Safe may
  // be unlisted, or a permit may name no chain. Such a message has no `account` either, and can move a
  // Safe's coin.
  if (isTyped && (called ?? rule.to ?? rule.fee ?? rule.feesPerDay ?? rule.codeHash) === undefined)
    yield { what: 'typed data that is not decoded as a payment', moves: isOnChain };
}
