/**
 * An *outflow* is all that a budget needs to know of one decoded call: what it pays, and to whom. Outflows do
 * not depend on the budgets, so signers store them, and any later budget can count them.
 */
import { z } from 'zod';
import { memoized } from '../../core/memoized.js';
import { normalizedAddress } from '../content/addresses.js';
import { coinOf } from '../content/ethereum/assets.js';
import type { DecodedFields } from '../content/message-type.js';
import { hasCoin, partsOf, type RuleMessage } from '../parts.js';
import type { ApprovalPolicy } from '../policy.js';
import { assetIdOf } from '../spending/spend-entries.js';
import { allows, asAddress } from './comparisons.js';

const outflowSchema = z.strictObject({
  /** The normalised recipients. Missing if they are not decoded. */
  to: z.array(z.string()).optional(),
  /** The first addresses of their payees, by which these are found after a change of address. */
  payees: z.array(z.string()).optional(),
  /** The `@lists` that had a recipient. A list's budget must not get money back when a payee leaves it. */
  lists: z.array(z.string()).optional(),
  chain: z.union([z.number(), z.literal('solana')]).optional(),
  /** The asset's id (see `assetIdOf`), or its symbol if the message names no chain. */
  asset: z.string().optional(),
  /** Missing if the amount of `asset` is not known. */
  amount: z.string().optional(),
  /** The attached coin. */
  value: z.string().optional(),
});
export type Outflow = z.output<typeof outflowSchema>;

/** The outflows of one message. Those in the same list draw on the same attached coin. */
export const pursesSchema = z.array(z.array(outflowSchema));
export type Purses = z.output<typeof pursesSchema>;

/** Cancelling a signed transfer authorisation names an asset, but pays nothing. */
const isRevocation = ({ type, function: name }: DecodedFields): boolean =>
  type === 'CancelAuthorization' && name === 'cancelAuthorization';

function assetOf(policy: ApprovalPolicy, facts: DecodedFields): string | undefined {
  const { chain, asset } = facts;
  if (asset === undefined || isRevocation(facts)) return undefined;
  if (chain === undefined) return asset;
  const isListed =
    asset === coinOf(chain, policy) ||
    policy.tokens.some((each) => each.chain === chain && each.symbol === asset);
  return isListed ? assetIdOf(policy, { chain, asset }, 'budget') : undefined;
}

/** The addresses that payees have left. Whoever has such an address now is another payee. */
const firstsIn = memoized(
  (names: ApprovalPolicy['names']) => new Set(names.values().flatMap(({ first }) => (first ? [first] : []))),
);

/** Returns a condition for each list. They are kept, because `allows` caches by condition. */
const listsIn = memoized((lists: ApprovalPolicy['lists']) =>
  Array.from(lists.keys(), (name) => [`@${name}`]),
);

function outflowOf(policy: ApprovalPolicy, facts: DecodedFields): Outflow | undefined {
  const { chain, amount, value, contract } = facts;
  const asset = assetOf(policy, facts);
  if (asset === undefined && !hasCoin(facts)) return undefined;
  const to = facts.to?.concat(contract ?? []).map((each) => normalizedAddress(each) ?? each);
  const payees = to?.flatMap(
    (each) => policy.names.get(each)?.first ?? (firstsIn(policy.names).has(each) ? [] : each),
  );
  const lists = listsIn(policy.lists).flatMap((list) =>
    to?.some((each) => allows(list, each, policy.lists, asAddress)) ? list : [],
  );
  return { to, payees, lists, chain, asset, amount, value };
}

/** A request is evaluated many times. */
const pursesIn = memoized((messages: readonly RuleMessage[]) =>
  memoized((policy: ApprovalPolicy): readonly Purses[] => {
    const purses = messages.map(() => new Map<string, Outflow[]>());
    for (const { message, purse, facts } of partsOf(messages, { allow: [] })) {
      const outflow = outflowOf(policy, facts);
      if (outflow !== undefined) purses[message]!.getOrInsert(purse, []).push(outflow);
    }
    return purses.map((each) => [...each.values()]);
  }),
);

/** Returns the outflows of each message. */
export const outflowsOf = (policy: ApprovalPolicy, messages: readonly RuleMessage[]): readonly Purses[] =>
  pursesIn(messages)(policy);
