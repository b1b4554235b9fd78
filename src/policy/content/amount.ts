/**
 * Converts amounts between two forms: an integer in an asset's smallest unit, such as wei, and an exact
 * decimal string, such as `0.05`. Approvers and approval rules see the decimal strings.
 */
import { invariant } from '../../core/errors.js';

/**
 * Formats `value` with `decimals` decimal places, and removes trailing zeros. For example, 1500000 with 6
 * decimals is `1.5`.
 */
export function decimal(value: bigint, decimals: number): string {
  const digits = value.toString().padStart(decimals + 1, '0');
  const point = digits.length - decimals;
  const fraction = digits.slice(point).replace(/0+$/, '');
  return fraction === '' ? digits.slice(0, point) : `${digits.slice(0, point)}.${fraction}`;
}

/** The maximum number of decimal places of an amount. No token may be configured with more `decimals`. */
export const MAX_DECIMALS = 78;

/** Parses a decimal number that has no sign or exponent. Returns its exact value in units of 10^-78. */
export function unitsOf(text: string): bigint {
  const [, whole, fraction = ''] = /^(\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  invariant(
    whole !== undefined && fraction.length <= MAX_DECIMALS,
    'a text that is no decimal number was taken for an amount',
  );
  return BigInt(whole + fraction.padEnd(MAX_DECIMALS, '0'));
}

/** Returns the exact sum of decimal numbers. */
export const sumOf = (amounts: readonly string[]): string =>
  decimal(
    amounts.reduce((sum, amount) => sum + unitsOf(amount), 0n),
    MAX_DECIMALS,
  );

export const larger = (a: bigint, b: bigint): bigint => (a > b ? a : b);

/** Rounds up to three digits, for display. A fee ceiling is a multiple of the gas, and so is never round. */
export function roundedUp(units: bigint): bigint {
  const step = 10n ** BigInt(Math.max(0, String(units).length - 3));
  return ((units + step - 1n) / step) * step;
}
