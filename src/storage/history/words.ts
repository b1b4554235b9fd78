/** The recorded facts of a message in words, for the command line and the console. */
import { printable } from '../../core/untrusted.js';
import type { Entry } from './entry.js';

export type Message = NonNullable<Entry['messages']>[number];
export type Facts = NonNullable<Message['facts']>;

/** A list shows so many messages of a request, calls of a message, and payees of a call. */
export const LISTED = 3;

const valueText = (value: unknown): string => (Array.isArray(value) ? value.join(', ') : String(value));

/** Whether the amount is the largest number of a token, or in a permission that of Permit2. A point may stand anywhere in it. */
function isAll({ amount, function: action }: Facts): boolean {
  const digits = String(amount).replace('.', '').replace(/^0+/, '');
  const widths = action === 'approve' || action === 'permit' ? [256n, 160n] : [256n];
  return widths.some((bits) => digits === String(2n ** bits - 1n));
}

/** Facts by their names. Each argument has a name of its own. */
export const namedValues = (facts: Facts): (readonly [name: string, value: string])[] =>
  Object.entries(facts).flatMap(([name, value]) =>
    name === 'arguments'
      ? Object.entries(Object(value)).map(
          ([each, values]) => [`argument ${each}`, valueText(values)] as const,
        )
      : [[name, name === 'amount' && isAll(facts) ? 'all' : valueText(value)] as const],
  );

export const statesText = (states: Readonly<Record<string, string>>): string =>
  Object.entries(states)
    .map(([party, state]) => `${state} at ${party}`)
    .join(', ');

export const payeesOf = ({ to }: Facts = {}): string[] => (Array.isArray(to) ? to.map(String) : []);

/** The first {@link LISTED} of `all`. Those that were searched for come first. */
export const firstOf = <T>(all: readonly T[], isWanted: (each: T) => boolean): T[] =>
  all.toSorted((one, other) => Number(isWanted(other)) - Number(isWanted(one))).slice(0, LISTED);

/** What a message or a call does, if it pays somebody or calls a contract. `payee` was searched for. */
export function actionText(
  facts: Facts,
  payee: string | undefined,
  named: (address: string) => string = safe,
  amountText: (amount: string) => string = safe,
): string | undefined {
  const { function: action, amount, asset, contract, account, value = '0' } = facts;
  const payees = payeesOf(facts);
  if (action === undefined || (payees.length === 0 && contract === undefined)) return undefined;
  const first = firstOf(payees, (each) => each.toLowerCase() === payee);
  const more = payees.length - first.length;
  const words = [
    safe(action),
    amount !== undefined &&
      `of ${isAll(facts) ? 'all' : amountText(String(amount))}${asset === undefined ? '' : ` ${safe(asset)}`}`,
    first.length > 0 && `to ${first.map(named).join(', ')}${more > 0 ? ` and ${more} more` : ''}`,
    (amount === undefined || first.length === 0) && contract !== undefined && `at ${safe(contract)}`,
    value !== '0' && value !== amount && `with ${safe(value)} of the chain's coin`,
    account !== undefined && `from the account ${safe(account)}`,
  ];
  return words.filter(Boolean).join(' ');
}

const safe = (fact: unknown): string => printable(String(fact), Number.POSITIVE_INFINITY);
