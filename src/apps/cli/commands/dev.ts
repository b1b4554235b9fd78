/** Flags and help of `ecdsa-mpc dev`. */

import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export function devCommand(context: CommandContext): Command {
  return new Command('dev')
    .summary('start a throw-away cluster for development')
    .description(
      'Start three daemons on free loopback ports, with a key on each curve, automatic approval, the REST API and a client. ' +
        'The command uses no file of an existing cluster, and runs until Ctrl-C. Then all keys are thrown away: ' +
        'never send real funds to them. See docs/develop/local-cluster.md.',
    )
    .option(
      '--people',
      'use consoles and an approval policy, with you as the approver; pays on anvil if that is on the path',
    )
    .option(
      '--node <url>',
      'an Ethereum node, such as anvil, through which the parties pay; may be repeated',
      (url: string, earlier: readonly string[] = []) => [...earlier, url],
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/dev.js')).dev(self.optsWithGlobals(), context),
    );
}
