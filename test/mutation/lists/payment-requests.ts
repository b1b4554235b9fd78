/** One approval pays once, with the approved content and up to the approved fee. */
import type { Mutant } from '../mutant.js';

const ROWS = { file: 'daemon/approvals/payment-rows', test: 'payments/dishonest' };

export const mutants: readonly Mutant[] = [
  {
    name: 'a row is signed for a second nonce',
    edits: [['stored !== undefined && stored.consumes !== consumes[0]', 'false']],
    ...ROWS,
    named: 'one approval pays once',
  },
  {
    name: 'other signers than the named ones accept a row',
    edits: [['of.quorum.join() !== signing.quorum.join()', 'false']],
    ...ROWS,
    named: 'one approval pays once',
  },
  {
    name: 'an approval counts in another state folder',
    edits: [['of.paymentRequest.folders[at] !== this.folder', 'false']],
    ...ROWS,
    named: 'another state folder',
  },
  {
    name: 'a signing leaves its quorum open',
    file: 'party/operations/sign',
    edits: [['(hasNamedSigners && receiver !== undefined)', 'false']],
    test: 'payments/dishonest',
    named: 'one approval pays once',
  },
  {
    name: 'a signing has a row twice',
    file: 'party/operations/sign',
    edits: [['new Set(tags.map(({ id }) => id)).size < tags.length', 'false']],
    test: 'payments/dishonest',
    named: 'two signings at once',
  },
  {
    name: 'a row is signed with other content',
    edits: [['row.payment.terms.content !== content', 'false']],
    ...ROWS,
    named: 'must be a row',
  },
  {
    name: 'a row is signed for another path',
    edits: [['row.path.join() !== path.join()', 'false']],
    ...ROWS,
    named: 'must be a row',
  },
  {
    name: 'a row is signed above its ceiling',
    edits: [['BigInt(fee) > BigInt(row.payment.terms.fee)', 'false']],
    ...ROWS,
    named: 'must be a row',
  },
  {
    name: "a client uses another's approval",
    edits: [['of.client !== signing.client', 'false']],
    ...ROWS,
    named: 'must be a row',
  },
  {
    name: 'the terms need not be those of the transaction',
    file: 'party/signing/payments',
    edits: [['actual?.fee !== terms.fee ||', 'false &&']],
    test: 'payments/dishonest',
    named: 'the terms of a payment',
  },
  {
    name: 'a payment request is signed',
    edits: [["if (basis.is === 'request')", 'if (false)']],
    ...ROWS,
    named: 'is never signed',
  },
  {
    name: 'the row of a failed payment is signed',
    edits: [['if (isClosed || nonce !== terms.nonce) return', 'if (nonce !== terms.nonce) return']],
    ...ROWS,
    named: 'once its payment has failed',
  },
  {
    name: 'a replacement is covered above the ceiling',
    edits: [[' && BigInt(terms.fee) <= BigInt(row.ceiling)', '']],
    ...ROWS,
    named: 'waives approvals only',
  },
  {
    name: 'a ceiling that nobody has seen covers a replacement',
    edits: [['this.#context.wasJudged(of.id)', 'true']],
    ...ROWS,
    named: 'passed in the mode `auto`',
  },
  {
    name: 'a replacement with other content is covered',
    edits: [['terms.content === row.content && message.signedFee !== undefined &&', '']],
    ...ROWS,
    named: 'waives approvals only',
  },
  {
    name: 'a speed-up undoes a stop without approvers',
    edits: [[' && !isStopped', '']],
    ...ROWS,
    named: 'waives approvals only',
  },
  {
    name: '`audit verify` accepts a second nonce',
    file: 'approvals/audit/recorded-rows',
    edits: [['(this.#signed.get(name)?.nonce ?? terms.nonce) !== terms.nonce', 'false']],
    test: 'payments/dishonest',
    named: 'has signed a row twice',
  },
  {
    name: 'a holder accepts a transaction behind one that it has refused',
    file: 'daemon/claims/claims',
    edits: [['if (hasGap && hasNonce)', 'if (false)']],
    test: 'payments/outages',
    named: 'crosses the claim of two rows',
  },
  {
    name: 'a row is signed although the account cannot pay it',
    file: 'payments/ready',
    edits: [['if (lack !== undefined)', 'if (false)']],
    test: 'payments/requests',
    named: 'cannot be paid waits',
  },
  {
    name: 'the fees rise by themselves above the ceiling',
    file: 'payments/replacements',
    edits: [['fee > BigInt(progress.ceiling)', 'false']],
    test: 'payments/fees',
    named: 'above the ceiling',
  },
];
