/** Flags and help of `ecdsa-mpc clients`. */

import { Command, InvalidArgumentError, Option } from 'commander';
import type { Permission } from '../../service/clients/clients.js';
import { addExamples } from '../help.js';
import { type CommandContext, kindsOption, namesOption } from '../options.js';

const actions = () => import('../actions/clients.js');

const EXAMPLES = `  $ ecdsa-mpc clients add shop --self alice --keys treasury --kinds ethereum
  access key id:      MPCK…
  secret access key:  …
  $ ecdsa-mpc clients list --self alice
  shop      MPCK…  may sign ethereum with treasury
  $ ecdsa-mpc clients remove shop --self alice`;

/** All rights of clients, without the daemon's code: help needs the names only. */
export const RIGHTS: readonly string[] = Object.keys({
  sign: true,
  keygen: true,
  refresh: true,
  backup: true,
  status: true,
  requests: true,
  approve: true,
  reject: true,
} satisfies Record<Permission, true>);

function rightsArgument(text: string): Permission[] {
  const names = [...new Set(namesOption(text))];
  if (names.every((name): name is Permission => RIGHTS.includes(name))) return names;
  throw new InvalidArgumentError(
    `choose from ${RIGHTS.join(', ')}; only the user of the daemon can do anything else`,
  );
}

/** The flag may be repeated. The daemon checks the patterns. */
const pathsArgument = (text: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...text.split(',').map((pattern) => pattern.trim().replace(/^m\//, '')),
];

export function clientsCommand(context: CommandContext): Command {
  const add = new Command('add')
    .summary('let a program use the daemon, and print its secret')
    .description(
      'Let a program use the daemon of --self over the network, and print its secret access key. The secret ' +
        "is shown only once. The other parties see the program's name, and approve its requests like any " +
        'others.',
    )
    .argument('<name>', 'a name for the program, which approvers and the audit log see')
    .addOption(
      new Option(
        '--keys <keys>',
        'the keys that the program may use, separated by commas; needed unless the program may make keys',
      ).argParser(namesOption),
    )
    .addOption(kindsOption('all that these keys sign'))
    .addOption(
      new Option('--may <commands>', `what the program may do, separated by commas, of ${RIGHTS.join(', ')}`)
        .argParser(rightsArgument)
        .default(['sign'], 'sign'),
    )
    .option(
      '--path <patterns>',
      "restrict the program to these derived keys, separated by commas: 0/5, '7/*' for all keys below 7, m for the key itself",
      pathsArgument,
    )
    .option(
      '--webhook <url>',
      "post each end of the program's lasting requests to this URL, signed with a secret that is shown only once; " +
        'https, or http on this machine; see docs/develop/webhooks.md',
    )
    .option('--webhook-ca <file>', "the only authority that is trusted for the webhook's certificate, PEM")
    .action(async (name: string, _options, self: Command) =>
      (await actions()).add(name, self.optsWithGlobals(), context),
    );

  const list = new Command('list')
    .summary('list the programs that may use the daemon')
    .description(
      'List the programs that may use the daemon of --self over the network, and what each may do.',
    )
    .action(async (_options, self: Command) => (await actions()).list(self.optsWithGlobals(), context));

  const remove = new Command('remove')
    .summary('refuse a program from now on')
    .description('Refuse a program from now on, and end its open requests.')
    .argument('<name>', 'the name of the program')
    .action(async (name: string, _options, self: Command) =>
      (await actions()).remove(name, self.optsWithGlobals(), context),
    );

  const command = new Command('clients')
    .summary('choose which programs may use the daemon over the network')
    .description(
      "Choose which programs may use the daemon of --self over the network. `api` in the daemon's settings " +
        'gives the address; see docs/develop/clients.md.',
    )
    .addCommand(add)
    .addCommand(list)
    .addCommand(remove);
  return addExamples(command, EXAMPLES);
}
