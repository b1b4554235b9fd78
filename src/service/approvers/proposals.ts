/**
 * Handles the proposals that an approver makes at the console. An approver can propose one of the common
 * changes of the approval policy, or propose to lift a freeze.
 *
 * A proposal changes nothing by itself. This party turns it into a durable request, and that request needs
 * approvals under the rules. The request's note names the approver who made the proposal.
 */

import { z } from 'zod';
import * as edits from '../../approvals/authoring/edits.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { declarationsIn } from '../../config/abi-file.js';
import { parseJson } from '../../config/json-file.js';
import type { DecodedMessage, DisplayField } from '../../content/message-type.js';
import { MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { whyNot } from '../../daemon/approvals/refusal.js';
import type { PublicContext } from '../../daemon/context.js';
import { proposalNote } from '../../storage/audit/proposal.js';
import { hashOfContent } from '../../storage/audit/request-id.js';
import { voidedByChange } from '../approvals/voided-by-change.js';
import { parse } from '../parse.js';
import type { Service } from '../service.js';
import { type ConsoleCall, forbidden } from './call.js';
import type { Sender } from './sender.js';

/**
 * The limits for one approver at one console. `MAX_OPEN` limits the proposals that have not ended yet, and
 * `MAX_HOURLY` limits the new proposals per hour.
 */
export const MAX_OPEN = 3;
export const MAX_HOURLY = 20;
const HOUR_MILLIS = 3_600_000;

const text = z.string().max(200);
const texts = z.array(text).max(1000);
const chain = z.int().min(1);
const tokenChain = z.union([chain, z.literal('solana')]);

const role = z.enum(['approver', 'clerk', 'viewer']);

const editSchema = z.discriminatedUnion('edit', [
  z.strictObject({
    edit: z.literal('add-person'),
    fingerprint: text,
    role: role.optional(),
    groups: texts,
    asks: texts,
  }),
  z.strictObject({ edit: z.literal('change-role'), name: text, role }),
  z.strictObject({ edit: z.literal('remove-person'), name: text }),
  z.strictObject({ edit: z.literal('remove-passkey'), name: text, passkey: text }),
  z.strictObject({
    edit: z.literal('add-payee'),
    address: text,
    name: text.optional(),
    list: text.optional(),
    notBefore: text.optional(),
  }),
  z.strictObject({ edit: z.literal('remove-payee'), payee: text, list: text }),
  z.strictObject({
    edit: z.literal('add-token'),
    chain: tokenChain,
    address: text,
    symbol: text,
    decimals: z.int(),
  }),
  z.strictObject({ edit: z.literal('remove-token'), chain: tokenChain, name: text }),
  z.strictObject({ edit: z.literal('add-contract'), chain, address: text, name: text, abi: z.string() }),
  z.strictObject({ edit: z.literal('remove-contract'), chain, name: text }),
]);
export type PolicyEdit = z.output<typeof editSchema>;

export interface ProposalPreview {
  /**
   * The hash of the new policy file. The proposal must repeat this hash, so that the approver proposes
   * exactly the change that they previewed.
   */
  readonly hash: string;
  readonly fields: readonly DisplayField[];
  readonly marks: DecodedMessage['marks'];
  /**
   * Warnings about the edit, for example that parts of a contract's ABI were skipped, that the owner of a new
   * passkey is uncertain, or that the change voids an approval.
   */
  readonly remarks: readonly string[];
}

/**
 * Checks that the session's approver may make proposals at this console, and returns the approver and the
 * policy in force. Throws `FORBIDDEN` otherwise.
 */
export function proposerOf({ service, person }: Pick<ConsoleCall, 'service' | 'person'>): Sender {
  const { self, policyApprovals, statements } = service.context;
  const { policy } = policyApprovals.file;
  const askOperator = 'ask an operator to propose the change at the command line';
  // Refuse unless this party enforces the approval policy for policy changes (the operation `approvals`).
  // Otherwise this party would approve the proposal automatically. Its peers might do the same, and then no
  // approver would be asked.
  if (policy === undefined || !policyApprovals.decides('approvals'))
    throw forbidden(`the approval policy is not enforced at ${self}`, askOperator);
  const viewer = person === undefined ? undefined : policy.viewers.get(person);
  if (viewer !== undefined) throw forbidden(`a ${viewer.role} cannot propose changes`, 'ask an approver');
  if (person === undefined)
    throw forbidden('only a signed-in approver can propose changes', 'sign in with your passkey');
  const known = policy.people.get(person);
  if (known === undefined || statements.suspended.has(person))
    throw forbidden(`${person} is suspended or removed`, askOperator);
  const verdict = policyApprovals.verdictOn({
    id: '',
    from: self,
    operation: 'approvals',
    summary: '',
    messages: [],
  });
  if (verdict.is !== 'wait' || verdict.until !== 'approved')
    throw forbidden(
      `no rule lets approvers accept a change proposed by ${self}: ${whyNot(verdict)}`,
      'ask an operator',
    );
  // Nobody may approve their own proposal. `asks` lists the parties that the approver operates, and the
  // approver cannot approve their requests. A proposal here becomes a request of this party, so its operators
  // may safely propose here.
  if (known.asks.includes(self)) return { person, policy };
  // Refuse an approver who operates only other parties. For example, if ann operates alice and proposes at
  // bob's console, the proposal is a request of bob. She could then approve her own proposal.
  if (known.asks.length > 0)
    throw forbidden(
      `${person} operates ${known.asks.join(', ')}, and must not approve their own proposals`,
      `propose at the console of ${known.asks[0]}`,
    );
  const reserved = policy.rules.find(
    ({ operation, from, client }) =>
      operation === 'approvals' && client === undefined && from?.includes(self),
  );
  if (reserved !== undefined)
    throw forbidden(`the rule "${reserved.name}" leaves proposals to the operators of ${self}`, askOperator);
  return { person, policy };
}

function edited(
  { text, rpId }: ApprovalPolicy,
  edit: PolicyEdit,
  context: PublicContext,
  remarks: string[],
): string {
  switch (edit.edit) {
    case 'add-person': {
      const found = context.policyApprovals.people
        .enrolments(rpId)
        .find((each) => each.fingerprint === edit.fingerprint);
      if (found === undefined)
        throw new MpcError('USAGE', `${context.self} knows no new passkey with that fingerprint`, {
          hint: 'have the approver create a passkey at one console, and confirm it at another',
        });
      if (!found.invited)
        remarks.push(
          `this passkey has no invitation on record, or a proposal with it was rejected: ask ${found.person} for the fingerprint before you propose it`,
        );
      return edits.addApprover(text, { ...edit, name: found.person, passkeys: [found.passkey] });
    }
    case 'change-role':
      return edits.addApprover(text, { ...edit, passkeys: [] });
    case 'remove-person':
      return edits.removeApprover(text, edit);
    case 'remove-passkey':
      return edits.removePasskey(text, edit);
    case 'add-payee':
      return edits.addPayee(text, edit);
    case 'remove-payee':
      return edits.removePayee(text, edit);
    case 'add-token':
      return edits.addToken(text, edit);
    case 'remove-token':
      return edits.removeToken(text, edit);
    case 'add-contract': {
      const read =
        edit.abi.trim() === '' ? undefined : declarationsIn(parseJson(edit.abi, 'the ABI'), 'the ABI');
      remarks.push(...(read?.remarks ?? []));
      return edits.addContract(text, { ...edit, functions: read?.functions });
    }
    case 'remove-contract':
      return edits.removeContract(text, edit);
  }
}

/** Describes the proposed change in the words that the approvers will see. */
export function preview(call: ConsoleCall): ProposalPreview {
  const { context } = call.service;
  const remarks: string[] = [];
  const next = edited(proposerOf(call).policy, parse(editSchema, call.input), context, remarks);
  context.policyApprovals.checkNext(next);
  const { fields, marks } = context.policyApprovals.describeChange(next);
  return {
    hash: hashOfContent(next),
    fields,
    marks,
    remarks: [...remarks, ...voidedByChange(call.service, { text: next })],
  };
}

export function proposeChange(call: ConsoleCall): Promise<{ readonly id: string }> {
  const { person, policy } = proposerOf(call);
  const { hash, ...edit } = call.input;
  const text = edited(policy, parse(editSchema, edit), call.service.context, []);
  if (hashOfContent(text) !== hash)
    throw new MpcError('USAGE', 'the approval policy has changed since you previewed this change', {
      hint: 'fill in the form again',
    });
  return propose(call, person, 'approvals', { text });
}

export function proposeLifting(call: ConsoleCall): Promise<{ readonly id: string }> {
  const { person } = proposerOf(call);
  return propose(call, person, 'unfreeze', parse(z.strictObject({ key: text, id: text }), call.input));
}

/**
 * The rate-limit state of each approver. `times` holds the times of their proposals in the last hour.
 * `underWay` counts the proposals that are still being submitted, and so are not among the open requests yet.
 */
const tallyOf = memoized((_: Service, _person: string) => ({ times: [] as number[], underWay: 0 }));

async function propose(
  { service, user }: ConsoleCall,
  person: string,
  operation: 'approvals' | 'unfreeze',
  input: object,
): Promise<{ readonly id: string }> {
  const { self, clock } = service.context;
  const note = proposalNote(person, self);
  const tally = tallyOf(service, person);
  const open = service.daemon.initiator
    .list()
    .filter(({ request: { facts } }) => facts.client === undefined && facts.note === note);
  if (open.length + tally.underWay >= MAX_OPEN)
    throw forbidden(`${MAX_OPEN} proposals of ${person} are open`, 'have one approved, or reject one');
  tally.times = tally.times.filter((time) => clock.millis() - time < HOUR_MILLIS);
  if (tally.times.length >= MAX_HOURLY)
    throw forbidden(`${person} has made ${MAX_HOURLY} proposals within an hour`, 'try again later');
  tally.times.push(clock.millis());
  tally.underWay += 1;
  try {
    const requester = { ...user, authorise: <T>(whole: T): T => whole };
    const { id } = await service.ask(operation, { ...input, note, detach: true }, requester);
    return { id };
  } finally {
    tally.underWay -= 1;
  }
}
