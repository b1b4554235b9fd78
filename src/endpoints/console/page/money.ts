/** Shows amounts and recipients. */
import type { Payment, PaymentTotal } from '../../../core/payment.js';
import { address } from './components.js';
import { type DomContent, element } from './elements.js';
import { amount, readable } from './text.js';
import { list } from './words.js';

export const money = (number: string, asset: string): string => `${amount(number)} ${asset}`;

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

export const recipient = ({ to, payee }: Pick<Payment, 'to' | 'payee'>): DomContent => [
  element(
    'span',
    { class: payee === undefined ? 'unlisted' : 'listed' },
    readable(payee ?? 'Not in any list'),
  ),
  element('br'),
  address(to),
];
