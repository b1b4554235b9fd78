/**
 * The warnings that a daemon logs when it loads its approval policy. They point out rules that allow less
 * than the same rules did in ecdsa-mpc 0.3, limits that may have no effect, and tests that prove nothing.
 */
import { coinOf, tokenAt } from '../../content/ethereum/assets.js';
import { FACTORY } from '../../content/ethereum/deployment.js';
import { signatureOf } from '../../content/ethereum/function-entry.js';
import { WRAPPERS } from '../../content/ethereum/wrappers.js';
import { isForCoin } from '../../parts.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import { BASIC_FUNCTIONS } from '../../rules/call-conditions.js';
import { itemsOf } from '../../rules/comparisons.js';
import { joinedAbridged, titled } from '../../wording.js';
import { sampleWarningsOf } from '../samples.js';
import { entriesOf, type ListedContractFunction, unrestrictedAddressWarnings } from './call-warnings.js';

export const startWarningsOf = (policy: ApprovalPolicy): string[] => [
  ...policy.rules.flatMap((rule) =>
    Array.from(ofRule(rule, policy), (warning) => `${titled(rule.name)} ${warning}`),
  ),
  ...sampleWarningsOf(policy),
];

function* ofRule(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { asset, contract, kind, statuses } = rule;
  if (statuses?.includes('good') === false && (kind?.includes('crl') ?? true))
    yield 'allows no full CRL, which implies that all omitted certificates are good: add good to statuses, or limit kind to ocsp';
  if (rule.function?.includes('transferFrom') && rule.account === undefined)
    yield `allows transferFrom only out of the key's own account: name the owners in account, or "@own"`;
  const entries = entriesOf(rule, policy);
  if (isForCoin(rule, policy) && contract !== undefined) {
    const names = entries.filter((each) => !hasAsset(each, policy)).map(({ name }) => name);
    if (names.length > 0)
      yield `does not allow ${joinedAbridged([...new Set(names)])}, since attached coin does not make a call a payment of ${asset}: add asset to the entry in contracts`;
    if (itemsOf(contract, policy.lists).some((address) => address.toLowerCase() === FACTORY.toLowerCase()))
      yield `allows no new contract, which is not a payment of ${asset}: use value in place of asset`;
  }
  const ofCoin = entries.filter(
    ({ listed, contract }) =>
      listed.asset !== undefined &&
      listed.asset === coinOf(contract.chain, policy) &&
      listed.asset === (asset ?? listed.asset),
  );
  yield* unrestrictedAddressWarnings(rule, ofCoin);
}

/**
 * Whether it is known which asset this contract function moves. The asset comes from the function's entry in
 * the policy's `contracts`, or from built-in support for the function. Also true for a function that only
 * wraps other calls, and so needs no asset.
 */
export function hasAsset(
  { name, listed, contract }: ListedContractFunction,
  context: ApprovalPolicy,
): boolean {
  const { chain, address } = contract;
  if (listed.asset !== undefined || WRAPPERS.has(signatureOf(listed).selector)) return true;
  const token = tokenAt(context.tokens, chain, address);
  if (token !== undefined && BASIC_FUNCTIONS.includes(name)) return true;
  // A wrapped coin, such as `WETH`, `WETH9` or `Wrapped Ether`, has built-in `deposit` and `withdraw`
  // functions.
  const wrapped = /^W(?:RAPPED )?(.+?)9?$/.exec((token?.symbol ?? contract.name).toUpperCase())?.[1] ?? '';
  return /^(deposit|withdraw)$/.test(name) && [coinOf(chain, context), 'ETHER', 'MATIC'].includes(wrapped);
}
