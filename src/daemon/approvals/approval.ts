/**
 * Applies the approval rule of the settings: it decides whether this party takes part in the request of a peer.
 *
 * A command decides by its exit status: 0 approves. Everything else rejects, also if the command cannot be started, is
 * killed, or takes too long. The first line that it prints is the reason.
 */

import { type Grave, isLot, ruleOperationOf } from '../../config/operations.js';
import type { ApprovalCommand, ApprovalRule } from '../../config/settings.js';
import { GRAVE_READING_NAMES, graveOf } from '../../content/grave.js';
import { Semaphore } from '../../core/condition.js';
import { formatDuration } from '../../core/duration.js';
import { invariant, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import { operationOf } from '../../party/operations/table.js';
import type { Approval, ApprovalRequest, Decision } from './approval-request.js';
import type { ManualApprovals } from './manual-approvals.js';
import type { PolicyApprovals } from './policy-approvals.js';
import { type Environment, inputOf, runProgram, type Surroundings } from './program.js';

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
  const knowsGrave = GRAVE_READING_NAMES.some((name) => allowed.has(name));
  return async (request, signal) => {
    const reason = whyPerson(request, allowed);
    if (reason !== undefined) return { decision: 'rejected', by: 'rule', reason };
    // A program that knows no lots is asked for each key. It might approve what it does not understand.
    if (isLot(request.operation) && !allowed.has('lots')) return { decision: 'approved', by: 'rule' };
    return await decide(knowsGrave ? request : withBasicFacts(request), signal);
  };
}

/** Why only a person may approve the request, where `approveAlso` names what is `allowed`. */
function whyPerson(
  { operation, messages }: ApprovalRequest,
  allowed: ReadonlySet<string>,
): string | undefined {
  if (!allowed.has('digests') && messages.some(({ kind }) => kind === 'digest'))
    return 'raw digests need the approval of a person here';
  if (
    !allowed.has(isLot(operation) ? ruleOperationOf(operation) : operation) &&
    !operationOf(operation).autoMayApprove
  )
    return `${operation} needs the approval of a person here`;
  return whyTooGrave(messages, allowed);
}

/** Why no program may approve these messages, with all that `approveAlso` lacks. */
export function whyTooGrave(
  messages: ApprovalRequest['messages'],
  allowed: ReadonlySet<string>,
): string | undefined {
  const lacking = graveOf(...messages.map(({ grave }) => grave)).filter((name) => !allowed.has(name));
  if (lacking.length === 0) return undefined;
  const names = lacking.map((name) => `"${name}"`).join(', ');
  return `a high-risk message needs the approval of a person here, unless this party adds ${names} to approveAlso in its settings`;
}

/** The request for a program that was written for payments and permits. More facts could make it approve more. */
export const withBasicFacts = (request: ApprovalRequest): ApprovalRequest => ({
  ...request,
  messages: request.messages.map((message) => ({ ...message, facts: message.basicFacts ?? message.facts })),
});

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
    reason: reason === '' ? undefined : legible(reason, MAX_REASON),
  });
  throwIfAborted(surroundings.signal);
  try {
    const { status, killedBy, late, line } = await runProgram(command, inputOf(request), surroundings);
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
