/** Flags and help of `ecdsa-mpc init`. */

import { Command, Option } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';
import { withConsoleOptions } from './console.js';

export function initCommand(context: CommandContext): Command {
  const command = new Command('init')
    .summary('initialize a new party before its daemon first starts')
    .description(
      'Create whichever of these files the party lacks: the cluster file, a TLS key and CSR, a state folder ' +
        "encrypted with a new passphrase, and the daemon's settings. Nothing is overwritten. `serve` never " +
        'creates a state folder, so that a party whose disk is not mounted cannot start without its keys. ' +
        'Without daemons, `keygen` creates the folder. A new cluster file uses the faster multiplication, `ot`, ' +
        'unless you pass --multiplication paillier.',
    )
    .option(
      '--parties <list>',
      'all parties with their addresses, for a new cluster file: alice=HOST:PORT,bob=HOST:PORT,… (default: alice, bob, ' +
        'charlie and dave on this machine)',
    )
    .option(
      '--threshold <number>',
      'how many parties must sign together, for a new cluster file (default: all but one, and at least 2)',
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
  return addExamples(
    withConsoleOptions(command),
    `  $ ecdsa-mpc init --self alice --parties alice=mpc-a.example.org:8001,bob=mpc-b.example.org:8001
  new passphrase for the stored keys:
  the same again:
  made cluster.json
  made certs/alice-key.pem
  made certs/alice.csr
    Public key:  SHA-256 7c0e…41, which the holder of the CA's key compares
  made the state folder state/alice
  made state/alice/settings.json
  signing takes 2 of 2 parties: no machine may be lost
  next:
    …`,
  );
}
