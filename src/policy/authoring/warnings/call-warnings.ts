/**
 * Warns about approval rules for contract calls that allow more or less than their authors probably intended.
 *
 * The section `contracts` of the approval policy lists contracts. It has an *entry* for each contract
 * function whose calls can be decoded. An entry can also say which asset the function moves, and which
 * argument is the recipient.
 */

import { memoized } from '../../../core/memoized.js';
import type { ChainId, Contract, ListedFunction } from '../../content/catalog.js';
import { signatureOf } from '../../content/ethereum/function-entry.js';
import { APPROVE_HASH, SAFE_FUNCTIONS } from '../../content/ethereum/safe.js';
import { parseSignature, plainTypesOf } from '../../content/ethereum/signature.js';
import { hasCoin, isForCoin } from '../../parts.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import { BASIC_FUNCTIONS, plainName, shortName } from '../../rules/call-conditions.js';
import { itemsOf, meansOwn } from '../../rules/comparisons.js';
import { functionsOf } from '../../rules/defaults.js';
import { joinedAbridged } from '../../wording.js';

/**
 * Yields the warnings for a rule. Each warning is a sentence without a subject: the caller puts the rule's
 * name in front.
 */
export function* warningsOfCalls(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { allow, account, codeHash, contract, kind, asset, value, approvals } = rule;
  const namesOtherAccounts = account?.some((text) => !meansOwn(text, policy.lists));
  const isByAllowance = rule.function?.every((name) => name === 'transferFrom' || name === 'permit');
  if (allow === undefined && namesOtherAccounts && !isByAllowance)
    yield 'sees no calls of other accounts: add allow, which may be empty';
  if (allow === undefined && contract !== undefined && kind?.join() === 'ethereum')
    yield 'sees no contract of a transaction: add allow, which may be empty';
  if (codeHash !== undefined && !allow?.includes('deployments'))
    yield 'can never be met: add deployments to allow';
  if (allow?.includes('delegations') && contract === undefined)
    yield 'allows no delegation: add contract, with the delegates';
  yield* warningsOfEntries(rule, policy);
  if (asset !== undefined && !isForCoin(rule, policy))
    yield* unrestrictedAddressWarnings(
      rule,
      entriesOf(rule, policy).filter(({ listed }) => listed.asset === asset),
    );
  if (approvals > 0) return;
  const takeover = allow?.find((name) => name === 'self-calls' || name === 'delegations');
  if (takeover !== undefined)
    yield `allows ${takeover} without human approval, which can transfer control of an account`;
  if (asset !== undefined && !isForCoin(rule, policy) && hasCoin({ value }))
    yield `attaches coin without human approval or a daily limit: ${rule.perDay === undefined && rule.perMonth !== undefined ? 'perMonth' : 'perDay'} counts ${asset} only`;
}

/**
 * The *built-in* contract functions. For some contracts, such as tokens, calls of these functions are decoded
 * without an entry in `contracts`.
 */
const BUILT_IN: ReadonlySet<string> = new Set([
  ...BASIC_FUNCTIONS,
  ...[
    'deposit',
    'withdraw',
    'safeTransferFrom',
    'safeBatchTransferFrom',
    'setApprovalForAll',
    'cancelAuthorization',
  ],
  ...[...SAFE_FUNCTIONS, APPROVE_HASH].map((abi) => parseSignature(abi).name),
]);

const nameOf = (entry: ListedFunction): string => signatureOf(entry).name;

const argumentsOf = memoized((entry: ListedFunction): readonly string[] =>
  Array.from(plainTypesOf(signatureOf(entry).parameters), ([path]) => shortName(path)),
);

/** The entry of a function (`listed`), together with the function's name and its contract. */
export interface ListedContractFunction {
  readonly name: string;
  readonly listed: ListedFunction;
  readonly contract: Contract;
}

/** Returns the tokens or contracts that match the rule's `chain` and `contract`. */
function namedBy<T extends { readonly chain: ChainId; readonly address: string }>(
  { chain, contract }: Rule,
  all: readonly T[],
  { lists }: ApprovalPolicy,
): readonly T[] {
  const addresses = contract && new Set(itemsOf(contract, lists).map((text) => text.toLowerCase()));
  return all.filter(
    (each) => (chain ?? each.chain) === each.chain && (addresses?.has(each.address.toLowerCase()) ?? true),
  );
}

