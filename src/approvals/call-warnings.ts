/** What a rule for calls allows or lacks, and its authors may not have meant. */
import type { ChainId, Contract, ListedFunction } from '../content/catalog.js';
import { signatureOf } from '../content/ethereum/entry.js';
import { APPROVE_HASH, SAFE_FUNCTIONS } from '../content/ethereum/safe.js';
import { parseSignature, plainTypesOf } from '../content/ethereum/signature.js';
import { memoized } from '../core/memoized.js';
import { BASIC_FUNCTIONS, plainName, shortName } from './call-conditions.js';
import { itemsOf, meansOwn } from './comparisons.js';
import { hasCoin, isForCoin } from './parts.js';
import type { ApprovalPolicy, Rule } from './policy.js';
import { some } from './wording.js';

/** Sentences that continue the name of the rule. */
export function* warningsOfCalls(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { allow, account, codeHash, contract, kind, asset, value, approvals } = rule;
  const isOfOthers = account?.some((text) => !meansOwn(text, policy.lists));
  const isByAllowance = rule.function?.every((name) => name === 'transferFrom' || name === 'permit');
  if (allow === undefined && isOfOthers && !isByAllowance)
    yield 'sees no calls of other accounts: add allow, which may be empty';
  if (allow === undefined && contract !== undefined && kind?.join() === 'ethereum')
    yield 'sees no contract of a transaction: add allow, which may be empty';
  if (codeHash !== undefined && !allow?.includes('deployments'))
    yield 'can never be met: add deployments to allow';
  if (allow?.join() === 'deployments' && (codeHash ?? asset ?? contract) === undefined)
    yield 'allows every payment, too: add "codeHash": "*" for new contracts only';
  if (allow?.includes('delegations') && contract === undefined)
    yield 'allows no delegation: add contract, with the delegates';
  yield* warningsOfEntries(rule, policy);
  if (asset !== undefined && !isForCoin(rule, policy))
    yield* openAddresses(
      rule,
      entriesOf(rule, policy).filter(({ listed }) => listed.asset === asset),
    );
  if (approvals > 0) return;
  const takeover = allow?.find((name) => name === 'self-calls' || name === 'delegations');
  if (takeover !== undefined)
    yield `allows ${takeover} without human approval, which can transfer control of an account`;
  if (asset !== undefined && !isForCoin(rule, policy) && hasCoin({ value }))
    yield `attaches coin without human approval or a daily limit: perDay counts ${asset} only`;
}

/** Functions that are read without an entry, at some contracts. */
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

/** A listed function in its contract. */
export interface Entry {
  readonly name: string;
  readonly listed: ListedFunction;
  readonly contract: Contract;
}

/** The tokens or contracts that meet `chain` and `contract` of the rule. */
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

/** The listed functions that meet `allow`, `chain`, `contract` and `function` of the rule. */
export function entriesOf(rule: Rule, policy: ApprovalPolicy): readonly Entry[] {
  if (!rule.allow?.includes('calls') || rule.codeHash !== undefined) return [];
  const wanted = rule.function && new Set(rule.function);
  return namedBy(rule, policy.contracts, policy)
    .flatMap((contract) => contract.functions.map((listed) => ({ name: nameOf(listed), listed, contract })))
    .filter(({ name }) => wanted?.has(name) ?? true);
}

/** The address arguments besides the recipient, each with the names by which a rule can restrict it. */
const addressesOf = memoized((entry: ListedFunction): readonly (readonly string[])[] =>
  [...plainTypesOf(signatureOf(entry).parameters)]
    .filter(([path, type]) => type === 'address' && path !== entry.to?.replaceAll('[]', ''))
    .map(([path]) => [plainName(path), shortName(path)]),
);

/** A warning of the entries, all with a fixed asset, whose calls may name another token in an argument. */
export function* openAddresses(rule: Rule, entries: readonly Entry[]): Generator<string> {
  const restricted = new Set(Object.keys(rule.arguments ?? {}).map(plainName));
  const open = entries.flatMap(({ name, listed }) =>
    addressesOf(listed).flatMap((names) =>
      names.some((each) => restricted.has(each)) ? [] : `${names[0]} of ${name}`,
    ),
  );
  if (open.length > 0)
    yield `allows any address as ${some(open)}, so a call may move tokens other than the ${entries[0]!.listed.asset} of its entry: add arguments`;
}

/** Conditions that no entry in `contracts` can meet. */
function* warningsOfEntries(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { allow, contract, function: called, kind, type } = rule;
  if (!allow?.includes('calls') || type !== undefined || (contract ?? called) === undefined) return;
  const entries = entriesOf(rule, policy).map(({ listed }) => listed);
  const listed = new Set(entries.map(nameOf));
  const unknown = called?.find((name) => !listed.has(name) && !BUILT_IN.has(name));
  if (unknown !== undefined) yield `names the function ${unknown}, which none of its contracts lists`;
  // Tokens and functions that are built in give facts without an entry.
  const isToken =
    namedBy(rule, policy.tokens, policy).length > 0 && (called?.some((name) => BUILT_IN.has(name)) ?? true);
  if (entries.length === 0 || isToken || called?.some((name) => !listed.has(name))) return;
  if (kind !== undefined && !kind.includes('ethereum') && rule.account === undefined) return;
  const lacks = (field: 'asset' | 'to'): boolean =>
    rule[field] !== undefined && entries.every((entry) => entry[field] === undefined);
  // start-warnings.ts covers rules for the coin.
  if (lacks('asset') && !(isForCoin(rule, policy) && contract !== undefined))
    yield 'names an asset, and no entry of its functions does: add asset and amount to the entry in contracts';
  if (
    lacks('to') &&
    ![...listed].some((name) => /^(safe|approve$|transferFrom$|setApprovalForAll$)/.test(name))
  )
    yield 'names recipients, and no entry of its functions does: name their argument as "to" in contracts';
  const known = new Set(entries.flatMap(argumentsOf));
  // The reader adds the arguments of a new Safe's `setup`.
  const stranger = Object.keys(rule.arguments ?? {}).find(
    (name) => !known.has(shortName(name)) && !listed.has('createProxyWithNonce'),
  );
  if (stranger !== undefined) yield `names the argument ${stranger}, which none of its functions has`;
}
