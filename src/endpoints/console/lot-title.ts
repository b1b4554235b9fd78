/** The title of a lot. The summary of its reading does not say what is asked for, and ends with up to a thousand names. */

import { isLot } from '../../config/operations.js';
import { legible } from '../../core/untrusted.js';
import { operationOf } from '../../party/operations/table.js';
import { MAX_SUMMARY } from '../../service/describe.js';
import { oldLotTitle } from '../../service/stored-texts.js';

/** The summary of any other operation stays as it is. */
export const withLotTitle = (operation: string, summary: string, title: string | undefined): string =>
  isLot(operation)
    ? `${operationOf(operation).words}: ${legible(title ?? oldLotTitle(summary), MAX_SUMMARY)}`
    : summary;
