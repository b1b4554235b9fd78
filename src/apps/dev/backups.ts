/** Backs up the shares of the tour's cluster, so that its consoles look like those of a real cluster. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { generateRecipientKey } from '../../mpc/backup/recipient.js';
import { setAt } from '../../policy/authoring/json-edits.js';
import { runCommand } from '../endpoints/control/client.js';
import { PARTIES, settingsIn, socketIn } from './folder.js';

const POLL_MILLIS = 250;

/** Writes both halves of a party's recovery key, and returns the path of the public one. */
async function createRecoveryKey(folder: string, party: string): Promise<string> {
  const stem = join(folder, `recovery-${party}`);
  const { publicPem, privatePem } = await generateRecipientKey('p256');
  using secret = privatePem;
  writeFileSync(`${stem}.key.pem`, secret.bytes, { mode: 0o600 });
  writeFileSync(`${stem}.pub.pem`, publicPem, { mode: 0o600 });
  return `${stem}.pub.pem`;
}

/** Gives each running daemon a recovery key. The daemons then back up their shares in the background. */
export async function startBackups(folder: string): Promise<void> {
  for (const party of PARTIES) {
    const path = settingsIn(folder, party);
    const to = await createRecoveryKey(folder, party);
    writeFileSync(path, setAt(readFileSync(path, 'utf8'), ['backup'], { to }));
    await runCommand({ socket: socketIn(folder, party) }, 'reload', {});
  }
}

/** Resolves when each party has backed up its shares, or has a problem with that, which its console shows. */
export async function untilBackedUp(folder: string): Promise<void> {
  for (const party of PARTIES)
    for (;;) {
      const { backups } = await runCommand({ socket: socketIn(folder, party) }, 'status', {});
      if (backups.problems || !backups.missing.some(({ parties }) => parties.includes(party))) break;
      await setTimeout(POLL_MILLIS);
    }
}
