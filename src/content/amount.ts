/** Amounts: integers in the smallest unit, exact decimal numbers for people and rules. */
import { invariant } from '../core/errors.js';

/** `value` with `decimals` digits behind the point, without superfluous zeros: 1500000 with 6 is `1.5`. */
export function decimal(value: bigint, decimals: number): string {
  const digits = value.toString().padStart(decimals + 1, '0');
  const point = digits.length - decimals;
  const fraction = digits.slice(point).replace(/0+$/, '');
  return fraction === '' ? digits.slice(0, point) : `${digits.slice(0, point)}.${fraction}`;
}

/** No amount has more digits behind the point: see `Token`. */
export const DIGITS = 78;

/** The value of a decimal number without sign and exponent, exact: in units of 10^-78. */
export function unitsOf(text: string): bigint {
  const [, whole, fraction = ''] = /^(\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  invariant(
    whole !== undefined && fraction.length <= DIGITS,
    'a text that is no decimal number was taken for an amount',
  );
  return BigInt(whole + fraction.padEnd(DIGITS, '0'));
}

/** The sum of decimal numbers, exact. */
export const sumOf = (amounts: readonly string[]): string =>
  decimal(
    amounts.reduce((sum, amount) => sum + unitsOf(amount), 0n),
    DIGITS,
  );

export const larger = (a: bigint, b: bigint): bigint => (a > b ? a : b);
