/**
 * Writes the one-line summary and the named values (display fields) that approvers see for a Bitcoin
 * transaction.
 */

import { toHex } from '../../../core/bytes.js';
import { quotedText, visible } from '../../../core/untrusted.js';
import type { Path } from '../../../mpc/crypto/curve/derivation.js';
import { decimal } from '../amount.js';
import { marked } from '../marks.js';
import { countOf, type DecoderContext, type DisplayField, timeText, utf8 } from '../message-type.js';
import { listedName, withName } from '../names.js';
import { MAIN_NETWORK, networkOf } from '../networks.js';
import {
  HIGH_BITCOIN_FEE,
  lossFlags,
  type Outflow,
  outflowsText,
  type SummaryWithGist,
  withGist,
} from '../outflows.js';
import type { RiskFlag } from '../risk-flags.js';
import type { DecodedInput } from './inputs.js';
import type { MultisigWallet } from './multisig.js';
import { type ClassifiedOutputs, isFindable, type PaymentOutput, type RecipientWallet } from './outputs.js';

export interface DecodedBitcoinTransaction extends ClassifiedOutputs {
  readonly inputs: readonly DecodedInput[];
  readonly fee: bigint;
  /** The block height or time before which nodes reject the transaction, or 0 if it is not locked. */
  readonly lockTime: number;
}

export const sum = (items: readonly { readonly amount: bigint }[]): bigint =>
  items.reduce((total, { amount }) => total + amount, 0n);

const coins = (amount: bigint, { key }: DecoderContext): string =>
  `${marked('amount', decimal(amount, 8))} ${networkOf(key).asset}`;
const keyText = (path: Path): string => (path.length === 0 ? 'this key' : `derived key ${path.join('/')}`);
const walletText = ({ name, descriptor }: MultisigWallet): string =>
  name === undefined ? `#${descriptor.checksum}` : quotedText(name);

const recipientWalletText = ({ wallet, index }: RecipientWallet): string =>
  `the wallet ${walletText(wallet)}, index ${index}`;

/**
 * The threshold for the warning about a high fee, in satoshis. A fee is high in two cases:
 *
 * - It is at least this amount, and also exceeds 5 % of the payments (or of the change, if there are no
 *   payments).
 * - It is more than {@link HIGH_BITCOIN_FEE}.
 */
const HIGH_FEE = 100_000n;
/**
 * Approvers get a warning if change goes to an address index that is more than this far above the inputs'
 * highest index. The wallet might not find such change: it scans its addresses in order, and gives up after
 * 20 to 1,000 unused addresses in a row.
 */
const FAR_INDEX_GAP = 100;
/**
 * Beyond this gap, no wallet finds the change, and the transaction gets a risk flag. A smaller gap only
 * warns, because a busy wallet that spends an old coin has one too.
 */
const HIDDEN_INDEX_GAP = 1_000;
/** An input counts as tiny if another input is more than this many times as large. */
const TINY_INPUT_RATIO = 100n;
/** A block takes ten minutes on average. */
const BLOCKS_PER_DAY = 144;

/** Returns the risk flags for coins that nobody may ever spend. */
export const lostCoinFlags = (spending: DecodedBitcoinTransaction, context: DecoderContext): RiskFlag[] => [
  ...lossFlags(outflowsOf(spending.payments, context)),
  ...farChange(spending, HIDDEN_INDEX_GAP).map((): RiskFlag => 'far-change'),
];

