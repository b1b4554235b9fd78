/** Where the commands of `approvals` find the draft that they work on while no policy with people is in force. */

import { join } from 'node:path';
import { firstDraft, nextDraft } from '../../approvals/draft.js';
import { setAt } from '../../approvals/json-edits.js';
import { parseAcceptedPolicy } from '../../approvals/parse.js';
import { loadCluster, partiesOf } from '../../config/cluster.js';
import { usualConsole } from '../../config/settings.js';
import type { CommandResult } from '../../service/schemas.js';
import { askDaemon, findDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { partyFolder } from '../party-files.js';

/** What a daemon says of its approval policy. */
export type Known = CommandResult<'approval-policy'>;

export const inStateFolder = (options: SharedOptions, name: string): string =>
  join(partyFolder(options, requireSelf(options)), name);

/** The draft that `approvals setup` takes by itself. */
export const usualDraft = (options: SharedOptions): string => inStateFolder(options, 'approvals-draft.json');

/** Missing when no party is named, or its daemon is down. */
export async function knownAtDaemon(
  options: SharedOptions,
  context: CommandContext,
): Promise<Known | undefined> {
  const isUp = options.self !== undefined && (await findDaemon(options, options.self)) !== undefined;
  return isUp ? await askDaemon('approval-policy', {}, options, context) : undefined;
}

/** The text from which a new draft begins: the policy in force, unless that is only there for people to enrol. */
export function newDraft(options: SharedOptions, known: Known | undefined): string {
  const inForce = known?.text === undefined ? undefined : parseAcceptedPolicy(known.text, 'approvals.json');
  const cluster = loadCluster(options.config);
  const parties = partiesOf(cluster);
  const consoles = new Map(
    parties.map((party) => [party, known?.consoles[party] ?? usualConsole(parties, party).origin]),
  );
  if (inForce === undefined) return firstDraft(consoles, cluster);
  const isForEnrolment = inForce.people.size + inForce.rules.length === 0;
  const text = isForEnrolment
    ? setAt(firstDraft(inForce.consoles, cluster), ['rpId'], inForce.rpId)
    : inForce.text;
  return nextDraft({ ...inForce, text }, []);
}
