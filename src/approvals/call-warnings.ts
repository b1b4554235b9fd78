/** What a rule for calls allows or lacks, and its authors may not have meant. */
import type { ChainId, ListedFunction } from '../content/catalog.js';
import { signatureOf } from '../content/ethereum/entry.js';
import { APPROVE_HASH, SAFE_FUNCTIONS } from '../content/ethereum/safe.js';
import { parseSignature, plainTypesOf } from '../content/ethereum/signature.js';
import { memoized } from '../core/memoized.js';
import { BASIC_FUNCTIONS, shortName } from './call-conditions.js';
import { itemsOf, meansOwn } from './comparisons.js';
import { hasCoin, isForCoin } from './parts.js';
import type { ApprovalPolicy, Rule } from './policy.js';

/** Sentences that continue the name of the rule. */
export function* warningsOfCalls(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { allow, account, codeHash, contract, kind, asset, value, approvals } = rule;
  const isOfOthers = account?.some((text) => !meansOwn(text, policy.lists));
  if (allow === undefined && isOfOthers)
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
  if (approvals > 0) return;
  const takeover = allow?.find((name) => name === 'self-calls' || name === 'delegations');
  if (takeover !== undefined) yield `allows ${takeover} without a person, which can give an account away`;
  if (asset !== undefined && !isForCoin(rule, policy) && hasCoin({ value }))
    yield `attaches coin without a person, as often as anybody asks: perDay counts ${asset} only`;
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

/** Conditions that no entry in `contracts` can meet. */
function* warningsOfEntries(rule: Rule, policy: ApprovalPolicy): Generator<string> {
  const { allow, chain, contract, function: called, kind, type } = rule;
  if (!allow?.includes('calls') || type !== undefined || (contract ?? called) === undefined) return;
  const addresses = contract && new Set(itemsOf(contract, policy.lists).map((text) => text.toLowerCase()));
  const isNamed = (each: { readonly chain: ChainId; readonly address: string }): boolean =>
    (chain ?? each.chain) === each.chain && (addresses?.has(each.address.toLowerCase()) ?? true);
  const wanted = called && new Set(called);
  const entries = policy.contracts
    .filter(isNamed)
    .flatMap(({ functions }) => functions)
    .filter((entry) => wanted?.has(nameOf(entry)) ?? true);
  const listed = new Set(entries.map(nameOf));
  const unknown = called?.find((name) => !listed.has(name) && !BUILT_IN.has(name));
  if (unknown !== undefined) yield `names the function ${unknown}, which none of its contracts lists`;
  // Tokens and functions that are built in give facts without an entry.
  const isToken = policy.tokens.some(isNamed) && (called?.some((name) => BUILT_IN.has(name)) ?? true);
  if (entries.length === 0 || isToken || called?.some((name) => !listed.has(name))) return;
  if (kind !== undefined && !kind.includes('ethereum') && rule.account === undefined) return;
  const lacks = (field: 'asset' | 'to'): boolean =>
    rule[field] !== undefined && entries.every((entry) => entry[field] === undefined);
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
