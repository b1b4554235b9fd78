/** All tables of the journal, with the schemas of their values. */

import { z } from 'zod';
import { earlierRejectionSchema } from '#src/api/history-schemas.js';
import { storedGroupSchema } from '#src/approvals/spending/replacements.js';
import { byteString } from '#src/core/codec.js';
import { formerPayeeSchema } from '#src/daemon/approvals/former-payees.js';
import { storedRowSchema } from '#src/daemon/approvals/payment-rows.js';
import { nonceGroupSchema, storedClaimSchema } from '#src/daemon/claims/claim-store.js';
import { basisSchema, cursorSchema } from '#src/daemon/claims/copies.js';
import { keptSchema } from '#src/daemon/history/kept-requests.js';
import { namedSignersSchema } from '#src/daemon/history/row-states.js';
import { endedSchema, openSchema } from '#src/daemon/requests/durable/store.js';
import { entrySchema, givenUpSchema } from '#src/daemon/requests/stored-partials.js';
import { relayedRejection } from '#src/daemon/statements/decisions.js';
import { reportedEndSchema } from '#src/endpoints/console/reported-ends.js';
import { storedNotification } from '#src/endpoints/notifications/notifications.js';
import { reportedRequestSchema } from '#src/endpoints/notifications/reported-requests.js';
import { undeliveredSchema } from '#src/endpoints/webhooks/webhooks.js';
import { prohibitionEntrySchema as prohibitionEntry } from '#src/party/freezes/prohibition-entry.js';
import { jobSchema } from '#src/payments/jobs.js';
import { replacementSchema } from '#src/payments/replacements.js';
import { proposedEditsSchema } from '#src/service/approvals/overtaken-edits.js';
import { labelsSchema } from '#src/service/clients/key-labels.js';
import { storedSchema } from '#src/service/ethereum/transaction-store.js';
import { transactionField } from '#src/storage/audit/fields.js';

export const JOURNAL_TABLES: Readonly<Record<string, z.ZodType>> = {
  'attempts given up': givenUpSchema,
  cancellations: z.literal(true),
  'claim bases': basisSchema,
  'claim counts': z.int(),
  'claim cursors': cursorSchema,
  'claimed nonces': nonceGroupSchema,
  claims: storedClaimSchema,
  'confirmed losses': z.int(),
  'dropped edits': z.string(),
  'ethereum outcomes': transactionField,
  'ethereum transactions': storedSchema,
  'folder ids': z.string(),
  'former payees': formerPayeeSchema,
  'signed rows': storedRowSchema,
  'used payment requests': z.boolean(),
  'final nonces': z.int(),
  'finished claims': z.int(),
  'kept requests': keptSchema,
  'key labels': labelsSchema,
  'lasting-ended': endedSchema,
  'lasting-open': openSchema,
  'ledger pages 2': byteString,
  'named signers': namedSignersSchema,
  'payment jobs': jobSchema,
  'payment replacements': replacementSchema,
  prohibitions: prohibitionEntry,
  'proposed edits': proposedEditsSchema,
  'rejected messages': earlierRejectionSchema,
  rejections: relayedRejection,
  replacements: storedGroupSchema,
  'shares of signatures': entrySchema,
  'signed seconds': z.null(),
  notifications: storedNotification,
  'reported ends': reportedEndSchema,
  'reported requests': reportedRequestSchema,
  webhooks: undeliveredSchema,
};

/** The tables that a release has written, and that this version does not read. */
export const FORMER_TABLES: Readonly<Record<string, z.ZodType>> = { 'ledger pages': byteString };
