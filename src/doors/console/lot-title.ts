/** The title of a lot. The summary of its reading does not say what is asked for, and ends with up to a thousand names. */
import { isLot } from '../../config/operations.js';
import { operationOf } from '../../party/operations/table.js';

/** The summary of any other operation stays as it is. */
export const withLotTitle = (operation: string, summary: string): string =>
  isLot(operation) ? `${operationOf(operation).words}: ${summary.split('. Keys: ')[0]}` : summary;
