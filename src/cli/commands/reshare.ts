/** Flags and help of `ecdsa-mpc reshare`. */

import { Command } from 'commander';
import { withAskingOptions } from '../asking.js';
import { addExamples } from '../help.js';
import { type CommandContext, keyOption, withBackupOptions } from '../options.js';
import { listOption, withLotOptions } from './lot.js';

const EXAMPLES = `  $ ecdsa-mpc reshare --self alice --key treasury --policy '{"threshold":2,"of":["alice","erin","frank"]}'
  …
  [alice] ✓ Key 1f6c… is held by alice, erin, frank now (epoch 5)
  $ ecdsa-mpc reshare --self alice --key treasury --lost dave     dave has a new machine, and gets a new share
  $ ecdsa-mpc reshare --all --lost dave                           the same for all keys, with one approval
  $ ecdsa-mpc reshare --all --replace dave=erin                   erin takes the place of dave in all keys`;

export function reshareCommand(context: CommandContext): Command {
  const command = new Command('reshare')
    .summary('give one key other holders, or all')
    .description(
      'Give a stored key other holders: other parties, another policy, or a new machine in place of a lost ' +
        'machine. The public key stays the same. Enough of the present holders must take part, and all new ' +
        'holders. Parties that leave erase their shares. The daemons of all who take part must run, and each ' +
        'approves the request.',
    )
    .addOption(keyOption())
    .option('--policy <json>', 'who will hold the key, as in the cluster file (default: the present policy)')
    .option('--lost <parties>', 'parties whose shares are gone for good, separated by commas', listOption)
    .option('--replace <old=new>', 'a holder, and the party that takes its place in the policy', listOption)
    .option('--add <parties>', 'further holders; the threshold stays', listOption)
    .option('--remove <parties>', 'holders that leave; the threshold stays', listOption)
    .action(async (_options, self: Command) =>
      (await import('../actions/reshare.js')).reshare(self.optsWithGlobals(), context),
    );
  return addExamples(withAskingOptions(withBackupOptions(withLotOptions(command))), EXAMPLES);
}
