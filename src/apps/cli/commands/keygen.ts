/** Flags and help of `ecdsa-mpc keygen`. */

import { Command, Option } from 'commander';
import { CURVE_NAMES } from '../../../mpc/crypto/curve/names.js';
import { type CommandContext, kindsOption, networkOption } from '../options.js';
import { withSubmitFlags } from '../submit-flags.js';

export function keygenCommand(context: CommandContext): Command {
  const command = new Command('keygen')
    .summary('create a key that is shared among the parties')
    .description(
      'Generate a key with all parties of the cluster file, using its curve and signing policy by default. ' +
        'Without daemons, each party runs this command. Each party stores its share in its state folder, which ' +
        'is created if needed. If an earlier key generation was interrupted after every party had stored its ' +
        'share, that key is completed instead.',
    )
    .option('--name <name>', 'a name for the key, accepted wherever a key id is')
    .addOption(
      new Option('--curve <curve>', 'curve of the key (default: as in the cluster file)').choices(
        CURVE_NAMES,
      ),
    )
    .option(
      '--policy <json>',
      'signing policy, in the format of the cluster file (default: the policy in that file)',
    )
    .addOption(kindsOption('bytes; bitcoin on BIP-340'))
    .addOption(networkOption('mainnet'))
    .action(async (_options, self: Command) =>
      (await import('../actions/keygen.js')).keygen(self.optsWithGlobals(), context),
    );
  return withSubmitFlags(command);
}
