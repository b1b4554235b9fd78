/**
 * Finds out whether a replacement needs people. Only a party that has signed the original has the stored row
 * that covers it (daemon/approvals/payment-rows.ts), and it loses that row with its state folder.
 */

import type { SpendCount } from '../approvals/spending/spend-entries.js';
import type { PartyName } from '../core/errors.js';
import { whyNot } from '../daemon/approvals/refusal.js';
import type { PaymentRef } from '../daemon/claims/claim.js';
import { approvalRequest, type ValidRequest } from '../daemon/validate-request.js';
import type { PaymentParts } from './parts.js';
import { type Draft, isAllowed, requestFor, verdictOn } from './requests.js';
import { areSigners, hasHook, signerOf, signersFor, signsUnasked } from './signers.js';

export interface Judged {
  readonly request: ValidRequest;
  /** The signers that the request names, because their rows cover it. */
  readonly signers: readonly PartyName[] | undefined;
  readonly needsNobody: boolean;
  /** Whether it needs nobody, and no hook or other policy can decide otherwise. */
  readonly isCertain: boolean;
  readonly denial: string | undefined;
  /** Returns what this request and those ahead of it add to the spend totals. */
  readonly after: () => readonly SpendCount[];
}

export const hasRows = (
  { service }: PaymentParts,
  request: string,
  payments: readonly PaymentRef[],
): boolean => payments.every(({ id }) => service.context.rows.find(request, id));

/** Returns a connected quorum with this party, of which all say that they have the rows of these payments. */
export async function coveringSigners(
  parts: PaymentParts,
  request: string,
  payments: readonly PaymentRef[],
): Promise<readonly PartyName[] | undefined> {
  if (!hasRows(parts, request, payments)) return undefined;
  const { signers } = parts.service.context.rows.find(request, payments[0]!.id)!;
  // A peer that has not signed could otherwise have itself named in every request, and then refuse.
  const among = (peers: readonly PartyName[]): readonly PartyName[] | undefined =>
    signersFor(parts, payments[0]!.key, (peer) => signers.includes(peer) && peers.includes(peer));
  return among(
    await parts.claims.ask(payments, { is: 'signed', request }, (peers) => among(peers) !== undefined),
  );
}

/** Builds the request of replacements, for the `covering` signers if they need nobody for it. */
export async function judge(
  parts: PaymentParts,
  drafts: readonly Draft[],
  client: string | undefined,
  covering: readonly PartyName[] | undefined,
  ahead: readonly SpendCount[] = [],
): Promise<Judged> {
  const { key } = drafts[0]!.order;
  const open = await requestFor(parts, drafts, { client });
  const asked = approvalRequest(open);
  const basis = parts.service.context.rows.basisOf(asked);
  const isCovered = covering !== undefined && basis?.is === 'covered';
  // Without the link to their rows, the messages are judged here as at a signer that lacks those rows.
  const messages = asked.messages.map((each) => ({
    ...each,
    payment: { ...each.payment!, request: undefined },
  }));
  const verdict = verdictOn(parts, isCovered ? asked : { ...asked, messages }, ahead);
  const isApproved = isCovered && basis.isApproved;
  const needsNobody = isAllowed(verdict) && (isApproved || signsUnasked(parts, key));
  const signers = needsNobody && isCovered ? covering : undefined;
  return {
    request: signers ? await requestFor(parts, drafts, { client, signers }) : open,
    signers,
    needsNobody,
    isCertain:
      needsNobody &&
      (signers?.every((each) => decidesAlike(parts, each, isApproved)) ?? !hasHook(parts, key)),
    denial: verdict?.is === 'deny' ? whyNot(verdict) : undefined,
    after: () => verdict?.after() ?? ahead,
  };
}

/** Halves the drafts until they need nobody, or only the first is left. Returns how many those are. */
export async function largestUnasked(
  parts: PaymentParts,
  drafts: readonly Draft[],
  client: string | undefined,
  covering: readonly PartyName[] | undefined,
  ahead?: readonly SpendCount[],
): Promise<[count: number, judged: Judged]> {
  for (let count = drafts.length; ; count >>= 1) {
    const judged = await judge(parts, drafts.slice(0, count), client, covering, ahead);
    if (judged.needsNobody || count === 1) return [count, judged];
  }
}

/** Whether a signer accepts what is allowed here. Its operator is asked unless the ceiling `isApproved`. */
function decidesAlike(parts: PaymentParts, party: PartyName, isApproved: boolean): boolean {
  const { context, daemon } = parts.service;
  const { mode } = signerOf(parts, party) ?? {};
  return mode === 'policy'
    ? context.policyApprovals.isInForce && !daemon.exchange.peersWithOtherPolicy().includes(party)
    : mode === 'auto' || (mode === 'manual' && isApproved);
}

/**
 * Whether the signers would sign this replacement without people if `peer` made the request itself. Only then
 * may this party make it for that peer, which would otherwise borrow this party's permissions.
 */
export function isOpenTo(
  parts: PaymentParts,
  peer: PartyName,
  client: string | undefined,
  { request, signers, isCertain }: Judged,
): boolean {
  if (signers === undefined || !isCertain) return false;
  const asked = approvalRequest(request);
  const canStandIn = signers.some((left) =>
    areSigners(
      parts,
      asked.key!,
      signers.map((each) => (each === left ? peer : each)),
    ),
  );
  return (
    canStandIn && isAllowed(verdictOn(parts, { ...asked, from: peer, client: client ?? asked.client }, []))
  );
}
