/** A stand-in for backups in tests of messages. A backup is only a hash of what it would have to prove. */
import { equalBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import type { Announcement, BackupScheme } from '#src/mpc/protocol/backup-step.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';

export const hashedBackup = (
  { shid }: Sharing,
  holder: PartyName,
  { recipient, openers }: Announcement,
): Uint8Array => hash('test backup', [shid, holder, recipient, ...openers]);

export function hashedBackups(self: PartyName): BackupScheme {
  const recipient = hash('test recovery key', [self]);
  const own = { recipient, openers: [recipient] };
  return {
    announce: () => own,
    create: async ({ sharing }) => hashedBackup(sharing, self, own),
    verify: async (backup, ...about) => equalBytes(backup, hashedBackup(...about)),
  };
}
