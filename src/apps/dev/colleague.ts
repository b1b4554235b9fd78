/**
 * Plays the second approver of the tour. A rule that one person can meet deserves its warning, so the tour's
 * rules need two, and this one agrees with whatever the user has approved.
 */
import { setTimeout } from 'node:timers/promises';
import { MpcError } from '../../core/errors.js';
import { runCommand } from '../endpoints/control/client.js';
import { Approvers } from './approvers.js';
import { PARTIES, socketIn } from './folder.js';
import type { SoftwarePasskey } from './passkey.js';

export const COLLEAGUE = 'bea';
const POLL_MILLIS = 300;

/** Never returns, and does not keep the process running. */
export async function playColleague(folder: string, passkey: SoftwarePasskey): Promise<never> {
  const approvers = new Approvers(folder, new Map([[COLLEAGUE, passkey]]));
  const agreeAt = async (socket: string): Promise<void> => {
    for (const { id, waitsForPeople } of (await runCommand({ socket }, 'requests', {})).requests) {
      if (!waitsForPeople) continue;
      const { given } = await runCommand({ socket }, 'explain', { id });
      if (given.length === 0 || given.some(({ person }) => person === COLLEAGUE)) continue;
      const unused = (['charlie', 'alice', 'bob'] as const).find((party) => party !== given[0]!.console);
      await approvers.approve(id, COLLEAGUE, { console: unused });
    }
  };
  for (;;) {
    for (const party of PARTIES)
      await agreeAt(socketIn(folder, party)).catch((error: unknown) => {
        // A request can end at any moment, and so can the cluster.
        if (!(error instanceof MpcError)) throw error;
      });
    await setTimeout(POLL_MILLIS, undefined, { ref: false });
  }
}
