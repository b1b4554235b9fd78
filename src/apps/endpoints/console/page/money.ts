/** Shows amounts and recipients. */
import type { Payment, PaymentTotal } from '../../../../signer/public-types/payment.js';
import { address, quiet } from './components.js';
import { type DomContent, element } from './elements.js';
import { amount, readable } from './text.js';
import { fact, list } from './words.js';

/** Cents have two digits, as in `3,000.50`. */
export const withCents = (number: string): string => amount(number).replace(/\.\d$/, '$&0');

export const money = (number: string, asset: string): string => `${withCents(number)} ${asset}`;

/** One long amount must not fill a whole column with zeros. */
const MAX_PADDED = 6;

type Sum = Pick<Payment, 'amount' | 'asset'>;

/** Returns a function that writes the amounts of one asset with equally many decimals, to line them up. */
export function columnOf(sums: readonly Sum[]): (sum: Sum) => DomContent {
  const places = new Map<string, number>();
  for (const { amount, asset } of sums) {
    const { length } = amount.split('.')[1] ?? '';
    if (length > 0) places.set(asset, Math.max(2, Math.min(length, MAX_PADDED), places.get(asset) ?? 0));
  }
  return ({ amount: number, asset }) => {
    const [whole = '', fraction = ''] = number.split('.');
    const padded = fraction.padEnd(places.get(asset) ?? 0, '0');
    return [`${amount(whole)}${padded && `.${padded}`} `, element('span', { class: 'unit' }, asset)];
  };
}

/** Rounds down, so that all of what is shown can be spent. A balance below 1 keeps four digits. */
export function roundedBalance(number: string): string {
  const [whole = '', fraction = ''] = number.split('.');
  const places = whole.length > 2 ? 2 : whole === '0' ? fraction.search(/[1-9]/) + 4 : 4;
  return `${whole}.${fraction.slice(0, places)}`.replace(/\.?0*$/, '');
}

const FEE = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const CEILING = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, roundingMode: 'ceil' });

export const roundedFee = (number: string | number, asset: string): string =>
  `${FEE.format(Number(number))} ${asset}`;

export const feeCeiling = (number: string | number, asset: string): string =>
  `at most ${CEILING.format(Number(number))} ${asset}`;

export const totalText = (totals: readonly PaymentTotal[]): string =>
  list(
    totals.map(({ amount, asset, chain }) => {
      const isAmbiguous = totals.some((each) => each.asset === asset && each.chain !== chain);
      return `${money(amount, asset)}${isAmbiguous ? ` on chain ${chain}` : ''}`;
    }),
  );

/** An id that was built from the invoice number says no more than that, and may end in a hash. */
export const referenceFacts = ({
  id,
  reference,
  invoice,
}: Pick<Payment, 'id' | 'invoice'> & { readonly reference: string }): DomContent =>
  reference === id
    ? [invoice && fact('invoice', element('bdi', {}, invoice)), fact('id', id)]
    : fact('invoice', element('bdi', {}, reference));

export const recipient = ({
  to,
  payee,
  isFormer,
}: Pick<Payment, 'to' | 'payee'> & { readonly isFormer?: boolean }): DomContent => [
  element(
    'span',
    { class: payee === undefined || isFormer ? 'unlisted' : 'listed' },
    readable(payee ?? 'Not in any list'),
  ),
  isFormer ? quiet(' (this address is no longer listed)') : undefined,
  element('br'),
  address(to),
];
