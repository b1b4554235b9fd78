/**
 * Builds the title of a batch operation, which is one operation on many keys. The request's summary would be
 * a poor title: it does not name the operation, and it ends with up to a thousand key names.
 */

import { legible } from '../../../core/untrusted.js';
import { isBatchOperation } from '../../../policy/operations.js';
import { operationOf } from '../../../signer/party/operations/table.js';
import { MAX_SUMMARY } from '../../../signer/service/describe/describe.js';

/** Returns the title for a batch operation, and the unchanged `summary` for any other operation. */
export const withBatchTitle = (operation: string, summary: string, title: string | undefined): string =>
  isBatchOperation(operation)
    ? `${operationOf(operation).words}: ${legible(title ?? summary, MAX_SUMMARY)}`
    : summary;
