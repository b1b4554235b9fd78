/** Flags and help of `ecdsa-mpc console`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

export function consoleCommand(context: CommandContext): Command {
  const command = new Command('console')
    .summary('print a sign-in link for this party’s web console')
    .description(
      "Print a sign-in link for this party's web console. The link works once, within ten minutes. Anyone who " +
        "has it can see the daemon's status and requests, but approving or rejecting requires a passkey. The " +
        '`console` setting defines the address.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/console.js')).link(self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc console --self alice
  http://localhost:9001/#…`,
  );
}