export function summaryOf(spending: DecodedBitcoinTransaction, context: DecoderContext): SummaryWithGist {
  const { payments, change, data, fee } = spending;
  const isHigh =
    fee > HIGH_BITCOIN_FEE || (fee >= HIGH_FEE && 20n * fee > sum(payments.length > 0 ? payments : change));
  const outflows = outflowsOf(payments, context);
  const warnings = [...farChange(spending, FAR_INDEX_GAP), ...longLock(spending)];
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

/**
 * Returns a warning if the wallet may not find the change. That is the case if the derivation path or the
 * address index of the change is far from those of the inputs.
 *
 * Tiny inputs are left out of this comparison. An attacker can send a tiny amount to an address at any path,
 * and then use it as an input. So a tiny input does not show which paths the wallet watches.
 */
function farChange({ inputs, change }: DecodedBitcoinTransaction, gap: number): readonly string[] {
  const significantInputs = inputs.filter(({ amount }) =>
    inputs.every((other) => amount * TINY_INPUT_RATIO >= other.amount),
  );
  const paths = inputs[0]!.wallet === undefined ? change.flatMap(({ paths }) => paths) : [];
  const hidden = paths.find((path) => !isFindable(path, significantInputs));
  if (hidden !== undefined) return [`change at the FAR PATH ${hidden.join('/')}`];
  const farthest = Math.max(...change.map(({ index }) => index));
  return significantInputs.every(({ index }) => farthest > index + gap)
    ? [`change at the far index ${farthest}`]
    : [];
}

/**
 * Returns a warning if an input has a relative timelock (BIP-68) of more than a day. Such a lock delays the
 * payment until the input's coin has a certain age. The parties cannot look up that age on the blockchain. So
 * they assume the worst case, in which the coin is new and the whole delay applies.
 */
function longLock({ inputs }: DecodedBitcoinTransaction): readonly string[] {
  const blocks = Math.max(...inputs.map(({ confirmations }) => confirmations));
  if (blocks <= BLOCKS_PER_DAY) return [];
  return [
    `locked until a coin is ${blocks} blocks old (about ${countOf(Math.round(blocks / BLOCKS_PER_DAY), 'day')})`,
  ];
}

function paymentText({ inputs, change }: DecodedBitcoinTransaction, outflows: readonly Outflow[]): string {
  const { wallet } = inputs[0]!;
  const payer = wallet === undefined ? 'the key' : `the wallet ${walletText(wallet)}`;
  if (outflows.length === 0) return `a payment from ${payer} to ${change.length > 0 ? 'itself' : 'nobody'}`;
  return `a payment of ${outflowsText(outflows)}${wallet === undefined ? '' : ` from ${payer}`}`;
}

/**
 * Matches known burn addresses, from which nobody can spend. These are addresses whose hash is zero or nearly
 * zero, addresses that spell words, and addresses of an empty public key.
 */
const BURN_ADDRESS =
  /^((bc|tb|bcrt)1[qp]q{24}|1{16}|31h1vYVSYuKP6AhS86fb|mfWxJ45yp2SFn7UciZyN|2MsFDzHRUAMpjHxKyoEH|1BitcoinEaterAddress|1HT7xU2Ngenf7D4yocz2|1QLbz7JHiBTspS962RLK)|X{12}/;

function outflowsOf(payments: readonly PaymentOutput[], context: DecoderContext): Outflow[] {
  const walletLabels = new Map(
    payments.flatMap(({ address, home }) => (home ? [[address, recipientWalletText(home)]] : [])),
  );
  return payments.map(({ address, amount }) => {
    const name = listedName(address, context) ?? walletLabels.get(address);
    const loss = BURN_ADDRESS.test(address) ? 'a burn address, which nobody owns' : undefined;
    return { asset: networkOf(context.key).asset, amount: decimal(amount, 8), to: { address, name, loss } };
  });
}

export function fieldsOf(
  { inputs, payments, change, data, fee, lockTime }: DecodedBitcoinTransaction,
  context: DecoderContext,
): readonly DisplayField[] {
  const { wallet } = inputs[0]!;
  const { network = MAIN_NETWORK } = context.key;
  const fields: DisplayField[] = [];
  const add = (name: string, value: string) => fields.push({ name, value });
  const cosigners = wallet === undefined ? '' : ' with its cosigners';
  for (const { address, amount, home } of payments)
    add(
      'to',
      `${withName(address, context)}: ${coins(amount, context)}${home ? `, ${recipientWalletText(home)}` : ''}`,
    );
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

/**
 * Returns the display fields of an OP_RETURN output, which carries data instead of a payment. The first field
 * shows the bytes after OP_RETURN in hex. If the data is a single printable text, a second field shows that
 * text.
 */
function dataFields(script: Uint8Array): readonly DisplayField[] {
  const start = script[1] === OP_PUSHDATA1 ? 3 : 2;
  const isOnePush = script[1]! <= OP_PUSHDATA1 && script[start - 1] === script.length - start;
  const text = isOnePush ? utf8(script.subarray(start)) : undefined;
  return [
    { name: 'data', value: `OP_RETURN ${toHex(script.subarray(1))}`.trimEnd() },
    ...(text !== undefined && /^\P{Cc}+$/u.test(text) ? [{ name: 'as text', value: visible(text) }] : []),
  ];
}
