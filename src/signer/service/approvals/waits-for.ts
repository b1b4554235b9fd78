/**
 * Implements the command `waits-for`, which reports the approvers and parties that an open request waits for.
 */

import type { CommandParams, CommandResult } from '../../api/schemas.js';
import { notOpenError } from '../../daemon/decisions/approver-decisions.js';
import { approvalRequest } from '../../daemon/validate-request.js';
import { findRequest, waitReasonOf, waitsOnlyForPayments } from '../open-requests.js';
import type { DaemonView } from '../parts.js';

/** Throws `USAGE` if no open request has this id. */
export function waitsFor(
  { context, daemon }: DaemonView,
  { id }: CommandParams<'waits-for'>,
): CommandResult<'waits-for'> {
  const { self, policyApprovals, isUp } = context;
  const listed = findRequest(daemon, self, id);
  if (listed === undefined) throw notOpenError();
  const { valid, waitingFor, keyTakenBy } = listed;
  const waitsForApprovers = valid !== undefined && policyApprovals.waitsForPeople(valid);
  const verdicts = waitsForApprovers ? policyApprovals.judge(approvalRequest(valid)).verdicts : [];
  return {
    event: 'waits-for',
    party: self,
    id,
    rules: verdicts.flatMap(({ rule, state, reasons }) =>
      state === 'waits' ? [{ rule, reasons: [...reasons] }] : [],
    ),
    parties: waitingFor.map((name) => ({
      name,
      up: name === self || isUp(name),
      otherVersion: context.otherVersionOf?.(name),
      hasPolicy: name === self ? waitsForApprovers : Boolean(daemon.exchange.greetingOf(name)?.policy),
    })),
    keyTakenBy,
    waitsBecause: waitReasonOf(context, listed),
    onlyPayments: waitsOnlyForPayments(context, listed) || undefined,
  };
}
