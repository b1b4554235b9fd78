/**
 * Adds a payment's tag (../payment-fields.ts) to its decoded transaction. The tag goes into the summary and
 * the display fields, so that every display of a request shows it. Rules do not see it.
 */
import { normalizedAddress } from '../../content/addresses.js';
import { decodeMessage } from '../../content/content.js';
import { parseSignedTransaction, type SignedTransaction } from '../../content/ethereum/signed-transaction.js';
import { remarked, withMarks } from '../../content/marks.js';
import { type DecodedMessage, type DecoderContext, refusal } from '../../content/message-type.js';
import { asMpcError } from '../../core/errors.js';
import { quoted, quotedText } from '../../core/untrusted.js';
import type { DecodedItem } from '../operation.js';
import type { PaymentTag } from '../payment-fields.js';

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

/** `isSpeedUp` says that `read` differs from `replaced` only in its fees. */
export function asPayment(
  read: DecodedMessage,
  { id, by, note }: PaymentTag,
  replaced: ReplacedTransaction | undefined,
  isSpeedUp: boolean,
  { names }: DecoderContext,
): DecodedMessage & Pick<DecodedItem, 'payment'> {
  const own = remarked(read.summary, read.marks);
  const unverified = (name: string, text: string | undefined) =>
    text ? [{ name, value: `${quotedText(text, WHOLE)} (unverified)` }] : [];
  const [to = ''] = read.facts.to ?? [];
  const listed = names?.get(normalizedAddress(to) ?? to);
  return withMarks({
    ...read,
    summary: `${replaced ? replacementText(read, own, replaced, isSpeedUp) : own}, with the id ${quoted(id, WHOLE)}`,
    fields: [
      ...read.fields.map(({ name, value }, at) => ({ name, value: remarked(value, read.marks, at) })),
      ...(replaced ? [{ name: 'replaces', value: replaced.hash }] : []),
      { name: 'payment id', value: quoted(id, WHOLE) },
      ...unverified('payment note', note),
      ...unverified('asked for by', by),
    ],
    payment: {
      id,
      by,
      note: note || undefined,
      payee: listed?.startsWith('in the list ') ? undefined : listed,
      replaces: replaced?.hash,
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
