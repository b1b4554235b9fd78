/**
 * Flags and help of `ecdsa-mpc run`, the default command.
 *
 * This folder declares the flags and help texts of the commands, with one file for each command or group of
 * commands. All of these files are loaded at start-up, so they import nothing heavy. Each command imports its
 * implementation from `src/apps/cli/actions` only when it runs.
 */

import { Command } from 'commander';
import { addCeremonyOptions, type CommandContext } from '../options.js';

export function runCommand(context: CommandContext): Command {
  return addCeremonyOptions(new Command('run'))
    .summary('run one party through the whole ceremony (default command)')
    .description(
      'Run one party of the ceremony: generate a key with all parties, sign, back up the share, ' +
        'verify and recover the backup, refresh the shares, and sign again. The parties may start in ' +
        'any order.\n\n' +
        'With SAVE_BACKUP=1 in the environment, the encrypted backup of the refreshed share is written ' +
        'to backup-NAME.hex. Its recovery key goes to backup-NAME.key.pem, unless you give ' +
        '--backup-key.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/run.js')).run(self.optsWithGlobals(), context),
    );
}
