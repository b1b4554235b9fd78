/** What approvers read of a Bitcoin transaction. */

import { toHex } from '../../core/bytes.js';
import { quoted, visible } from '../../core/untrusted.js';
import type { Path } from '../../crypto/curve/derivation.js';
import { decimal } from '../amount.js';
import { type Context, countOf, type Field, timeText, utf8 } from '../kind.js';
import { marked } from '../marks.js';
import { labelled, listedName, withName } from '../names.js';
import { MAIN_NETWORK, networkOf } from '../networks.js';
import type { Input } from './inputs.js';
import type { Multisig } from './multisig.js';
import { type Home, isFindable, type Outputs, type Payment } from './outputs.js';

/** A transaction that was read. */
export interface Spending extends Outputs {
  readonly inputs: readonly Input[];
  readonly fee: bigint;
  /** Before which block or time nodes refuse the transaction; 0 if they take it at once. */
  readonly lockTime: number;
}

export const sum = (items: readonly { readonly amount: bigint }[]): bigint =>
  items.reduce((total, { amount }) => total + amount, 0n);

const coins = (amount: bigint, { key }: Context): string =>
  `${marked('amount', decimal(amount, 8))} ${networkOf(key).asset}`;
const keyText = (path: Path): string => (path.length === 0 ? 'this key' : `derived key ${path.join('/')}`);
const walletText = ({ name, descriptor }: Multisig): string =>
  name === undefined ? `#${descriptor.checksum}` : quoted(name);

const homeText = ({ wallet, index }: Home): string => `the wallet ${walletText(wallet)}, index ${index}`;

/** A fee is high from so many satoshi on, if it is more than a twentieth of what is paid. Above ten times as many it always is. */
const HIGH_FEE = 100_000n;
/** Change is far if its index is so much higher than those of the inputs. Wallets stop after 20 to 1,000 unused addresses. */
const FAR = 100;
/** An input is tiny if another one is more than so many times as large. */
const TINY = 100n;

export function summaryOf(spending: Spending, context: Context): string {
  const { payments, change, data, fee } = spending;
  const isHigh =
    fee > 10n * HIGH_FEE || (fee >= HIGH_FEE && 20n * fee > sum(payments.length > 0 ? payments : change));
  return [
    `${isHigh ? 'a HIGH FEE for ' : ''}${paymentText(spending, context)}`,
    `fee ${coins(fee, context)}`,
    ...farChange(spending),
    ...(data.length > 0 ? ['with data (OP_RETURN)'] : []),
  ].join(', ');
}

/** Change that a wallet may not find. Anybody can send a tiny coin to any path, so such an input shows nothing of the wallet. */
function farChange({ inputs, change }: Spending): readonly string[] {
  const real = inputs.filter(({ amount }) => inputs.every((other) => amount * TINY >= other.amount));
  const paths = inputs[0]!.wallet === undefined ? change.flatMap(({ paths }) => paths) : [];
  const hidden = paths.find((path) => !isFindable(path, real));
  if (hidden !== undefined) return [`change at the FAR PATH ${hidden.join('/')}`];
  const farthest = Math.max(...change.map(({ index }) => index));
  return real.every(({ index }) => farthest > index + FAR) ? [`change at the far index ${farthest}`] : [];
}

/** Who gets most, and what all others get together. */
function paymentText({ inputs, payments, change }: Spending, context: Context): string {
  const { wallet } = inputs[0]!;
  const payer = wallet === undefined ? 'the key' : `the wallet ${walletText(wallet)}`;
  const [largest, ...others] = byPayee(payments);
  if (largest === undefined) return `a payment from ${payer} to ${change.length > 0 ? 'itself' : 'nobody'}`;
  const name = listedName(largest.address, context) ?? (largest.home && homeText(largest.home));
  return [
    `a payment of ${coins(largest.amount, context)} to ${labelled(largest.address, name)}`,
    ...(others.length > 0 ? [`and ${coins(sum(others), context)} to ${others.length} more`] : []),
    ...(wallet === undefined ? [] : [`from ${payer}`]),
  ].join(' ');
}

/** The sum for each address, the largest first. Many small outputs can hide a large payment. */
function byPayee(payments: readonly Payment[]): readonly Payment[] {
  const sums = new Map<string, Payment>();
  for (const { address, amount, home } of payments) {
    const before = sums.get(address);
    sums.set(address, { address, amount: (before?.amount ?? 0n) + amount, home: home ?? before?.home });
  }
  return [...sums.values()].sort((a, b) => Number(b.amount - a.amount));
}

export function fieldsOf(
  { inputs, payments, change, data, fee, lockTime }: Spending,
  context: Context,
): readonly Field[] {
  const { wallet } = inputs[0]!;
  const { network = MAIN_NETWORK } = context.key;
  const fields: Field[] = [];
  const add = (name: string, value: string) => fields.push({ name, value });
  const cosigners = wallet === undefined ? '' : ' with its cosigners';
  for (const { address, amount, home } of payments)
    add('to', `${withName(address, context)}: ${coins(amount, context)}${home ? `, ${homeText(home)}` : ''}`);
  add('fee', coins(fee, context));
  for (const script of data) fields.push(...dataFields(script));
  if (network !== MAIN_NETWORK) add('network', network);
  if (wallet !== undefined) {
    const { threshold, cosigners } = wallet.descriptor;
    add('wallet', `${walletText(wallet)}: ${threshold} of ${countOf(cosigners.length, 'key')}`);
  }
  for (const { address, amount, paths } of change)
    add('back', `${address}: ${coins(amount, context)}, ${paths.map(keyText).join(' and ')}${cosigners}`);
  for (const { name, amount, path, lock } of inputs)
    add(
      'from',
      `${name}: ${coins(amount, context)}, ${keyText(path)}${lock.isLegacy ? ', P2PKH' : cosigners}`,
    );
  if (lockTime > 0) add('not before', lockTime < 500_000_000 ? `block ${lockTime}` : timeText(lockTime));
  return fields;
}

const OP_PUSHDATA1 = 0x4c;

/** The script in hex, and the text that it pushes, if it pushes just one. */
function dataFields(script: Uint8Array): readonly Field[] {
  const start = script[1] === OP_PUSHDATA1 ? 3 : 2;
  const isOnePush = script[1]! <= OP_PUSHDATA1 && script[start - 1] === script.length - start;
  const text = isOnePush ? utf8(script.subarray(start)) : undefined;
  return [
    { name: 'data', value: `OP_RETURN ${toHex(script.subarray(1))}`.trimEnd() },
    ...(text !== undefined && /^\P{Cc}+$/u.test(text) ? [{ name: 'as text', value: visible(text) }] : []),
  ];
}
