/** Describes for `status` what keeps payment ids from working normally, and what the operator can do. */

import type { Copies } from '../daemon/claims/copies.js';
import type { PublicContext } from '../daemon/context.js';
import { printId } from '../protocol/key-share.js';
import type { Status } from './schemas.js';

/** How long a possible loss of ids is reported. That covers a file that is paid once a month. */
const LOST_MILLIS = 30 * 24 * 60 * 60_000;

const IGNORE = 'ecdsa-mpc approvals ignore-totals';

export function paymentIdProblems(
  { self, clock, limits }: Pick<PublicContext, 'self' | 'clock' | 'limits'>,
  copies: Pick<Copies, 'troubled'>,
): NonNullable<Status['paymentIdProblems']> {
  const problems: NonNullable<Status['paymentIdProblems']> = limits.ignored.map((peer) => ({
    kind: 'ignored',
    message: `${self} ignores ${peer}: it takes no part in payments that are submitted there, and disregards its payment ids. To undo this: ${IGNORE} ${peer} --off`,
  }));
  for (const { listed, awaited, lostBefore } of copies.troubled()) {
    const about = { key: printId(listed.keyId), keyName: listed.terms.name ?? undefined };
    const name = about.keyName ?? about.key;
    if (clock.now().getTime() < lostBefore + LOST_MILLIS)
      problems.push({
        kind: 'lost',
        ...about,
        message: `payment ids of the key ${name} from before ${new Date(lostBefore).toISOString()} may be lost, so repeating such a payment can pay it again. Compare with the chain first`,
      });
    if (awaited.length > 0)
      problems.push({
        kind: 'awaited',
        ...about,
        message: `${self} takes part in payments of the key ${name} once it has copied the payment ids from ${awaited.join(', ')}. Keep their daemons running. If they have lost the ids too, or you give one up with \`${IGNORE} PARTY\`, an earlier id can be paid again`,
      });
  }
  return problems;
}
