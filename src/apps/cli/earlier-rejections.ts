/** Formats the warnings about a request: missing backups, an earlier rejection, or a similar payment. */

import { folded, quotedText } from '../../core/untrusted.js';
import type { RequestDescription } from '../../signer/api/schemas.js';

export const earlierRequestLines = (
  {
    earlierRejections = [],
    backupWarnings = [],
    paymentWarnings = [],
    total,
  }: Pick<RequestDescription, 'earlierRejections' | 'backupWarnings' | 'paymentWarnings' | 'total'>,
  indent = '',
): string[] => [
  ...[...backupWarnings, ...paymentWarnings].flatMap((text) =>
    folded(text, `${indent}warning: `, `${indent}  > `),
  ),
  ...earlierRejections.flatMap(({ id, person, time, reason }) => [
    `${indent}warning: ${person} rejected ${total ? 'some or all of these payments' : 'the same message'} at ${time}, in the request ${id.slice(0, 16)}`,
    ...(reason === undefined ? [] : folded(quotedText(reason, 2000), `${indent}  reason: `, `${indent}  > `)),
  ]),
];
