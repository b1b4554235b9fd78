/** Flags and help of `ecdsa-mpc keys`. */

import { Command, Option } from 'commander';
import { withAskingOptions } from '../asking.js';
import { addExamples } from '../help.js';
import { type CommandContext, daysOption, keyOption, kindsOption } from '../options.js';

const actions = () => import('../actions/keys.js');
const changeActions = () => import('../actions/keys-change.js');
const freezeActions = () => import('../actions/keys-freeze.js');

const EXAMPLES = `  $ ecdsa-mpc keys --self alice
  Key ID:        1f6c…
  Public key:    04abc123…
  Curve:         P-256
  Policy:        Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))
  Epoch:         1
  Backup:        alice-epoch-1.backup (epoch 1, made 2026-11-22T10:02:03.456Z)
  $ ecdsa-mpc keys --self alice --key treasury          with its addresses and descriptors`;

const EXPORT_EXAMPLES = `  $ ecdsa-mpc keys export-public 1f6c --self alice --out public.pem
  $ openssl dgst -sha256 -verify public.pem -signature sig.der message.txt
  Verified OK
  $ ecdsa-mpc keys export-public tokens --self alice --format jwks --out jwks.json`;

export function keysCommand(context: CommandContext): Command {
  const command = new Command('keys')
    .summary('list the stored keys, export a public key, change what a key signs, or freeze or delete a key')
    .description(
      'List the stored keys of --self, public facts only. With --key or --derive, show one key or a derived ' +
        'key, with its addresses on Ethereum, Bitcoin or Solana, and the descriptors from which a Bitcoin wallet watches it. Works with and without a running daemon.',
    )
    .addOption(keyOption())
    .option('--derive <path>', 'show the key derived at this path, such as 0/5')
    .option('--all', 'list archived keys, too')
    .action(async (_options, self: Command) => (await actions()).keys(self.optsWithGlobals(), context))
    .addCommand(exportCommand(context))
    .addCommand(termsCommand(context))
    .addCommand(freezeCommand(context))
    .addCommand(unfreezeCommand(context))
    .addCommand(forgetCommand(context));
  for (const verb of Object.keys(STATE_COMMANDS) as (keyof typeof STATE_COMMANDS)[])
    command.addCommand(stateCommand(verb, context));
  command.addCommand(deleteCommand(context)).addCommand(eraseCommand(context));
  return addExamples(command, EXAMPLES);
}

function exportCommand(context: CommandContext): Command {
  const command = new Command('export-public')
    .summary('print the public key as PEM, as a JWK or for SSH')
    .description(
      'Print the public key of a stored key as PEM (SubjectPublicKeyInfo), the format that OpenSSL ' +
        'reads, or in another format. Works with and without a running daemon.',
    )
    .argument(
      '[key]',
      'name of the key, or the first digits of its id; may be left out where there is one key',
    )
    .addOption(
      new Option(
        '--format <format>',
        'PEM, a JSON Web Key, a set with that key, a line of OpenSSH, or the address on Solana',
      )
        .choices(['pem', 'jwk', 'jwks', 'ssh', 'solana'])
        .default('pem'),
    )
    .option(
      '--out <file>',
      'write the public key to a file that does not exist yet, instead of standard output',
    )
    .action(async (key: string | undefined, _options, self: Command) =>
      (await actions()).exportPublic(key, self.optsWithGlobals(), context),
    );
  return addExamples(command, EXPORT_EXAMPLES);
}

