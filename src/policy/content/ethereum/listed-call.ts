/**
 * Decodes a call of a function that is declared in the catalog, which is the configured list of tokens and
 * contracts. Approvers see every argument. The function's entry in the catalog can say which arguments are
 * the asset, the amount and the recipient.
 *
 * An address is "unlisted" if the configuration gives it no name.
 */

import { decimal } from '../amount.js';
import type { ListedFunction } from '../catalog.js';
import { marked } from '../marks.js';
import { countOf, type DecodedFields, type DisplayField, refusal } from '../message-type.js';
import { addTokenHint } from '../names.js';
import { largestOutflows, type Outflow, outflowsText, recipientText } from '../outflows.js';
import { type AbiValue, type ArgumentTree, type DecodedArguments, decodeCall } from './abi.js';
import type { CallContext, CallEffect, EthereumCall } from './action.js';
import { argumentFacts, argumentFields, isOpaque, secondaryAmountText } from './arguments.js';
import { type AssetUnit, chainText, coinAmount, coinOf, coins, tokens, unitAt } from './assets.js';
import { isUnlistedAddress, lossAt, outflowOf, payeeText, recipientOf, restFields } from './display.js';
import { type ArgumentRoles, rolesOf, signatureOf } from './function-entry.js';
import { likelyAmounts } from './likely-units.js';
import { type ArgumentSelection, partnersIn, selected } from './selection.js';
import { mainArgumentsText, unlistedAddressesText } from './summary-arguments.js';

/** The payment that a call makes, according to its catalog entry. */
export interface CallPayment {
  readonly unit: AssetUnit | undefined;
  /** The amounts, in the asset's smallest unit. */
  readonly amounts: readonly bigint[] | undefined;
  readonly payees: readonly string[];
  /**
   * The total amount for each recipient. Empty unless each amount can be matched to exactly one recipient.
   */
  readonly shares: ReadonlyMap<string, bigint>;
}

/**
 * The wording for a function that ecdsa-mpc knows by itself (see `built-in.ts`), such as "a deposit that
 * wraps 1 ETH". A catalog entry cannot define such wording.
 */
export interface BuiltInWording {
  /** Returns the beginning of the one-line summary that approvers see. */
  readonly what: (values: readonly AbiValue[], payment: CallPayment) => string;
  /** Whether the text from `what` already mentions the attached native coin. */
  readonly namesCoin?: boolean;
  readonly remark?: string | undefined;
}

