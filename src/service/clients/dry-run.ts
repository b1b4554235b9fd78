/** Tells whether this party would take an order to sign. Nobody is asked, and nothing is signed, counted or recorded. */
import { MpcError } from '../../core/errors.js';
import { whyNot } from '../../daemon/approvals/policy-approvals.js';
import type { DaemonContext } from '../../daemon/context.js';
import { MAX_REQUEST_BYTES } from '../../daemon/control-messages.js';
import { approvalRequest, describeRequest, validateRequest } from '../../daemon/requests/validate-request.js';
import { sign } from '../../party/operations/sign.js';
import { parse } from '../commands.js';
import type { Order } from './clients.js';

/** Throws what would end the request of `client` at this party. What peers and people would decide is not known. */
export async function dryRun(context: DaemonContext, client: string, order: Order): Promise<void> {
  const { self, cluster, store, policyApprovals, fingerprintOf, clock, random, isUp } = context;
  const requester = { cluster, store, policyApprovals, fingerprintOf, clock, random, isUp, client };
  const asked = describeRequest(self, sign.requestOf(parse(sign.order, order), requester));
  if (asked.bytes > MAX_REQUEST_BYTES)
    throw new MpcError('USAGE', `the request has more than ${MAX_REQUEST_BYTES} bytes`, {
      hint: 'sign a shorter message',
    });
  const request = await validateRequest(context, asked);
  if (!policyApprovals.isInForce) return;
  const judgement = policyApprovals.judge(approvalRequest(request));
  if (judgement.decision === 'rejected')
    throw new MpcError('REJECTED', `${self} would reject the request: ${whyNot(judgement)}`);
}
