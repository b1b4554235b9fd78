/** `ecdsa-mpc reshare`: other holders of a key, under the same public key. */
import { Command } from 'commander';
import { backupLines, backupOf, type NewShareOptions, withBackupOptions } from '../backup-options.js';
import { runOperation } from '../daemon.js';
import { addExamples } from '../help.js';
import { type CommandContext, keyOption, parseJson, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';

interface ReshareOptions extends SharedOptions, NewShareOptions {
  readonly key?: string;
  readonly policy?: string;
  readonly lost?: string;
}

const EXAMPLES = `  $ ecdsa-mpc reshare --self alice --key treasury --policy '{"threshold":2,"of":["alice","erin","frank"]}'
  …
  [alice] ✓ Key 1f6c… is held by alice, erin, frank now (epoch 5)
  $ ecdsa-mpc reshare --self alice --key treasury --lost dave     dave has a new machine, and gets a new share`;

export function reshareCommand(context: CommandContext): Command {
  const command = new Command('reshare')
    .summary('give a key other holders')
    .description(
      'Give a stored key other holders: other parties, another policy, or a new machine in the place of a ' +
        'lost one. The public key stays the same. Enough of the present holders must be there, and all new ' +
        'ones. Parties that leave erase their shares. The daemons of all who take part must run, and each ' +
        'approves the request.',
    )
    .addOption(keyOption())
    .option('--policy <json>', 'who will hold the key, as in the cluster file (default: as now)')
    .option('--lost <parties>', 'parties whose shares are gone for good, separated by commas')
    .action((_options, self: Command) => reshare(self.optsWithGlobals<ReshareOptions>(), context));
  return addExamples(withBackupOptions(command), EXAMPLES);
}

async function reshare(options: ReshareOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { key, policy, lost } = options;
  await asParty(self, options, async (emit) => {
    const order = {
      key,
      policy: policy && parseJson(policy),
      lost: lost?.split(','),
      backup: await backupOf(options),
    };
    const result = await runOperation('reshare', order, { self, options, context, emit });
    tellResult(result, backupLines(result, options), options);
  });
}
