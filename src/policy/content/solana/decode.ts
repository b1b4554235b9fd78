/**
 * Decodes a Solana message. The result has the values that approval rules check, and the text that approvers
 * see.
 */

import { visible } from '../../../core/untrusted.js';
import { isSegwit } from '../addresses.js';
import { decimal } from '../amount.js';
import { marked } from '../marks.js';
import {
  countOf,
  type DecodedFields,
  type DecodedMessage,
  type DecoderContext,
  type DisplayField,
  publicKeyOf,
  refusal,
  sha256,
  singleDigest,
} from '../message-type.js';
import { labelled, withName } from '../names.js';
import {
  feeWarning,
  lossFlags,
  type Outflow,
  outflowsText,
  recipientText,
  type SummaryWithGist,
  warningFields,
  withGist,
} from '../outflows.js';
import { riskFlagsOf } from '../risk-flags.js';
import { addressOf, SOLANA } from './address.js';
import { ACCOUNT_RENT, costsOf, sum, type TransactionCosts } from './costs.js';
import { type DecodedInstruction, decodeInstructions, recipientOf } from './instructions.js';
import { parseMessage, type SolanaMessage } from './message.js';

const SOL = { symbol: 'SOL', decimals: 9 };

interface AssetTotal {
  readonly asset: string;
  readonly to: readonly string[];
  readonly amount: string;
}

interface DecodedSolanaTransaction extends SolanaMessage {
  readonly own: string;
  readonly steps: readonly DecodedInstruction[];
  readonly costs: TransactionCosts;
  readonly totals: readonly AssetTotal[];
}

export async function decodeSolanaMessage(
  bytes: Uint8Array,
  context: DecoderContext,
): Promise<DecodedMessage> {
  const message = parseMessage(bytes);
  const own = addressOf(publicKeyOf(context).subarray(1));
  if (!message.signers.includes(own))
    throw refusal(
      `the key ${own} is not a signer of the message: its signers are ${message.signers.join(', ')}`,
      'build the transaction for the address of this key, or name another key or path',
    );
  const steps = await decodeInstructions(message, own, context);
  const costs = costsOf(message, steps, own);
  const totals = totalsOf(steps);
  // Reject a recipient that also looks like a Bitcoin SegWit address. The approval policy ignores upper and
  // lower case in SegWit addresses, but on Solana the case matters. So the recipient could match the policy's
  // entry for a different Solana account.
  const mistaken = totals.flatMap(({ to }) => to).find(isSegwit);
  if (mistaken !== undefined)
    throw refusal(
      `the recipient ${mistaken} has the form of a Bitcoin address`,
      'pay to an address of Solana',
    );
  const transaction = { ...message, own, steps, costs, totals };
  const outflows = await outflowsOf(transaction, context);
  const riskFlags = riskFlagsOf(steps[0]?.is === 'nonce' ? ['durable-nonces'] : [], lossFlags(outflows));
  const shared = { chain: SOLANA, fee: decimal(costs.fee, SOL.decimals) } as const;
  const parts = totals.map((total): DecodedFields => ({ ...shared, function: 'transfer', ...total }));
  return {
    ...(await summaryOf(transaction, outflows, context)),
    fields: [...fieldsOf(transaction, context), ...warningFields(highFeeOf(transaction))],
    // Amounts of different assets cannot be added up. So with several assets, each asset becomes one item of
    // `calls`. Approval rules with an `allow` field check each item separately.
    facts: parts.length === 1 ? parts[0]! : shared,
    calls: parts.length === 1 ? undefined : parts.map((facts) => ({ facts, riskFlags })),
    riskFlags,
    signer: own,
    digests: singleDigest(sha256(bytes), context),
  };
}

/**
 * Adds up the transfers of each asset. If the message creates a token account, the account's owner counts as
 * a recipient even without a transfer. The reason is that a new account gets a deposit (rent), which its
 * owner can take.
 */
function totalsOf(steps: readonly DecodedInstruction[]): AssetTotal[] {
  const moves = steps.filter((step) => step.is === 'transfer' || step.is === 'creation');
  const tokens = new Set(moves.length === 0 ? [undefined] : moves.map(({ token }) => token));
  return Array.from(tokens, (token) => {
    const its = moves.filter((move) => move.token === token);
    const { symbol, decimals } = token ?? SOL;
    const amount = sum(its.map((move) => (move.is === 'transfer' ? move.amount : 0n)));
    return { asset: symbol, to: [...new Set(its.map(({ to }) => to))], amount: decimal(amount, decimals) };
  });
}

const amountText = (value: bigint, { symbol, decimals } = SOL): string =>
  `${marked('amount', decimal(value, decimals))} ${symbol}`;

