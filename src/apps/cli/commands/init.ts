/** Flags and help of `ecdsa-mpc init`. */

import { Command, Option } from 'commander';
import type { CommandContext } from '../options.js';
import { withConsoleOptions } from './console.js';

export function initCommand(context: CommandContext): Command {
  const command = new Command('init')
    .summary('initialize a new party before its daemon first starts')
    .description(
      'Create what a party needs before `serve`: the cluster file, a TLS key and certificate signing ' +
        "request (CSR), a state folder encrypted with a new passphrase, and the daemon's settings. " +
        'Existing files are kept.\n\n' +
        'A new cluster file uses the faster multiplication, `ot`, unless you pass --multiplication ' +
        'paillier.',
    )
    .option(
      '--parties <list>',
      'all parties with their addresses, for a new cluster file: NAME=HOST:PORT, separated by commas (default: alice, bob, ' +
        'charlie and dave on this machine)',
    )
    .option(
      '--threshold <number>',
      'how many parties must sign together, for a new cluster file (default: all but one, and at least 2)',
    )
    .option(
      '--listen <address>',
      "HOST:PORT on which the daemon listens for its peers, as behind NAT (default: this party's address)",
    )
    .addOption(
      new Option(
        '--approval <mode>',
        'who decides on requests: the operator (manual, the default), or the approval policy, which denies everything until it is installed',
      ).choices(['manual', 'policy']),
    )
    .option(
      '--backup-to <file>',
      'back up every share to this PEM public recovery key or JSON list of trustees, as `backup setup` does',
    )
    .addOption(
      new Option(
        '--no-backup',
        'do without backups, as `backup setup --none` does; with neither option, the party takes no share until `backup setup`',
      ).conflicts('backupTo'),
    )
    .option(
      '--webhook-file <file>',
      'post notifications to the chat webhook whose URL is in this file; - asks for it',
    )
    .option(
      '--console <url>',
      'the address at which approvers open the console (default: localhost, which phones cannot reach)',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/init.js')).init(self.optsWithGlobals(), context),
    );
  return withConsoleOptions(command);
}
