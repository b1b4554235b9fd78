/** Flags and help of `ecdsa-mpc console`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

export function consoleCommand(context: CommandContext): Command {
  const command = new Command('console')
    .summary('print a link to the console, the web page of this party’s daemon')
    .description(
      'Print a link that opens the console of --self in a browser, once, within ten minutes. Whoever has the ' +
        "link can see the daemon's state and requests; to decide, they need a passkey. `console` in the " +
        "daemon's settings gives the address of the page.",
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