/** Decodes a call whose selector matches `entry`. `name` is the name of the contract. */
export function decodeListedCall(
  { to, value, data }: EthereumCall,
  name: string,
  entry: ListedFunction,
  scene: CallContext,
  wording?: BuiltInWording,
): CallEffect {
  const { chain, context, library } = scene;
  const signature = signatureOf(entry);
  const roles = rolesOf(entry, chain, context);
  const decoded = decodeCall(signature, data, library);
  const subject = `${signature.name} at ${name}`;
  const payment = paymentOf(roles, decoded, value, scene, `the call of ${subject}`);
  const { unit, amounts } = payment;
  const hasUnread = decoded.rest.length > 0 || decoded.leaves.some(isOpaque);
  const isCoinSaid =
    wording?.namesCoin ??
    (amounts !== undefined && unit?.symbol === coinOf(chain, context) && sum(amounts) === value);
  const attached = value === 0n ? undefined : coins(chain, value, context);
  const other = secondaryAmountText(decoded, roles, scene);
  const outflows = outflowsOf(payment, decoded, to, scene);
  const details = paymentText(payment, outflows, scene) + (other === undefined ? '' : `, ${other}`);
  const values = (): string => {
    if (details === '') return mainArgumentsText(decoded.leaves, scene);
    return roles.to === undefined ? unlistedAddressesText(decoded.leaves, scene) : '';
  };
  const guesses = outflows.filter(({ qualifier }) => qualifier);
  // `guesses` are payments that were guessed from argument names, because the catalog entry defines no
  // amount. Do not repeat a guess that `mainArgumentsText` already shows in the summary. That requires all of
  // these:
  //
  // - `details` is empty, and there is only one guess.
  // - The recipient is unlisted, and so is shown too. Or it needs no mention, because it is the calling
  //   account or the called contract.
  const isGuessSaid = guesses.every(
    ({ to: { name, isOwn, address } }) =>
      details === '' && guesses.length === 1 && (!name || isOwn || address === to),
  );
  const isSum = unit !== undefined && amounts !== undefined && roles.amount?.includes('all');
  return {
    what: [
      wording?.what(decoded.values, payment) ?? `a call of ${subject}${details}${values()}`,
      ...(isGuessSaid ? [] : [outflowsText(guesses)]),
      ...(attached === undefined || isCoinSaid ? [] : [`with ${attached} attached`]),
      ...(hasUnread ? ['with unread bytes'] : []),
    ].join(', '),
    outflows,
    fields: [
      { name: 'contract', value: `${name} (${to})` },
      { name: 'function', value: signature.text },
      ...field('attached', attached),
      ...field('in all', isSum ? tokens(unit, sum(amounts)) : undefined),
      ...argumentFields(decoded, roles, scene),
      ...restFields(decoded.rest),
      ...field('remark', wording?.remark),
    ],
    facts: {
      contract: to,
      function: signature.name,
      value: coinAmount(value),
      arguments: argumentFacts(signature, decoded),
      ...paymentFacts(payment),
    },
    riskFlags: hasUnread ? ['calls', 'unread-bytes'] : ['calls'],
  };
}

const field = (name: string, value: string | undefined): readonly DisplayField[] =>
  value === undefined ? [] : [{ name, value }];

const sum = (amounts: readonly bigint[]): bigint => amounts.reduce((all, amount) => all + amount, 0n);

/**
 * Extracts the payment from the arguments. Throws a `CONTENT` error in these cases:
 *
 * - The catalog entry refers to a list item that the call does not have.
 * - The entry takes the asset from the arguments, but they name no token, several tokens, or a token that is
 *   not in the catalog.
 */
function paymentOf(
  roles: ArgumentRoles,
  { tree }: DecodedArguments,
  value: bigint,
  scene: CallContext,
  subject: string,
): CallPayment {
  const { chain, context } = scene;
  const all = <T extends AbiValue>(role: string, selection: ArgumentSelection): readonly T[] => {
    const found = selected(selection, tree).map(({ leaf }) => leaf?.value);
    if (found.includes(undefined))
      throw refusal(
        `${subject} has a list that is too short for the ${role} of its entry`,
        'correct the call or the entry',
      );
    return found.map((value) => value as T);
  };
  const unitIn = (selection: ArgumentSelection): AssetUnit => {
    const [address, ...others] = new Set(all<string>('asset', selection));
    if (address === undefined || others.length > 0)
      throw refusal(
        `${subject} names ${address === undefined ? 'no token' : 'several tokens'}, and its entry has one asset`,
        'make one call for each token',
      );
    const unit = unitAt(address, chain, context);
    if (unit !== undefined) return unit;
    throw refusal(
      `${subject} moves the token ${address} on ${chainText(chain, context)}, which is not in the list of tokens`,
      addTokenHint(context, chain, address),
    );
  };
  const unit =
    roles.asset !== undefined && 'selection' in roles.asset ? unitIn(roles.asset.selection) : roles.asset;
  const isCoin = unit !== undefined && unit.symbol === coinOf(chain, context);
  return {
    unit,
    amounts:
      roles.amount === undefined ? (isCoin ? [value] : undefined) : all<bigint>('amount', roles.amount),
    payees: roles.to === undefined ? [] : [...new Set(all<string>('to', roles.to))],
    shares: amountsByRecipient(roles, tree),
  };
}

