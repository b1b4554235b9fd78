/**
 * Flags and help of `ecdsa-mpc run`, the default command.
 *
 * This folder declares the flags and help texts of the commands, with one file for each command or group of
 * commands. All of these files are loaded at start-up, so they import nothing heavy. Each command imports its
 * implementation from `src/cli/actions` only when it runs.
 */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import { addCeremonyOptions, type CommandContext } from '../options.js';

const EXAMPLES = `  $ ecdsa-mpc --self alice
  [alice] mTLS transport established with 3 parties
  …
  [alice] ✓ DKG completed successfully
  [alice]   Public Key: 04abc123…
  …
  [alice] Ceremony completed successfully!
  $ ecdsa-mpc --self=bob --message="Sign this message" --timeout=2m
  $ ecdsa-mpc --self charlie --quorum bob,charlie --receiver charlie --json
  $ SAVE_BACKUP=1 ecdsa-mpc --self alice      also writes backup-alice.hex and backup-alice.key.pem`;

export function runCommand(context: CommandContext): Command {
  const command = addCeremonyOptions(new Command('run'))
    .summary('run one party through the whole ceremony (default command)')
    .description(
      'Run the party --self: generate a key with all parties of the cluster, sign, back up the share, verify ' +
        'and recover the backup, refresh the shares, sign again. The parties may start in any order. With ' +
        'SAVE_BACKUP=1 in the environment, the encrypted backup of the refreshed share is written to ' +
        'backup-NAME.hex and, unless --backup-key is given, its recovery key to backup-NAME.key.pem.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/run.js')).run(self.optsWithGlobals(), context),
    );
  return addExamples(command, EXAMPLES);
}