function termsCommand(context: CommandContext): Command {
  const command = withAskingOptions(new Command('terms'))
    .summary('change the name of a key, or the kinds of content that it signs')
    .description(`Change the name of a stored key, or the kinds of content that it signs. ${ALL_AGREE}`)
    .argument('<key>', 'name of the key, or the first digits of its id')
    .option('--name <name>', 'the new name (default: unchanged)')
    .addOption(kindsOption('unchanged'))
    .action(async (key: string, _options, self: Command) =>
      (await changeActions()).changeTerms(key, self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    '  $ ecdsa-mpc keys terms treasury --kinds ethereum,ethereum-message --self alice',
  );
}

function freezeCommand(context: CommandContext): Command {
  const command = new Command('freeze')
    .summary("stop this party's share of a key at once")
    .description(
      'Stop this party from signing with a key, also for approved and running requests. No other party has to ' +
        'agree. The command says whether the other holders can still sign. Works with and without a running daemon.',
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action(async (key: string, _options, self: Command) =>
      (await freezeActions()).freeze(key, self.optsWithGlobals(), context),
    );
  return addExamples(command, '  $ ecdsa-mpc keys freeze treasury --self bob');
}

function unfreezeCommand(context: CommandContext): Command {
  const command = withAskingOptions(new Command('unfreeze'))
    .summary('lift a freeze of a key')
    .description(
      "Lift the freeze of this party's operator, with or without a running daemon. If the operator has not frozen " +
        "the key, or with --id, --detach or --idempotency-key, ask for the lifting of a person's freeze. That needs the daemons of more than half " +
        'of the parties, and the people of a rule for `approvals`.',
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .option('--id <id>', "the id of a person's freeze as `keys` shows it, or its first digits")
    .action(async (key: string, _options, self: Command) =>
      (await freezeActions()).unfreeze(key, self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    '  $ ecdsa-mpc keys unfreeze treasury --self bob\n  $ ecdsa-mpc keys unfreeze treasury --id 3f9a --self alice',
  );
}

const STATE_COMMANDS = {
  disable: {
    state: 'disabled',
    summary: 'stop a key from signing until it is enabled again',
    done: '✓ Disabled: the key signs nothing',
  },
  enable: {
    state: 'enabled',
    summary: 'let a disabled key sign again, or cancel its deletion',
    done: '✓ Enabled: the key signs',
  },
  archive: {
    state: 'archived',
    summary: 'disable a key, and leave it out of lists',
    done: '✓ Archived: the key signs nothing, and `keys --all` lists it',
  },
} as const;

const ALL_AGREE = 'All parties of the key must agree: without daemons, they all run this command.';

function stateCommand(verb: keyof typeof STATE_COMMANDS, context: CommandContext): Command {
  const { state, summary, done } = STATE_COMMANDS[verb];
  return withAskingOptions(new Command(verb))
    .summary(summary)
    .description(`${summary.charAt(0).toUpperCase()}${summary.slice(1)}. ${ALL_AGREE}`)
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action(async (key: string, _options, self: Command) =>
      (await import('../actions/operation.js')).perform(
        'terms',
        { key, state },
        done,
        self.optsWithGlobals(),
        context,
      ),
    );
}

function deleteCommand(context: CommandContext): Command {
  const command = withAskingOptions(new Command('delete'))
    .summary('have all parties erase their shares of a key, after a waiting period')
    .description(
      'Delete a key. The key stops signing at once. After the waiting period, every daemon erases its share, ' +
        `or \`keys erase\` does; until then \`keys enable\` cancels the deletion. Backups can still be opened. ` +
        ALL_AGREE,
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .option('--days <days>', 'the waiting period, 7 to 365 days (default: 30)', daysOption(7, 365))
    .action(async (key: string, _options, self: Command) =>
      (await changeActions()).deleteKey(key, self.optsWithGlobals(), context),
    );
  return addExamples(command, '  $ ecdsa-mpc keys delete treasury --days 60 --self alice');
}

function forgetCommand(context: CommandContext): Command {
  return new Command('forget')
    .summary("erase this party's share of a key that others hold now")
    .description(
      'Erase the share of a key that got other holders while this party was away. Another party must show ' +
        'the confirmation that all new holders have their shares. Both daemons must run.',
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action(async (key: string, _options, self: Command) =>
      (await changeActions()).forget(key, self.optsWithGlobals(), context),
    );
}

function eraseCommand(context: CommandContext): Command {
  return new Command('erase')
    .summary("erase this party's share of a deleted key whose waiting period is over")
    .description(
      'Erase the share of a key that all parties have agreed to delete. The waiting period must be over by ' +
        'the clock of this machine: check its date first. A daemon needs this command only if its peers do not ' +
        'agree. Works with and without a running daemon.',
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action(async (key: string, _options, self: Command) =>
      (await changeActions()).erase(key, self.optsWithGlobals(), context),
    );
}
