/**
 * Says what a change of the approval policy would void. An approval counts only under the policy that it was
 * given under, and a proposal can replace only the policy that it names.
 */
import { joinedAbridged } from '../../approvals/wording.js';
import { countOf } from '../../content/message-type.js';
import { legible } from '../../core/untrusted.js';
import type { PublicContext } from '../../daemon/context.js';
import type { Daemon } from '../../daemon/daemon.js';
import { listRequests } from '../open-requests.js';

const MAX_LISTED = 10;
const MAX_SUMMARY = 120;

/**
 * Returns a sentence for each request that is open at this party and would be affected. `proposal` is the id
 * of the change itself, if it is a request already.
 */
export function voidedByChange(
  { context: { self, statements }, daemon }: { readonly context: PublicContext; readonly daemon: Daemon },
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
