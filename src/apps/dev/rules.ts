/** Creates the approval policy of a throw-away cluster, and puts it in force. */
import { readFileSync, writeFileSync } from 'node:fs';
import { setAt } from '../../policy/authoring/json-edits.js';
import { runCommand } from '../endpoints/control/client.js';
import { PARTIES, settingsIn, socketIn } from './folder.js';
import type { ClusterPlan } from './messages.js';

/** Returns the text of the plan's policy. `consoles` has the origin of each party's console. */
export const policyText = (
  { policy, tokens, contracts, chains }: ClusterPlan,
  consoles: Readonly<Record<string, string>>,
): string =>
  `${JSON.stringify(
    { version: 1, previous: null, rpId: 'localhost', consoles, ...policy, tokens, contracts, chains },
    null,
    2,
  )}\n`;

export async function install(folder: string, text: string): Promise<void> {
  for (const party of PARTIES)
    await runCommand({ socket: socketIn(folder, party) }, 'install-approvals', { text });
}

/** Switches the running daemons to the approval mode `policy`, and installs the policy `text`. */
export async function enforce(folder: string, text: string): Promise<void> {
  for (const party of PARTIES) {
    const path = settingsIn(folder, party);
    writeFileSync(
      path,
      setAt(setAt(readFileSync(path, 'utf8'), ['approval'], 'policy'), ['approveAlso'], []),
    );
    await runCommand({ socket: socketIn(folder, party) }, 'reload', {});
  }
  await install(folder, text);
}

/** Whether the party knows that its peers have the same policy. Until then, it would delay its denials. */
export async function sharesPolicy(socket: string): Promise<boolean> {
  const { hash, peers } = await runCommand({ socket }, 'approval-policy', {});
  return peers.every((peer) => peer.hash === hash);
}
