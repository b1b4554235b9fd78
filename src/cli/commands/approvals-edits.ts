/** Flags and help of `ecdsa-mpc approvals setup`, and of the commands that make the usual changes of the approval policy. */

import { Command, InvalidArgumentError, Option } from 'commander';
import type { ChainId } from '../../content/catalog.js';
import { MpcError } from '../../core/errors.js';
import { withAskingOptions } from '../asking.js';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

const actions = () => import('../actions/approvals-edit.js');

const wordsIn = (text: string): string[] => text.split(/[\s,]+/).filter((word) => word !== '');

/** A flag that may be repeated, and may have commas. */
const listOption = (text: string, earlier: string[] = []): string[] => [...earlier, ...wordsIn(text)];

const hexOption = (least: number) => (text: string) => {
  const digits = text.replace(/\s/g, '').toLowerCase();
  if (/^[0-9a-f]{0,64}$/.test(digits) && digits.length >= least) return digits;
  throw new InvalidArgumentError(`write ${least === 64 ? 'all' : `at least ${least} of the`} 64 hex digits`);
};

function numberOption(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('write a whole number');
}

const chainOption = (text: string): ChainId => (/^sol(ana)?$/i.test(text) ? 'solana' : numberOption(text));

const groupOption = (): Option =>
  new Option('--group <names>', 'groups to join, separated by commas').argParser(listOption);

const passkeyOption = (): Option =>
  new Option(
    '--passkey <fingerprint>',
    'the fingerprint that the person has told you, at least 16 digits; needed where a name has several new passkeys',
  ).argParser((text, earlier: string[] = []) => [...earlier, ...text.split(',').map(hexOption(16))]);

/** A value that may stand as an argument or as a flag. Throws `USAGE` when it stands as both, or is needed and missing. */
function either(argument: string | undefined, flag: string | undefined, what: string): string {
  const value = argument ?? flag;
  if (value !== undefined && (flag ?? value) === value) return value;
  throw new MpcError('USAGE', `${what} is ${value === undefined ? 'missing' : 'given twice'}`, {
    hint: `write ${what} once, after the command`,
  });
}

const HOW =
  'The command checks the next approval policy, shows the change, and proposes it; the rules in force say who must approve. ' +
  'Before a policy with people is in force, the command changes the draft for `approvals setup`.';

const editing = (name: string, summary: string, description: string): Command =>
  withAskingOptions(new Command(name))
    .summary(summary)
    .description(`${description} ${HOW}`)
    .option(
      '--file <file>',
      'write the change into this draft, and propose nothing: for several changes at once',
    )
    .option('--dry-run', 'show the change, and do nothing');

export function setupCommand(context: CommandContext): Command {
  const command = new Command('setup')
    .summary('put the first approval policy in force, together with the other operators')
    .description(
      'Put the first approval policy in force. The operators of all parties run this command at the same time, and one of ' +
        'them names the people. The command prints links at which the people make passkeys. Then it shows the policy, its ' +
        'hash and the fingerprints of the passkeys. When you have compared these and typed yes, it installs the policy at ' +
        'this party, and writes `"approval": "policy"` into the settings. A party that joins later runs the command, too.',
    )
    .argument('[people...]', 'the names of the people who will approve')
    .addOption(new Option('--people <names>').argParser(listOption).hideHelp())
    .option('--file <file>', 'a draft with your own rules, as `approvals init` writes it')
    .addOption(groupOption())
    .addOption(passkeyOption())
    .option(
      '--hash <hash>',
      'agree to the policy with this hash, and to no other, without a question',
      hexOption(64),
    )
    .action(async (people: string[], own, self: Command) => {
      const names = [...people.flatMap(wordsIn), ...(own.people ?? [])];
      await (await import('../actions/approvals-setup.js')).setup(names, self.optsWithGlobals(), context);
    });
  return addExamples(
    command,
    `  $ ecdsa-mpc approvals setup ann bea cleo     at one party
  $ ecdsa-mpc approvals setup                  at each of the others`,
  );
}

const nameFlag = (): Option => new Option('--name <name>').hideHelp();

function peopleCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-person',
    'let a person approve, who has enrolled a passkey',
    'Add a person who has made a passkey at one console, and confirmed it at another. A person who is there gets the new ' +
      'passkey, or joins groups.',
  )
    .argument('[name]', 'the name under which the person has enrolled')
    .addOption(nameFlag())
    .addOption(groupOption())
    .option(
      '--asks <parties>',
      'parties that the person operates, and whose requests the person cannot approve',
      listOption,
    )
    .addOption(passkeyOption())
    .action(async (name: string | undefined, own, self: Command) =>
      (await actions()).addPerson(either(name, own.name, 'the name'), self.optsWithGlobals(), context),
    );
  const remove = editing(
    'remove-person',
    'remove a person with all passkeys',
    'Remove a person, also from groups and rules. Enough people must remain for every rule. `approvals suspend` stops a person at once.',
  )
    .argument('[name]', "the person's name")
    .addOption(nameFlag())
    .action(async (name: string | undefined, own, self: Command) =>
      (await actions()).removePerson(
        { name: either(name, own.name, 'the name') },
        self.optsWithGlobals(),
        context,
      ),
    );
  return [add, remove];
}

function payeeCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-payee',
    'add an address to a list of payees',
    'Add an address to a list of payees.',
  )
    .argument('[address]', 'an address of Ethereum, Bitcoin or Solana')
    .argument('[name]', 'what approvers read beside the address')
    .addOption(new Option('--address <address>').hideHelp())
    .option('--name <name>', 'the same as the argument')
    .option('--list <list>', 'the list; needed where the policy has several')
    .action(async (first: string | undefined, second: string | undefined, own, self: Command) => {
      const { plainAddress } = await import('../../content/addresses.js');
      // The name may come first.
      const isAddress = own.address === undefined && plainAddress(second ?? '') === undefined;
      const [address, name] = isAddress ? [first, second] : [second, first];
      const payee = {
        address: either(address, own.address, 'the address'),
        name: (name ?? own.name) === undefined ? undefined : either(name, own.name, 'the name'),
        list: own.list,
      };
      await (await actions()).addPayee(payee, self.optsWithGlobals(), context);
    });
  const remove = editing('remove-payee', 'remove an address from the lists of payees', 'Remove a payee.')
    .argument('[payee]', 'its address or name')
    .addOption(new Option('--address <address>').hideHelp())
    .addOption(nameFlag())
    .option('--list <list>', 'only from this list')
    .action(async (given: string | undefined, own, self: Command) => {
      const payee = either(given, own.address ?? own.name, 'the payee');
      await (await actions()).removePayee({ payee, list: own.list }, self.optsWithGlobals(), context);
    });
  return [add, remove];
}

function tokenCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-token',
    'list a token of Ethereum or Solana',
    'List an ERC-20 token or a token of Solana, so that its transfers can be read. Only a rule allows them.',
  )
    .argument('<symbol>', 'the name of the token for approvers and rules')
    .option('--chain <id>', 'the id of the chain, such as 1 for Ethereum, or solana', chainOption)
    .option('--address <address>', 'the address of the contract, or of the mint')
    .addOption(
      new Option('--mint <address>', 'the same as --chain solana with --address')
        .conflicts('address')
        .implies({ chain: 'solana' }),
    )
    .requiredOption('--decimals <number>', 'digits after the point', numberOption)
    .action(async (symbol: string, { chain, mint, address = mint, decimals }, self: Command) => {
      if (chain === undefined || address === undefined)
        throw new MpcError('USAGE', `the token has no ${address === undefined ? 'address' : 'chain'}`, {
          hint: 'give --chain and --address, or --mint for a token of Solana',
        });
      await (await actions()).addToken({ chain, address, symbol, decimals }, self.optsWithGlobals(), context);
    });
  const remove = editing(
    'remove-token',
    'remove a token that no rule names',
    'Remove a token that no rule names.',
  )
    .argument('<token>', 'its symbol or address')
    .option('--chain <id>', 'the id of the chain; needed where several have the token', chainOption)
    .action(async (name: string, { chain }, self: Command) =>
      (await actions()).removeToken({ name, chain }, self.optsWithGlobals(), context),
    );
  return [add, remove];
}

function partyCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-party',
    'let approvals count at the console of a new party',
    'Add the console of a party, or give it another address. The new party then gets the policy by `approvals setup`. The ' +
      'cluster file and the keys stay as they are.',
  )
    .argument('[name]', "the party's name")
    .argument('[console]', 'the address of its console, as browsers show it; by default what the party tells')
    .addOption(nameFlag())
    .option('--console <url>', 'the same as the argument')
    .action(async (first: string | undefined, second: string | undefined, own, self: Command) => {
      const [name = '', joined] = either(first, own.name, 'the name').split('=');
      const party = { name, console: second ?? own.console ?? joined };
      await (await actions()).addParty(party, self.optsWithGlobals(), context);
    });
  const remove = editing('remove-party', 'remove the console of a party', 'Remove the console of a party.')
    .argument('[name]', "the party's name")
    .addOption(nameFlag())
    .action(async (name: string | undefined, own, self: Command) =>
      (await actions()).removeParty(
        { name: either(name, own.name, 'the name') },
        self.optsWithGlobals(),
        context,
      ),
    );
  return [add, remove];
}

export const editCommands = (context: CommandContext): Command[] =>
  [peopleCommands, payeeCommands, tokenCommands, partyCommands].flatMap((commands) => commands(context));
