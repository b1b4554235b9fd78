/** Flags and help of `ecdsa-mpc contracts`. */

import { Command, InvalidArgumentError } from 'commander';
import { addExamples } from '../help.js';

const EXAMPLES = `  $ ecdsa-mpc contracts entry out/Vault.sol/Vault.json --chain 1 --name Vault \\
      --address 0x83F20F44975D03b1b09e64809B757c47f942BEeA
  {
    "chain": 1,
    "address": "0x83F20F44975D03b1b09e64809B757c47f942BEeA",
    "name": "Vault",
    "functions": [
      "function deposit(uint256 assets, address receiver)",
  …`;

function chainOption(text: string): number {
  const chain = /^(\d+|0x[\da-f]+)$/i.test(text) ? Number(text) : 0;
  if (chain >= 1 && Number.isSafeInteger(chain)) return chain;
  throw new InvalidArgumentError('write the id of the chain, such as 1 for Ethereum');
}

export function contractsCommand(): Command {
  const entry = new Command('entry')
    .summary('print the entry of a contract, from its ABI')
    .description(
      'Print an entry for the list `contracts` of the cluster file or the approval policy. The entry has all ' +
        'functions that change state: remove those that nobody should call. Of a proxy, give the ABI of its ' +
        'implementation and the address of the proxy. The command needs no cluster file.',
    )
    .argument('<file>', 'a JSON ABI, an answer of Etherscan, or an artifact of Foundry or Hardhat')
    .requiredOption('--chain <id>', 'the id of the chain; 1 is Ethereum', chainOption)
    .requiredOption('--address <address>', 'the address of the contract')
    .requiredOption('--name <name>', 'the name of the contract for approvers')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/contracts.js')).printEntry(file, self.optsWithGlobals()),
    );
  const command = new Command('contracts')
    .summary('list contracts, so that their calls can be read')
    .description(
      'Write entries for the list of contracts whose calls can be read; see docs/integrations/ethereum.md.',
    )
    .addCommand(addExamples(entry, EXAMPLES));
  return addExamples(command, EXAMPLES);
}
