/**
 * Approvers see what a payment's transaction really replaces, and the records of a payment fit its request.
 */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a transaction may claim to replace one of another key, chain or nonce',
    file: 'party/signing/payments',
    edits: [['replaced.consumes !== read.consumes?.[0]', 'false']],
    test: 'party/payment-tags',
    named: 'a replacement is refused unless',
  },
  {
    name: 'a replacement that pays is shown as a cancellation',
    file: 'party/signing/payments',
    edits: [["facts.amount === '0'", 'true']],
    test: 'party/payment-tags',
    named: 'the summary of a replacement',
  },
  {
    name: 'the id of a request does not cover its payments',
    file: 'storage/audit/request-id',
    edits: [["'', ...lines]", "'']"]],
    test: 'party/payment-tags',
    named: 'the id of a request covers',
  },
  {
    name: 'a log may leave out the payments of a request',
    file: 'storage/audit/recorded-ids',
    edits: [['|| needsFields', '']],
    test: 'party/payment-tags',
    named: 'a log with other payments',
  },
  {
    name: 'the signing request of a payment is posted to the webhook',
    file: 'endpoints/webhooks/start-webhooks',
    edits: [['!durable.find(id)?.facts.isPayment', 'true']],
    test: 'payments/records',
    named: 'causes no webhook message',
  },
  {
    name: 'a payment may hide among other messages',
    file: 'party/operations/sign',
    edits: [['tags.length < items.length', 'false']],
    test: 'daemon/limits/cluster-limits',
    named: 'a payment among other messages',
  },
];