const totalText = (totals: readonly AssetTotal[]): string =>
  totals.map(({ amount, asset }) => `${marked('amount', amount)} ${asset}`).join(' and ');

function highFeeOf({ steps, costs }: DecodedSolanaTransaction): string | undefined {
  const paid = sum(steps.map((step) => (step.is === 'transfer' && !step.token ? step.amount : 0n)));
  return feeWarning(costs.fee, paid, SOL.symbol, SOL.decimals);
}

async function outflowsOf(
  { steps, own }: DecodedSolanaTransaction,
  context: DecoderContext,
): Promise<Outflow[]> {
  const outflows: Outflow[] = [];
  for (const { to, amount, token: { symbol, decimals } = SOL } of steps.filter(
    (step) => step.is === 'transfer',
  ))
    outflows.push({
      asset: symbol,
      amount: decimal(amount, decimals),
      to: await recipientOf(to, own, context),
    });
  return outflows;
}

async function summaryOf(
  transaction: DecodedSolanaTransaction,
  outflows: readonly Outflow[],
  context: DecoderContext,
): Promise<SummaryWithGist> {
  const { steps, own } = transaction;
  const transfers = steps.filter((step) => step.is === 'transfer');
  const unpaid = steps
    .filter((step) => step.is === 'creation')
    .filter(({ to }) => transfers.every((each) => each.to !== to));
  const [owner, ...others] = new Set(unpaid.map(({ to }) => to));
  const whom =
    others.length > 0
      ? `${others.length + 1} recipients`
      : owner && recipientText(await recipientOf(owner, own, context));
  const count = transfers.length;
  const isSplit = transfers.some(({ to }) => to !== transfers[0]!.to);
  const parts = [
    count > 0 &&
      `${count === 1 ? 'a payment' : `${count} payments`}${isSplit ? ':' : ' of'} ${outflowsText(outflows)}`,
    whom && `${countOf(unpaid.length, 'token account')} for ${whom}`,
  ].filter(Boolean);
  const durable = steps[0]?.is === 'nonce' ? 'never expires' : undefined;
  const what = `${parts.join(' and ') || 'a transaction without a payment'} on Solana${durable ? ` that ${durable}` : ''}`;
  const fee = highFeeOf(transaction);
  return withGist(fee ? `WARNING: ${fee} for ${what}` : what, [fee, durable], outflows);
}

function* fieldsOf(transaction: DecodedSolanaTransaction, context: DecoderContext): Generator<DisplayField> {
  const { own, steps, costs, totals, signers, blockHash, version } = transaction;
  const field = (name: string, value: string): DisplayField => ({ name, value });
  const named = (address: string): string =>
    address === own ? labelled(address, 'this key') : withName(address, context);
  const transfers = steps.filter((step) => step.is === 'transfer');
  const creations = steps.filter((step) => step.is === 'creation');
  const [first] = steps;
  yield field('from', own);
  for (const { to, amount, token } of transfers)
    yield* [field('to', named(to)), field('amount', amountText(amount, token))];
  if (transfers.length > 1) yield field('in all', totalText(totals));
  for (const token of new Set([...transfers, ...creations].map((step) => step.token)))
    if (token !== undefined) yield field('token', `${token.symbol} (${token.address})`);
  for (const { to, token, payer } of creations) {
    yield field('new account', `for ${token.symbol} of ${named(to)}`);
    const who = payer === own ? 'this key' : payer;
    yield field('rent', `at most ${amountText(ACCOUNT_RENT)}, paid by ${who}; the owner can take it`);
  }
  yield field('fee', `at most ${amountText(costs.fee)}${costs.rent > 0n ? ', with the rent' : ''}`);
  if (signers[0] !== own)
    yield field('fee payer', `${named(signers[0]!)} pays at most ${amountText(costs.network)}`);
  for (const signer of signers.slice(1)) if (signer !== own) yield field('other signer', named(signer));
  if (first?.is === 'nonce') {
    yield field('valid', 'never expires: whoever has the transaction can send it until the nonce advances');
    yield field('nonce account', first.account);
    yield field('nonce authority', named(first.authority));
    yield field('nonce', blockHash);
  } else yield field('valid', `for about a minute after the block ${blockHash}`);
  for (const step of steps) if (step.is === 'memo') yield field('memo', visible(step.text));
  for (const [setting, value] of costs.budget)
    yield setting === 'price'
      ? field(setting, `${value} micro-lamports for each of at most ${costs.units} compute units`)
      : field(setting, `${value} ${setting === 'limit' ? 'compute units' : 'bytes'}`);
  yield field('chain', `Solana, any of its networks (${version === 0 ? 'version 0' : version} message)`);
}