function amountsByRecipient({ amount, to }: ArgumentRoles, tree: ArgumentTree): ReadonlyMap<string, bigint> {
  const shares = new Map<string, bigint>();
  if (amount === undefined || to === undefined) return shares;
  const payeeOf = partnersIn(to, tree);
  for (const { leaf, place } of selected(amount, tree)) {
    const payee = payeeOf(place)?.value as string | undefined;
    if (payee === undefined || leaf === undefined) return new Map();
    shares.set(payee, (shares.get(payee) ?? 0n) + (leaf.value as bigint));
  }
  return shares;
}

/**
 * Returns the payments of the call, for the summary. If the catalog entry defines no amount, the payments are
 * guessed from the argument names. If an amount cannot be matched to one recipient, the contract counts as
 * its recipient.
 */
function outflowsOf(
  { unit, amounts, shares, payees }: CallPayment,
  { leaves }: DecodedArguments,
  contract: string,
  scene: CallContext,
): Outflow[] {
  const paid = (
    unit: AssetUnit,
    value: bigint,
    payee = payees.length === 1 ? payees[0] : undefined,
  ): Outflow => outflowOf(unit, value, recipientOf(payee ?? contract, scene, payee ? 'argument' : 'coin'));
  if (unit !== undefined && amounts !== undefined)
    return shares.size === 0
      ? [paid(unit, sum(amounts))]
      : Array.from(shares, ([payee, portion]) => paid(unit, portion, payee));
  return [...likelyAmounts(leaves, scene)].flatMap(([{ value }, { token, receiver, isSpent }]) =>
    isSpent ? [{ ...paid(token, value as bigint, receiver), qualifier: 'probably' }] : [],
  );
}

/**
 * Converts a payment to the values that approval rules check. Omits `to` if there are no recipients. An empty
 * `to` would satisfy every rule that restricts recipients, because it contains no forbidden address.
 */
function paymentFacts({ unit, amounts, payees }: CallPayment): DecodedFields {
  const facts = {
    asset: unit?.symbol,
    amount: unit === undefined || amounts === undefined ? undefined : decimal(sum(amounts), unit.decimals),
    to: payees.length === 0 ? undefined : payees,
  };
  return Object.fromEntries(Object.entries(facts).filter(([, fact]) => fact !== undefined));
}

/**
 * Formats the amount and the recipient for a summary. If there are several recipients, the text gives their
 * number, and names the recipient that gets the most. It also names one unlisted recipient, and counts the
 * other unlisted ones.
 */
function paymentText(
  { unit, amounts, payees, shares }: CallPayment,
  outflows: readonly Outflow[],
  scene: CallContext,
): string {
  const amount = unit && (amounts === undefined ? unit.symbol : tokens(unit, sum(amounts)));
  const [payee] = payees;
  if (payee === undefined) return amount === undefined ? '' : `: ${amount}`;
  const begin = amount === undefined ? ' for' : `: ${amount} for`;
  if (payees.length === 1) return `${begin} ${payeeText(payee, scene, 'argument')}`;
  const all = `${begin} ${countOf(payees.length, 'payee')}`;
  const largest = unit === undefined || shares.size === 0 ? [] : largestOutflows(outflows);
  const largestText = largest
    .map(({ amount, asset, to }) => {
      const portion = `${marked('amount', amount)} ${asset}`;
      return `, ${largest.length === 1 ? `most (${portion})` : portion} for ${recipientText(to)}`;
    })
    .join('');
  const isLost = (each: string): boolean => largestText === '' && !!lossAt(each, scene, 'argument');
  const [firstSuspect, ...others] = payees
    .filter((each) => isLost(each) || (scene.context.names !== undefined && isUnlistedAddress(each, scene)))
    .sort(
      (a, b) =>
        Number(isLost(b)) - Number(isLost(a)) || Number((shares.get(b) ?? 0n) - (shares.get(a) ?? 0n)),
    );
  if (firstSuspect === undefined) return all + largestText;
  return `${all}${largestText}, in no list: ${payeeText(firstSuspect, scene, 'argument')}${others.length === 0 ? '' : ` and ${others.length} more`}`;
}
