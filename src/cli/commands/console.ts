/** `ecdsa-mpc console`: a link to the web page of this party's daemon. */
import { Command } from 'commander';
import { requireDaemon } from '../daemon.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { printJson, printLine } from '../ui.js';

export function consoleCommand(context: CommandContext): Command {
  const command = new Command('console')
    .summary('print a link to the console, the web page of this party’s daemon')
    .description(
      'Print a link that opens the console of --self in a browser, once, within ten minutes. Whoever has it sees what the ' +
        'daemon does and is asked for; to decide, he needs a passkey. `console` in the settings of the daemon says where it ' +
        'serves the page.',
    )
    .action((_options, self: Command) => link(self.optsWithGlobals<SharedOptions>(), context));
  return addExamples(
    command,
    `  $ ecdsa-mpc console --self alice
  http://localhost:9001/#…`,
  );
}

async function link(options: SharedOptions, { signal }: CommandContext): Promise<void> {
  const socket = await requireDaemon(options, requireSelf(options));
  const { runCommand } = await import('../../doors/control/client.js');
  const opened = await runCommand({ socket, signal }, 'console', {});
  if (options.json) printJson(opened);
  else printLine(opened.link);
}
