/** What approvers read of a Bitcoin transaction. */

import { toHex } from '../../core/bytes.js';
import { quotedText, visible } from '../../core/untrusted.js';
import type { Path } from '../../crypto/curve/derivation.js';
import { decimal } from '../amount.js';
import { type Context, countOf, type Field, timeText, utf8 } from '../kind.js';
import { marked } from '../marks.js';
import { listedName, withName } from '../names.js';
import { MAIN_NETWORK, networkOf } from '../networks.js';
import { type Outflow, outflowsText, type Summary, withGist } from '../outflows.js';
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
  name === undefined ? `#${descriptor.checksum}` : quotedText(name);

const homeText = ({ wallet, index }: Home): string => `the wallet ${walletText(wallet)}, index ${index}`;

/** A fee is high from so many satoshi on, if it is more than a twentieth of what is paid. Above ten times as many it always is. */
const HIGH_FEE = 100_000n;
/** Change is far if its index is so much higher than those of the inputs. Wallets stop after 20 to 1,000 unused addresses. */
const FAR = 100;
/** An input is tiny if another one is more than so many times as large. */
const TINY = 100n;
/** A block takes ten minutes on average. */
const BLOCKS_PER_DAY = 144;

export function summaryOf(spending: Spending, context: Context): Summary {
  const { payments, change, data, fee } = spending;
  const isHigh =
    fee > 10n * HIGH_FEE || (fee >= HIGH_FEE && 20n * fee > sum(payments.length > 0 ? payments : change));
  const outflows = outflowsOf(payments, context);
  const warnings = [...farChange(spending), ...longLock(spending)];
  const summary = [
    `${isHigh ? 'a HIGH FEE for ' : ''}${paymentText(spending, outflows)}`,
    `fee ${coins(fee, context)}`,
    ...warnings,
    ...(data.length > 0 ? ['with data (OP_RETURN)'] : []),
  ].join(', ');
  return withGist(
    summary,
    [isHigh ? `a HIGH FEE of ${coins(fee, context)}` : undefined, ...warnings],
    outflows,
  );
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

/** A relative lock that delays the payment by more than a day if its coin is new. */
function longLock({ inputs }: Spending): readonly string[] {
  const blocks = Math.max(...inputs.map(({ confirmations }) => confirmations));
  if (blocks <= BLOCKS_PER_DAY) return [];
  return [
    `locked until a coin is ${blocks} blocks old (about ${countOf(Math.round(blocks / BLOCKS_PER_DAY), 'day')})`,
  ];
}

function paymentText({ inputs, change }: Spending, outflows: readonly Outflow[]): string {
  const { wallet } = inputs[0]!;
  const payer = wallet === undefined ? 'the key' : `the wallet ${walletText(wallet)}`;
  if (outflows.length === 0) return `a payment from ${payer} to ${change.length > 0 ? 'itself' : 'nobody'}`;
  return `a payment of ${outflowsText(outflows)}${wallet === undefined ? '' : ` from ${payer}`}`;
}

/** Addresses whose hash is zero or nearly so, and well-known ones that spell words or stand for the empty key. */
const BURN_ADDRESS =
  /^((bc|tb|bcrt)1[qp]q{24}|1{16}|31h1vYVSYuKP6AhS86fb|mfWxJ45yp2SFn7UciZyN|2MsFDzHRUAMpjHxKyoEH|1BitcoinEaterAddress|1HT7xU2Ngenf7D4yocz2|1QLbz7JHiBTspS962RLK)|X{12}/;

function outflowsOf(payments: readonly Payment[], context: Context): Outflow[] {
  const homes = new Map(payments.flatMap(({ address, home }) => (home ? [[address, homeText(home)]] : [])));
  return payments.map(({ address, amount }) => {
    const name = listedName(address, context) ?? homes.get(address);
    const loss = BURN_ADDRESS.test(address) ? 'a burn address, which nobody owns' : undefined;
    return { asset: networkOf(context.key).asset, amount: decimal(amount, 8), to: { address, name, loss } };
  });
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
  for (const { name, confirmations } of inputs)
    if (confirmations > 0) add('not before', `${countOf(confirmations, 'confirmation')} of ${name}`);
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
