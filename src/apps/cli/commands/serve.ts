/** Flags and help of `ecdsa-mpc serve`. */

import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export function serveCommand(context: CommandContext): Command {
  return new Command('serve')
    .summary('run this party as a daemon')
    .description(
      'Run this party as a daemon, which stays connected to its peers and takes part in approved ' +
        'requests. Run `init` first. Other commands, such as `pay`, `sign` and `status`, go through the ' +
        'running daemon. The setting `approval` says who approves; see docs/approvals/hooks.md.\n\n' +
        'It never creates a state folder, so a party whose disk is not mounted cannot start without its keys. ' +
        'On SIGTERM or Ctrl-C it finishes running operations and exits. A second signal stops it ' +
        'immediately.',
    )
    .option(
      '--bundle <file>',
      'first install this bundle, as `certs install` does, unless it was installed before',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/serve.js')).serve(self.optsWithGlobals(), context),
    );
}
