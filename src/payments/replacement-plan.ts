/** Chooses the fees of a replacement that a caller asks for, and the requests that it is signed in. */

import { capOf } from '../content/ethereum/transfer.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { approvalRequest } from '../daemon/validate-request.js';
import { type Judged, judge, largestUnasked } from './cover.js';
import { type FeeWishes, feesAt, LOW_CAP, USUAL_CAP } from './fees.js';
import { type Funds, feeText } from './funds.js';
import { nodeOf, type PaymentParts } from './parts.js';
import { draftOf, type ReplacementKind, raised, type Sent } from './replacement-drafts.js';
import { type Draft, largestFitting, requestFor, verdictOn } from './requests.js';

export interface ReplacementTerms extends FeeWishes {
  readonly kind: ReplacementKind;
  readonly funds: Funds;
  readonly by: string | undefined;
  readonly client: string | undefined;
  /** The signers that still have the rows of the original, if a quorum of them is connected. */
  readonly covering: readonly PartyName[] | undefined;
}

export function draftFor(
  parts: PaymentParts,
  sent: Sent,
  { kind, funds: { fees }, tip, maxFee, by }: ReplacementTerms,
  percent = USUAL_CAP,
): Promise<Draft> {
  return draftOf(sent, kind, nodeOf(parts, sent.order.chain), feesAt(fees, percent, tip), fees, maxFee, by);
}

/** Whether the node says that it lacks the transaction. A node that fails may well have it. */
async function isDropped({ nodes }: PaymentParts, { order, proven }: Sent): Promise<boolean> {
  const found = nodes.of(order.chain)?.call('eth_getTransactionByHash', proven.hash);
  return (await found?.catch(() => undefined)) === null;
}

/** Takes the usual fees, or lower ones if the rules allow only those. */
export async function chooseFees(
  parts: PaymentParts,
  sent: Sent,
  terms: ReplacementTerms,
): Promise<[Draft, Judged]> {
  const { order, proven } = sent;
  const judgeOne = (draft: Draft): Promise<Judged> => judge(parts, [draft], terms.client, terms.covering);
  let draft = await draftFor(parts, sent, terms);
  let judged = await judgeOne(draft);
  const takeIfAllowed = async (cheaper: Draft): Promise<void> => {
    const other = await judgeOne(cheaper);
    if (!other.denial) [draft, judged] = [cheaper, other];
  };
  if (judged.denial) await takeIfAllowed(await draftFor(parts, sent, terms, LOW_CAP));
  const least = raised(capOf(proven.fees));
  if (capOf(draft.fees) < least)
    throw new MpcError(
      'USAGE',
      `a replacement needs a highest fee of at least ${feeText(parts, order.chain, draft.gas * least)}`,
      { hint: 'nodes take it only if it raises the fees: give a higher --max-fee or `maxFee`' },
    );
  // The rules may allow no higher fee than the stopped transaction has. If the node lacks that one, nothing
  // needs to be outbid, and its nonce would otherwise hold up the account for ever.
  const isFirstCancellation = terms.kind === 'cancel' && !proven.isCancellation;
  if (judged.denial && isFirstCancellation && (await isDropped(parts, sent)))
    await takeIfAllowed({ ...draft, fees: proven.fees });
  return [draft, judged];
}

/**
 * Puts as many drafts as possible, from the first on, into requests. `alone` is the request of only the first
 * draft. If that needs nobody, neither do the results. Otherwise approvers get a single request.
 */
export async function groupDrafts(
  parts: PaymentParts,
  drafts: readonly Draft[],
  alone: Judged,
  { client, covering }: ReplacementTerms,
): Promise<[count: number, judged: Judged][]> {
  if (drafts.length === 1) return [[1, alone]];
  if (!alone.needsNobody) {
    const whole = approvalRequest(await requestFor(parts, drafts, { client }));
    const fits = (count: number): boolean =>
      verdictOn(parts, { ...whole, messages: whole.messages.slice(0, count) }, [])?.is !== 'deny';
    const count = Math.max(1, largestFitting(drafts.length, fits));
    return [[count, await judge(parts, drafts.slice(0, count), client, covering)]];
  }
  // The rows may exceed the `fee` of one request. A row that needs approvers waits for its own speed-up.
  const groups: [number, Judged][] = [];
  for (let at = 0, size = drafts.length; at < drafts.length; at += size) {
    const ahead = groups.at(-1)?.[1].after();
    const [count, judged] = await largestUnasked(parts, drafts.slice(at, at + size), client, covering, ahead);
    if (!judged.needsNobody && groups.length > 0) break;
    size = count;
    groups.push([count, judged]);
  }
  return groups;
}
