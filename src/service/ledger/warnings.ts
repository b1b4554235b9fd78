/** Warns approvers of payments that may be paid twice, and of ids that several requests have. */
import { duplicateText, quotedId } from '../../core/payment-error.js';
import type { PublicContext } from '../../daemon/context.js';
import type { Daemon } from '../../daemon/daemon.js';
import { asksToPay } from '../../daemon/history/earlier-requests.js';
import type { ListedRequest } from '../open-requests.js';
import { unlessEmpty } from '../unless-empty.js';
import { indexesOf } from './indexes.js';

/** The maximum number of warnings of one kind that a request shows. */
const MAX_SHOWN = 5;

const shown = (lines: readonly string[], what: string): string[] => [
  ...lines.slice(0, MAX_SHOWN),
  ...(lines.length > MAX_SHOWN ? [`there are ${lines.length - MAX_SHOWN} more ${what}`] : []),
];

/** Returns the warnings for the approvers of a request. Its content is what this party has decoded. */
export function paymentWarningsOf(
  daemon: Daemon,
  context: PublicContext,
  { request, valid, since }: ListedRequest,
): string[] | undefined {
  const { id, content, facts } = request;
  const payments = content.operation === 'sign' ? content.items.map(({ payment }) => payment) : [];
  const rows = (valid?.messages ?? []).flatMap(
    ({ signer: from, facts: { chain, asset, amount, to } }, at) => {
      const tag = payments[at];
      return asksToPay(tag) && from && typeof chain === 'number' && asset && amount && to?.[0]
        ? { from, id: tag.id, chain, asset, amount, to: to[0], since: since.toISOString() }
        : [];
    },
  );
  const { shared, isComplete } = context.earlierRequests.of(id, { ...facts, payments });
  const repeated = Array.from(shared, ([other, [id, ...more]]) => {
    const ids =
      more.length === 0 ? `id ${quotedId(id!)} is` : `ids ${quotedId(id!)} and ${more.length} more are`;
    return `the payment ${ids} also in the request ${other.slice(0, 16)}: if that is signed, this one can pay again`;
  });
  const { duplicates, scan } = indexesOf(daemon, context);
  const likely = duplicates
    .of(rows)
    .flatMap((other, at) => (other ? duplicateText(rows[at]!.id, other) : []));
  const isUnsure = !isComplete || (rows.length > 0 && !scan.isComplete);
  const warnings = [
    ...shown(repeated, 'such requests'),
    ...shown(likely, 'likely duplicates'),
    ...(isUnsure
      ? [`${context.self} has not read all earlier payments yet, so it may miss a duplicate`]
      : []),
  ];
  return unlessEmpty(warnings);
}
