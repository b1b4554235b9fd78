/** Flags and help of `ecdsa-mpc refresh`. */

import { Command } from 'commander';
import { type CommandContext, keyOption, withBackupOptions } from '../options.js';
import { withSubmitFlags } from '../submit-flags.js';
import { withBatchOperationOptions } from './batch-operation.js';

export function refreshCommand(context: CommandContext): Command {
  const command = new Command('refresh')
    .summary('rotate the shares of one key or all keys')
    .description(
      'Rotate the shares of a stored key. Without daemons, all parties of the key run this command. The public ' +
        'key stays the same. Old shares are erased once every party has its new share, and backups of the old ' +
        'shares become superseded: keep them until the new backups are verified and off the machine. After ' +
        '`backup setup`, or with --backup-to and --backup-out, the new share is backed up before the old share ' +
        'is erased.',
    )
    .addOption(keyOption())
    .action(async (_options, self: Command) =>
      (await import('../actions/refresh.js')).refresh(self.optsWithGlobals(), context),
    );
  return withSubmitFlags(withBackupOptions(withBatchOperationOptions(command)));
}
