/** Flags and help of `ecdsa-mpc contracts`. */

import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export function contractsCommand(context: CommandContext): Command {
  const entry = new Command('entry')
    .summary('generate a contract entry from an ABI')
    .description(
      'Print an entry for the `contracts` list in the cluster file or approval policy. It includes every ' +
        'function that changes state, so remove any that should not be called. For a proxy, use the ' +
        "implementation's ABI and the proxy's address. No cluster file is needed.",
    )
    .argument('<file>', 'a JSON ABI, an Etherscan response, or a Foundry or Hardhat artifact')
    .requiredOption('--chain <chain>', 'name or id of the chain, such as ethereum or 1')
    .requiredOption('--address <address>', 'contract address')
    .requiredOption('--name <name>', 'contract name shown to approvers')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/contracts.js')).printEntry(file, self.optsWithGlobals(), context),
    );
  return new Command('contracts')
    .summary('register contracts, so that their calls can be decoded')
    .description(
      'Generate entries for the list of contracts whose calls can be decoded. See docs/integrations/ethereum.md.',
    )
    .addCommand(entry);
}
