/** The commands that fix missing backups, as `status`, the console and warnings name them. */
import type { PartyName } from '../core/errors.js';
import type { FolderState } from '../daemon/keys/backup-coverage.js';

const HINTS = {
  none: (at, there) => `backups are not set up at ${at}: run \`ecdsa-mpc backup setup PUBLIC-KEY\`${there}`,
  ready: (at, there) =>
    `to create the missing backups at ${at}, run \`ecdsa-mpc backup create --all\`${there}`,
  failing: (at, there) =>
    `restore the backup folder at ${at}, or run \`ecdsa-mpc backup setup PUBLIC-KEY --folder DIR\`${there}`,
  unknown: (at, there) => `no report on backups has come from ${at}: run \`ecdsa-mpc status\`${there}`,
} satisfies Record<FolderState | 'unknown', (at: string, there: string) => string>;

/** One sentence for each state that some of `parties` are in. */
export function backupHints(
  self: PartyName,
  parties: readonly PartyName[],
  folderOf: (party: PartyName) => FolderState | undefined,
): string[] {
  const distinct = [...new Set(parties)].toSorted();
  return Object.entries(HINTS).flatMap(([state, hint]) => {
    const at = distinct.filter((party) => (folderOf(party) ?? 'unknown') === state);
    return at.length === 0 ? [] : [hint(at.join(', '), at.every((party) => party === self) ? '' : ' there')];
  });
}
