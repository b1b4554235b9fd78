/** `ecdsa-mpc refresh`: new shares of a stored key, under the same public key. */
import { Command } from 'commander';
import { backupLines, backupOf, type NewShareOptions, withBackupOptions } from '../backup-options.js';
import { runOperation } from '../daemon.js';
import { addExamples } from '../help.js';
import { type CommandContext, keyOption, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';

interface RefreshCommandOptions extends SharedOptions, NewShareOptions {
  readonly key?: string;
}

const EXAMPLES = `  $ ecdsa-mpc refresh --self alice --backup-to recovery-alice.pub.pem --backup-out alice-epoch-1.backup
  …
  [alice] ✓ PVE backup verified successfully
  [alice] ✓ Key refresh completed - shares are now updated
  …
  $ ecdsa-mpc refresh --self bob --key 1f6c      warns that the backups of the old share are void`;

export function refreshCommand(context: CommandContext): Command {
  const command = new Command('refresh')
    .summary('renew the shares of a stored key')
    .description(
      'Renew the shares of a stored key. All of its parties run this command. The public key stays the ' +
        'same. Old shares are erased once every party has its new one, and backups of them become ' +
        'worthless. With --backup-to and --backup-out the new share is backed up, and the backup ' +
        'verified, before the old share is erased.',
    )
    .addOption(keyOption())
    .action((_options, self: Command) => refresh(self.optsWithGlobals<RefreshCommandOptions>(), context));
  return addExamples(withBackupOptions(command), EXAMPLES);
}

async function refresh(options: RefreshCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const order = { key: options.key, backup: await backupOf(options) };
    const result = await runOperation('refresh', order, { self, options, context, emit });
    tellResult(result, backupLines(result, options), options);
  });
}
