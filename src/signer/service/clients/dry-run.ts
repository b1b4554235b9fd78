/**
 * Checks whether this party would accept a client's signing call. No peer or approver is asked. Nothing is
 * signed, counted against limits or recorded.
 */
import { MpcError } from '../../../core/errors.js';
import { reasonOf } from '../../daemon/approvals/refusal.js';
import { approvalRequest } from '../../daemon/validate-request.js';
import { currentVerdict } from '../dry-run/dry-run.js';
import type { Service } from '../service.js';
import type { CallParams, Client } from './clients.js';
import { checkPaths } from './paths.js';

/**
 * Throws the error that `client` would get from this party for the real call. The dry run cannot predict the
 * decisions of peers and approvers.
 */
export async function dryRun(service: Service, client: Client, params: CallParams): Promise<void> {
  const { self, policyApprovals } = service.context;
  const request = await service.decode(params, client.name);
  checkPaths(client, request.messages);
  if (!policyApprovals.isInForce) return;
  const verdict = currentVerdict(service.context, approvalRequest(request));
  if (verdict.is === 'deny')
    throw new MpcError('REJECTED', `${reasonOf(verdict.refusal)}. So ${self} would reject the request`);
}
