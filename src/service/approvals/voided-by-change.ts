/**
 * Says which approvals are void, and what a change of the approval policy would void. An approval counts only
 * under the policy that it was given under, and a proposal can replace only the policy that it names.
 */
import { joinedAbridged } from '../../approvals/wording.js';
import { countOf } from '../../content/message-type.js';
import { legible } from '../../core/untrusted.js';
import type { AuditEventOf } from '../../storage/audit/record.js';
import { listRequests } from '../open-requests.js';
import type { DaemonView, PublicParts } from '../parts.js';

const MAX_LISTED = 10;
const MAX_SUMMARY = 120;

/**
 * Returns a sentence for each request that is open at this party and would be affected. `proposal` is the id
 * of the change itself, if it is a request already.
 */
export function voidedByChange(
  { context: { self, statements }, daemon }: DaemonView,
  proposal?: string,
): string[] {
  const affected = listRequests(daemon, self).flatMap(({ request, valid, commitState }) => {
    const { id, operation, facts } = request;
    if (id === proposal || commitState !== 'uncommitted') return [];
    const people = new Set(statements.decisions.approvalsOf(id).map(({ approval }) => approval.person));
    const isProposal = operation.name === 'approvals';
    const summary = (valid?.messages.length === 1 ? valid.messages[0]! : facts).summary;
    return isProposal || people.size > 0 ? { id, isProposal, people, summary } : [];
  });
  const sentences = affected.slice(0, MAX_LISTED).map(({ id, isProposal, people, summary }) => {
    const named = `${id.slice(0, 16)} (${legible(summary, MAX_SUMMARY)})`;
    return isProposal
      ? `this change voids the open proposal ${named}`
      : `this change voids the ${people.size === 1 ? 'approval' : 'approvals'} of ${joinedAbridged([...people])} for the request ${named}`;
  });
  const more = affected.length - sentences.length;
  return more === 0
    ? sentences
    : [...sentences, `this change also voids approvals or proposals in ${countOf(more, 'more request')}`];
}

/** Returns the last approval of each approver who has approved the request, but does not count any more. */
export function voidedApprovalsOf(
  { context: { audit, statements } }: Pick<PublicParts, 'context'>,
  id: string,
): AuditEventOf<'approval'>[] {
  const logged = audit.unfinished().get(id)?.approvals ?? [];
  if (logged.length === 0) return [];
  const last = new Map(
    logged.filter(({ decision }) => decision === 'approved').map((each) => [each.person, each]),
  );
  for (const { approval } of statements.decisions.approvalsOf(id)) last.delete(approval.person);
  return [...last.values()];
}

/** Says why an approval does not count any more. */
export function whyVoid(
  { context }: Pick<PublicParts, 'context'>,
  { person, policy, until }: AuditEventOf<'approval'>,
): string {
  if (policy !== context.policyApprovals.file.policy?.hash) return 'the approval policy has changed';
  return until <= context.clock.now().getTime()
    ? `the approval of ${person} has expired`
    : `${person} was suspended`;
}
