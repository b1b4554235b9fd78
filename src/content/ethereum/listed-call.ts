/** The call of a function that a contract's entry lists. Every argument is shown; the entry says which ones pay whom. */
import { decimal } from '../amount.js';
import type { ListedFunction } from '../catalog.js';
import { countOf, type Facts, type Field, refusal } from '../kind.js';
import { type Decoded, decodeCall, type Value } from './abi.js';
import type { Action, Call, Scene } from './action.js';
import { argumentFacts, argumentFields, isUnread } from './arguments.js';
import { chainText, coinAmount, coinOf, coins, tokens, type Unit, unitAt } from './assets.js';
import { type Roles, rolesOf, type Selection, selected, signatureOf } from './entry.js';
import { addressInSummary, restFields } from './shown.js';

/** What a call moves, as far as its entry says. */
export interface Movement {
  readonly unit: Unit | undefined;
  /** In the smallest unit. */
  readonly amounts: readonly bigint[] | undefined;
  readonly payees: readonly string[];
}

/** What a function that is built in knows beyond its entry. */
export interface Meaning {
  /** The beginning of the summary. */
  readonly what: (values: readonly Value[], movement: Movement) => string;
  /** Whether those words have the attached coin. */
  readonly namesCoin?: boolean;
  readonly remark?: string | undefined;
}

/** Reads a call that has the selector of `entry`. `name` is that of the contract. */
export function readListedCall(
  { to, value, data }: Call,
  name: string,
  entry: ListedFunction,
  scene: Scene,
  meaning?: Meaning,
): Action {
  const { chain, context, library } = scene;
  const signature = signatureOf(entry);
  const roles = rolesOf(entry, chain, context);
  const decoded = decodeCall(signature, data, library);
  const subject = `${signature.name} of ${name}`;
  const movement = movementOf(roles, decoded, value, scene, `the call of ${subject}`);
  const { unit, amounts } = movement;
  const hasUnread = decoded.rest.length > 0 || decoded.leaves.some(isUnread);
  const isCoinSaid =
    meaning?.namesCoin ??
    (amounts !== undefined && unit?.symbol === coinOf(chain, context) && sum(amounts) === value);
  const attached = value === 0n ? undefined : coins(chain, value, context);
  const isSum = unit !== undefined && amounts !== undefined && roles.amount?.includes('all');
  return {
    what: [
      meaning?.what(decoded.values, movement) ?? `a call of ${subject}${movementText(movement, scene)}`,
      ...(attached === undefined || isCoinSaid ? [] : [`with ${attached} attached`]),
      ...(hasUnread ? ['with unread bytes'] : []),
    ].join(', '),
    fields: [
      { name: 'contract', value: `${name} (${to})` },
      { name: 'function', value: signature.text },
      ...field('attached', attached),
      ...field('in all', isSum ? tokens(unit, sum(amounts)) : undefined),
      ...argumentFields(decoded, scene, roles.units),
      ...restFields(decoded.rest),
      ...field('remark', meaning?.remark),
    ],
    facts: {
      contract: to,
      function: signature.name,
      value: coinAmount(value),
      arguments: argumentFacts(signature, decoded),
      ...movementFacts(movement),
    },
    grave: hasUnread ? ['calls', 'unread-bytes'] : ['calls'],
  };
}

const field = (name: string, value: string | undefined): readonly Field[] =>
  value === undefined ? [] : [{ name, value }];

const sum = (amounts: readonly bigint[]): bigint => amounts.reduce((all, amount) => all + amount, 0n);

/** Throws `CONTENT` unless the call has all that the entry names, and moves one asset that is known. */
function movementOf(
  roles: Roles,
  { values }: Decoded,
  value: bigint,
  scene: Scene,
  subject: string,
): Movement {
  const { chain, context } = scene;
  const all = <T extends Value>(role: string, selection: Selection): readonly T[] => {
    const found = selected(selection, values);
    if (found.includes(undefined))
      throw refusal(
        `${subject} has a list that is too short for the ${role} of its entry`,
        'correct the call or the entry',
      );
    return found as readonly T[];
  };
  const unitIn = (selection: Selection): Unit => {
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
      `add { "chain": ${chain}, "address": "${address}", "symbol": …, "decimals": … } to tokens`,
    );
  };
  const unit =
    roles.asset !== undefined && 'selection' in roles.asset ? unitIn(roles.asset.selection) : roles.asset;
  const isCoin = unit !== undefined && unit.symbol === coinOf(chain, context);
  return {
    unit,
    amounts:
      roles.amount === undefined ? (isCoin ? [value] : undefined) : all<bigint>('amount', roles.amount),
    payees: roles.to === undefined ? [] : all<string>('to', roles.to),
  };
}

/** An empty list of payees is no fact: it would meet every rule about payees. */
function movementFacts({ unit, amounts, payees }: Movement): Facts {
  const facts = {
    asset: unit?.symbol,
    amount: unit === undefined || amounts === undefined ? undefined : decimal(sum(amounts), unit.decimals),
    to: payees.length === 0 ? undefined : [...new Set(payees)],
  };
  return Object.fromEntries(Object.entries(facts).filter(([, fact]) => fact !== undefined));
}

/** The amount and the payee, or the payee who gets most. */
function movementText({ unit, amounts, payees }: Movement, scene: Scene): string {
  const amount = unit === undefined ? [] : [amounts === undefined ? unit.symbol : tokens(unit, sum(amounts))];
  const shares = new Map<string, bigint>();
  for (const [index, payee] of payees.entries())
    shares.set(payee, (shares.get(payee) ?? 0n) + (amounts?.[index] ?? 0n));
  const [first, ...others] = shares;
  if (first === undefined) return amount.map((text) => `: ${text}`).join('');
  const begin = amount.length === 0 ? ' for' : `: ${amount[0]}, for`;
  if (others.length === 0) return `${begin} ${addressInSummary(first[0], scene)}`;
  const all = `${begin} ${countOf(shares.size, 'payee')}`;
  if (unit === undefined || amounts?.length !== payees.length) return all;
  const [payee, most] = others.reduce((best, share) => (share[1] > best[1] ? share : best), first);
  return `${all}, most (${tokens(unit, most)}) for ${addressInSummary(payee, scene)}`;
}
