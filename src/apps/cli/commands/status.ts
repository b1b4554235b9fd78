/** Flags and help of `ecdsa-mpc status`. */

import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export function statusCommand(context: CommandContext): Command {
  return new Command('status')
    .summary('show daemon health, peer connections, operations and keys')
    .description(
      "Show the status of this party's daemon. If it is not running, show what the party's files contain, and " +
        'exit with status 3.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/status.js')).status(self.optsWithGlobals(), context),
    );
}
