/** Formats the warning that an approver has rejected the same message in an earlier request. */
import { folded, quotedText } from '../core/untrusted.js';
import type { RequestDescription } from '../service/schemas.js';

export const earlierRejectionLines = (
  { earlierRejections = [] }: Pick<RequestDescription, 'earlierRejections'>,
  indent = '',
): string[] =>
  earlierRejections.flatMap(({ id, person, time, reason }) => [
    `${indent}warning: ${person} rejected the same message at ${time}, in the request ${id.slice(0, 16)}`,
    ...(reason === undefined ? [] : folded(quotedText(reason, 2000), `${indent}  reason: `, `${indent}  > `)),
  ]);
