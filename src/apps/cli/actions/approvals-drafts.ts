/**
 * Helpers that find or create a draft, which is the text of an approval policy that is not in effect yet.
 * While the active policy has no approvers, the `approvals` commands save their edits in a draft file.
 */

import { join } from 'node:path';
import { firstDraft, nextDraft } from '../../../policy/authoring/draft.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import type { CommandResult } from '../../../signer/api/schemas.js';
import { loadCluster, partiesOf } from '../../../signer/config/cluster.js';
import { defaultConsole } from '../../../signer/config/settings.js';
import { askDaemon, findDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { partyFolder } from '../party-files.js';

export type ApprovalPolicyReport = CommandResult<'approval-policy'>;

export const inStateFolder = (options: SharedOptions, name: string): string =>
  join(partyFolder(options, requireSelf(options)), name);

/** Returns the path of the default draft. `approvals setup` uses this draft if no `--file` is given. */
export const defaultDraftPath = (options: SharedOptions): string =>
  inStateFolder(options, 'approvals-draft.json');

/**
 * Asks the daemon about its approval policy. Returns undefined if the options name no party, or if the
 * party's daemon is not running.
 */
export async function fetchPolicyReport(
  options: SharedOptions,
  context: CommandContext,
): Promise<ApprovalPolicyReport | undefined> {
  const isUp = options.self !== undefined && (await findDaemon(options, options.self)) !== undefined;
  return isUp ? await askDaemon('approval-policy', {}, options, context) : undefined;
}

/**
 * Returns the initial text of a new draft. The draft is normally based on the active approval policy. It is
 * based on the built-in template (`firstDraft`) in two cases:
 *
 * - There is no active policy.
 * - The active policy has no approvers and no rules. Such a policy exists only so that the first approvers
 *   can create their passkeys.
 */
export function newDraft(options: SharedOptions, report: ApprovalPolicyReport | undefined): string {
  const inForce = report?.text === undefined ? undefined : parseAcceptedPolicy(report.text, 'approvals.json');
  const cluster = loadCluster(options.config);
  const parties = partiesOf(cluster);
  const consoles = new Map(
    parties.map((party) => [party, report?.consoles[party] ?? defaultConsole(parties, party).origin]),
  );
  if (inForce === undefined) return firstDraft(consoles, cluster);
  const isForEnrolment = inForce.people.size + inForce.rules.length === 0;
  const text = isForEnrolment
    ? setAt(firstDraft(inForce.consoles, cluster), ['rpId'], inForce.rpId)
    : inForce.text;
  return nextDraft({ ...inForce, text }, []);
}
