/** Flags and help of `ecdsa-mpc dev`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

const EXAMPLES = `  $ ecdsa-mpc dev             prints what to export, and a call to paste
  $ ecdsa-mpc dev --json      prints one line with url, secret, socket and keys
  $ ecdsa-mpc dev --people    approve a payment with a passkey in your browser
  $ ecdsa-mpc dev --node http://127.0.0.1:8545     pay on a local chain`;

export function devCommand(context: CommandContext): Command {
  const command = new Command('dev')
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
  return addExamples(command, EXAMPLES);
}