/** Returns the entries that match the rule's fields `allow`, `chain`, `contract` and `function`. */
export function entriesOf(rule: Rule, policy: ApprovalPolicy): readonly ListedContractFunction[] {
  if (!rule.allow?.includes('calls') || rule.codeHash !== undefined) return [];
  const wanted = functionsOf(rule);
  return namedBy(rule, policy.contracts, policy)
    .flatMap((contract) => contract.functions.map((listed) => ({ name: nameOf(listed), listed, contract })))
    .filter(({ name }) => wanted?.includes(name) ?? true);
}

/**
 * Returns the arguments of a contract function that have the type `address`, except the recipient. For each
 * argument, the result has both names that a rule can use for it, such as `params.token` and `token`.
 */
const addressesOf = memoized((entry: ListedFunction): readonly (readonly string[])[] =>
  [...plainTypesOf(signatureOf(entry).parameters)]
    .filter(([path, type]) => type === 'address' && path !== entry.to?.replaceAll('[]', ''))
    .map(([path]) => [plainName(path), shortName(path)]),
);

/**
 * Warns if the rule allows any value for an address argument of the functions in `entries`. An entry may say
 * that its function moves USDC, while an address argument lets the requester select another token. The rule's
 * limits would not count that token.
 */
export function* unrestrictedAddressWarnings(
  rule: Rule,
  entries: readonly ListedContractFunction[],
): Generator<string> {
  const restricted = new Set(Object.keys(rule.arguments ?? {}).map(plainName));
  const open = entries.flatMap(({ name, listed }) =>
    addressesOf(listed).flatMap((names) =>
      names.some((each) => restricted.has(each)) ? [] : `${names[0]} of ${name}`,
    ),
  );
  if (open.length > 0)
    yield `allows any address as ${joinedAbridged(open)}, so a call may move tokens other than the ${entries[0]!.listed.asset} of its entry: add arguments`;
}

/** Warns about conditions that no entry in `contracts` can satisfy. */
function* warningsOfEntries(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { allow, contract, function: called, kind, type } = rule;
  if (!allow?.includes('calls') || type !== undefined || (contract ?? called) === undefined) return;
  const entries = entriesOf(rule, policy).map(({ listed }) => listed);
  const listed = new Set(entries.map(nameOf));
  const unknown = called?.find((name) => !listed.has(name) && !BUILT_IN.has(name));
  if (unknown !== undefined) yield `names the function ${unknown}, which none of its contracts lists`;
  // Calls of tokens and of built-in functions are decoded without an entry, so the checks below do not apply
  // to them.
  const isToken =
    namedBy(rule, policy.tokens, policy).length > 0 && (called?.some((name) => BUILT_IN.has(name)) ?? true);
  if (entries.length === 0 || isToken || called?.some((name) => !listed.has(name))) return;
  if (kind !== undefined && !kind.includes('ethereum') && rule.account === undefined) return;
  const lacks = (field: 'asset' | 'to'): boolean =>
    rule[field] !== undefined && entries.every((entry) => entry[field] === undefined);
  // Skip this warning if the rule names a contract and its asset is the chain's native coin.
  // start-warnings.ts already warns about that case.
  if (lacks('asset') && !(isForCoin(rule, policy) && contract !== undefined))
    yield 'names an asset, and no entry of its functions does: add asset and amount to the entry in contracts';
  if (
    lacks('to') &&
    ![...listed].some((name) => /^(safe|approve$|transferFrom$|setApprovalForAll$)/.test(name))
  )
    yield 'names recipients, and no entry of its functions does: name their argument as "to" in contracts';
  const known = new Set(entries.flatMap(argumentsOf));
  // Skip the check for `createProxyWithNonce`, which creates a Safe (a multisig account). A rule for that
  // function may also name the arguments of the Safe's `setup` call, which the entry does not declare.
  const unknownArgument = Object.keys(rule.arguments ?? {}).find(
    (name) => !known.has(shortName(name)) && !listed.has('createProxyWithNonce'),
  );
  if (unknownArgument !== undefined)
    yield `names the argument ${unknownArgument}, which none of its functions has`;
}
