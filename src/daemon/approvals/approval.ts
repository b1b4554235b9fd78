/**
 * Applies the approval rule of the settings: it decides whether this party takes part in the request of a peer.
 *
 * A command decides by its exit status: 0 approves. Everything else rejects, also if the command cannot be started, is
 * killed, or takes too long. The first line that it prints is the reason.
 */

import type { Grave } from '../../config/operations.js';
import type { ApprovalCommand, ApprovalRule } from '../../config/settings.js';
import { Semaphore } from '../../core/condition.js';
import { formatDuration } from '../../core/duration.js';
import { invariant, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { printable } from '../../core/untrusted.js';
import { operationOf } from '../../party/operations/table.js';
import type { Approval, ApprovalRequest, Decision } from './approval-request.js';
import type { ManualApprovals } from './manual-approvals.js';
import type { PolicyApprovals } from './policy-approvals.js';
import { type Environment, runProgram, type Surroundings } from './program.js';

/** How many commands run at once for one peer. The rest of its requests wait, and hold up nobody else's. */
const MAX_COMMANDS = 4;
const MAX_REASON = 200;

export interface ApprovalOptions {
  /** Where requests wait for the user. */
  readonly manualApprovals: ManualApprovals;
  readonly policyApprovals?: Pick<PolicyApprovals, 'wait'> | undefined;
  /** The setting `approveAlso`: what `auto` and programs may approve in the place of a person. */
  readonly also?: readonly Grave[] | undefined;
  readonly environment?: Environment;
  readonly maxCommands?: number;
}

/**
 * Decides by `rule`. Some things are approved by people, or where the settings name them. Whoever gets digests signed gets any
 * message signed, and whoever gets a key to other holders may take it away.
 */
export function approvalOf(rule: ApprovalRule, options: ApprovalOptions): Approval {
  const decide = deciderOf(rule, options);
  if (rule.by === 'manual' || rule.by === 'policy') return decide;
  const allowed = new Set<string>(options.also);
  return async (request, signal) => {
    const grave = graveIn(request).find((name) => !allowed.has(name));
    if (grave === undefined) return await decide(request, signal);
    const what = grave === 'digests' ? 'bare digests need' : `${grave} needs`;
    return { decision: 'rejected', by: 'rule', reason: `${what} the approval of a person here` };
  };
}

/** The parts of a request that need a person, as `approveAlso` names them. */
const graveIn = ({ operation, messages }: ApprovalRequest): readonly string[] => [
  ...(messages.some(({ kind }) => kind === 'digest') ? ['digests'] : []),
  ...messages.flatMap(({ grave = [] }) => grave),
  ...(operationOf(operation).autoMayApprove ? [] : [operation]),
];

function deciderOf(
  rule: ApprovalRule,
  { manualApprovals, policyApprovals, environment, maxCommands }: ApprovalOptions,
): Approval {
  switch (rule.by) {
    case 'manual':
      return (request, signal) => manualApprovals.wait(request, signal);
    case 'policy':
      invariant(policyApprovals, 'this daemon has no reader of the approval policy');
      return (request, signal) => policyApprovals.wait(request, signal);
    case 'auto':
      return async (_request, signal) => {
        throwIfAborted(signal);
        return { decision: 'approved', by: 'rule' };
      };
    case 'command': {
      const places = new Map<PartyName, Semaphore>();
      return async (request, signal) => {
        const { from } = request;
        const own = places.get(from) ?? new Semaphore(maxCommands ?? MAX_COMMANDS);
        places.set(from, own);
        using _place = await own.enter(signal);
        return await decideByCommand(rule, request, { environment, signal });
      };
    }
  }
}

async function decideByCommand(
  command: ApprovalCommand,
  request: ApprovalRequest,
  surroundings: Surroundings,
): Promise<Decision> {
  const decided = (decision: Decision['decision'], reason: string): Decision => ({
    decision,
    by: 'command',
    reason: reason === '' ? undefined : printable(reason, MAX_REASON),
  });
  throwIfAborted(surroundings.signal);
  try {
    const { status, killedBy, late, line } = await runProgram(command, request, surroundings);
    throwIfAborted(surroundings.signal);
    if (late)
      return decided(
        'rejected',
        `the command took longer than ${formatDuration(command.timeoutMillis)} and was ended`,
      );
    if (status === 0) return decided('approved', line);
    return decided('rejected', line || `the command ended with ${killedBy ?? `status ${status}`}`);
  } catch (error) {
    throwIfAborted(surroundings.signal);
    if (!(error instanceof MpcError)) throw error;
    return decided('rejected', `the command cannot be run: ${error.message}`);
  }
}
