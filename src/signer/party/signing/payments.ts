/**
 * Adds a payment's tag (../payment-fields.ts) to its decoded transaction. The tag goes into the summary and
 * the display fields, so that every display of a request shows it. Rules do not see it.
 */

import { asMpcError } from '../../../core/errors.js';
import { quoted, quotedText } from '../../../core/untrusted.js';
import { normalizedAddress } from '../../../policy/content/addresses.js';
import { roundedUp } from '../../../policy/content/amount.js';
import { decodeMessage } from '../../../policy/content/content.js';
import { coins } from '../../../policy/content/ethereum/assets.js';
import {
  parseSignedTransaction,
  type SignedTransaction,
} from '../../../policy/content/ethereum/signed-transaction.js';
import { capOf, parsePlain } from '../../../policy/content/ethereum/transfer.js';
import { remarked, withMarks } from '../../../policy/content/marks.js';
import { type DecodedMessage, type DecoderContext, refusal } from '../../../policy/content/message-type.js';
import { listingText } from '../../../policy/content/names.js';
import type { PaymentTerms } from '../../storage/audit/fields.js';
import type { DecodedItem } from '../operation.js';
import { type PaymentTag, termsOf } from '../payment-fields.js';

const WHOLE = Number.POSITIVE_INFINITY;

export interface ReplacedTransaction extends SignedTransaction {
  /** What the transaction does, with the markers of marks.ts. */
  readonly what: string;
}

/**
 * Verifies and describes the transaction `signed`, which `read` claims to replace. Throws `CONTENT` unless
 * the same key has signed it, for the same chain and nonce. Otherwise the chain could take both.
 */
export async function replacedBy(
  read: DecodedMessage,
  signed: Uint8Array,
  context: DecoderContext,
): Promise<ReplacedTransaction> {
  const replaced = await parseSignedTransaction(signed);
  if (replaced === undefined || replaced.consumes !== read.consumes?.[0])
    throw refusal(
      'the transaction claims to replace one that this key has not signed with the same chain and nonce',
      'speed up or cancel a payment with `ecdsa-mpc payments`',
    );
  try {
    const { summary, marks } = await decodeMessage('ethereum', replaced.unsigned, context);
    return { ...replaced, what: remarked(summary, marks).replace(/^a /, 'the ') };
  } catch (error) {
    if (asMpcError(error).code !== 'CONTENT') throw error;
    // A payment can still be cancelled after its token has been removed from the list.
    return { ...replaced, what: `the transaction ${replaced.hash}` };
  }
}

/** Throws `CONTENT` unless `message` is a plain transaction of the account `from` with these terms. */
export async function checkTerms(message: Uint8Array, from: string, terms: PaymentTerms): Promise<void> {
  const plain = await parsePlain(message);
  const account = { chain: Number(plain?.chain), from: from.toLowerCase() };
  const nonce = terms.nonce === undefined ? undefined : Number(plain?.nonce);
  const actual = plain && termsOf(account, plain, plain.gas * capOf(plain.fees), nonce);
  if (actual?.fee !== terms.fee || actual.content !== terms.content || actual.nonce !== terms.nonce)
    throw refusal('the transaction is not that of its payment', 'make payments with `ecdsa-mpc pay`');
}

/** `isSpeedUp` says that `read` differs from `replaced` only in its fees. */
export function asPayment(
  read: DecodedMessage,
  { id, batch, by, note, request, terms, isAutomatic }: PaymentTag,
  replaced: ReplacedTransaction | undefined,
  isSpeedUp: boolean,
  context: DecoderContext,
): DecodedMessage & Pick<DecodedItem, 'payment'> {
  if (isAutomatic && !(replaced && isSpeedUp))
    throw refusal('an automatic replacement may change only the fees', 'make payments with `ecdsa-mpc pay`');
  const isRow = terms !== undefined && terms.nonce === undefined;
  const fields = read.fields.flatMap(({ name, value }, at) => {
    if (isRow && name === 'gas')
      return {
        name,
        value: `at most ${coins(Number(read.facts.chain), roundedUp(BigInt(terms.fee)), context)}`,
      };
    // The nonce, the gas and its price are chosen only when a row is signed.
    return isRow && (name === 'nonce' || name === 'price')
      ? []
      : { name, value: remarked(value, read.marks, at) };
  });
  const own = remarked(read.summary, read.marks);
  const unverified = (name: string, text: string | undefined) =>
    text ? [{ name, value: `${quotedText(text, WHOLE)} (unverified)` }] : [];
  const [to = ''] = read.facts.to ?? [];
  const listed = context.names?.get(normalizedAddress(to) ?? to);
  return withMarks({
    ...read,
    ...(isRow && { consumes: undefined, fees: undefined }),
    summary: `${replaced ? replacementText(read, own, replaced, isSpeedUp) : own}, with the id ${quoted(id, WHOLE)}`,
    fields: [
      ...fields,
      ...(replaced ? [{ name: 'replaces', value: replaced.hash }] : []),
      { name: 'payment id', value: quoted(id, WHOLE) },
      ...unverified('payment note', note),
      ...unverified('asked for by', by),
    ],
    payment: {
      id,
      batch,
      by,
      note: note || undefined,
      payee: listed?.name && listingText(listed),
      replaces: replaced?.hash,
      request,
      terms,
    },
  });
}

/** The summary `own` of the new transaction is left out only if it has nothing to add. */
function replacementText(
  { facts, riskFlags = [] }: DecodedMessage,
  own: string,
  { what }: ReplacedTransaction,
  isSpeedUp: boolean,
): string {
  const paysNothing = facts.function === 'transfer' && facts.amount === '0' && riskFlags.length === 0;
  if (!isSpeedUp && !paysNothing) return `${own}, which replaces ${what}`;
  const subject = own.startsWith('WARNING') ? `${own}, which` : 'a transaction that';
  return `${subject} ${isSpeedUp ? 'speeds up' : 'cancels'} ${what}`;
}
