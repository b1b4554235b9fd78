/** Flags and help of `ecdsa-mpc reload`. */
import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export const reloadCommand = (context: CommandContext): Command =>
  new Command('reload')
    .summary("reload the daemon's configuration")
    .description(
      "Reload the daemon's settings, cluster file and certificates. If they are invalid, the daemon keeps the " +
        'old ones and the command fails. With --connect-timeout, wait for a daemon that is starting.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/reload.js')).reload(self.optsWithGlobals(), context),
    );
