/** Flags and help of `ecdsa-mpc nodes`. */
import { Command } from 'commander';
import type { CommandContext } from '../options.js';

const actions = () => import('../actions/nodes.js');

export function nodesCommand(context: CommandContext): Command {
  const list = async (_options: object, self: Command): Promise<void> =>
    (await actions()).list(self.optsWithGlobals(), context);

  const add = new Command('add')
    .summary('add a node')
    .description(
      "Ask a node for its chain, add it to this party's settings, and reload the daemon if it is running. " +
        'Other users can see arguments, so leave the URL out if it contains an API key.',
    )
    .argument('[url]', "the node's HTTP or HTTPS URL (default: ask for it, or read standard input)")
    .action(async (url: string | undefined, _options, self: Command) =>
      (await actions()).add(url, self.optsWithGlobals(), context),
    );

  const remove = new Command('remove')
    .summary('remove a node')
    .description("Remove a node from this party's settings, and reload the daemon if it is running.")
    .argument('<node>', "the node's number in the list, or its URL; - reads the URL from standard input")
    .action(async (node: string, _options, self: Command) =>
      (await actions()).remove(node, self.optsWithGlobals(), context),
    );

  return new Command('nodes')
    .summary('list, check and change the Ethereum nodes')
    .description(
      'List and check the Ethereum nodes through which this party pays. A chain may have several, which are ' +
        'tried in turn. See docs/operate/nodes.md.',
    )
    .action(list)
    .addCommand(add)
    .addCommand(
      new Command('list').summary('list the nodes').description('List and check the nodes.').action(list),
    )
    .addCommand(remove);
}
