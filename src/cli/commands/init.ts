/** Flags and help of `ecdsa-mpc init`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

export function initCommand(context: CommandContext): Command {
  const command = new Command('init')
    .summary('make the files of a new party, before its daemon starts for the first time')
    .description(
      'Make what the party --self does not have yet: the cluster file, its TLS key with a request for its ' +
        'certificate, its state folder, encrypted under a new passphrase, and the settings of its daemon. ' +
        'Nothing is replaced. `serve` makes no state folder: without its keys, as when a disk is not mounted, ' +
        'a party must not start as a new party. Without daemons, `keygen` makes the folder. A new cluster file ' +
        'gets the fast multiplication, `ot`, unless --multiplication names `paillier`.',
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
    .option(
      '--backup-to <file>',
      'back up every share to this PEM public recovery key or JSON list of trustees, as `backup setup` does',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/init.js')).init(self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc init --self alice --parties alice=mpc-a.example.org:8001,bob=mpc-b.example.org:8001
  new passphrase for the stored keys:
  the same again:
  made cluster.json
  made certs/alice-key.pem
  made certs/alice.csr
  made the state folder state/alice
  made state/alice/settings.json
  signing takes 2 of 2 parties: no machine may be lost
  next:
    …`,
  );
}
