/** Flags and help of `ecdsa-mpc clients`. */

import { Command, InvalidArgumentError, Option } from 'commander';
import { DAY_MILLIS, MAX_KEEP_DAYS, parsePeriod } from '../../../core/duration.js';
import type { Permission } from '../../../signer/api/client-schemas.js';
import { type CommandContext, kindsOption, namesOption, PERMISSIONS } from '../options.js';

const actions = () => import('../actions/clients.js');

function permissionsArgument(text: string): Permission[] {
  const names = [...new Set(namesOption(text))];
  if (names.every((name): name is Permission => PERMISSIONS.includes(name))) return names;
  throw new InvalidArgumentError(
    `choose from ${PERMISSIONS.join(', ')}; all other commands are reserved for the operator`,
  );
}

/** Parses the --path flag, which may be repeated. The daemon validates the patterns. */
const pathsArgument = (text: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...text.split(',').map((pattern) => pattern.trim().replace(/^m\//, '')),
];

function keepArgument(text: string): number {
  const millis = /^0[smhd]?$/.test(text) ? 0 : parsePeriod(text);
  if (millis !== undefined && millis <= MAX_KEEP_DAYS * DAY_MILLIS) return millis;
  throw new InvalidArgumentError(`write a time of at most ${MAX_KEEP_DAYS}d, such as 30m or 7d, or 0`);
}

function expiresOption(byDefault: string): Option {
  return new Option(
    '--expires <duration>',
    `how long the secret is valid, such as 12h or 90d, or never; by default ${byDefault}`,
  ).argParser((text): number | 'never' => {
    const millis = text === 'never' ? text : parsePeriod(text);
    if (millis === undefined) throw new InvalidArgumentError('write a time such as 12h or 90d, or never');
    return millis;
  });
}

export function clientsCommand(context: CommandContext): Command {
  const add = new Command('add')
    .summary('create an API client and print its secret')
    .description(
      "Create an API client, so that an application can use this party's daemon over the network. Its secret " +
        "access key is shown only once. The other parties see the client's name, and approve its requests like " +
        'any others.',
    )
    .argument('<name>', 'client name, shown to approvers and in the audit log')
    .addOption(
      new Option(
        '--keys <keys>',
        'keys that the client may use, separated by commas; required unless it may create keys',
      ).argParser(namesOption),
    )
    .addOption(kindsOption('all types that these keys sign'))
    .addOption(
      new Option('--may <commands>', `permissions, separated by commas: ${PERMISSIONS.join(', ')}`)
        .argParser(permissionsArgument)
        .default(['sign'], 'sign'),
    )
    .option(
      '--path <patterns>',
      "restrict the client to these derived keys, separated by commas: 0/5, '7/*' for all keys below 7, m for the key itself",
      pathsArgument,
    )
    .addOption(expiresOption('never').conflicts('issuer'))
    .option(
      '--issuer <url>',
      'authenticate the client by OIDC tokens of this issuer, and give it no secret; see docs/develop/pipelines.md',
    )
    .option('--audience <name>', 'the audience that these tokens must have')
    .option(
      '--claim <name=value>',
      "a claim that these tokens must have, such as repository_id=123 or 'ref=refs/tags/*'; may be repeated",
      (text, earlier: readonly string[] = []) => [...earlier, text],
    )
    .option('--jwks <file>', "take the issuer's public keys from this file, and never connect to the issuer")
    .option('--issuer-ca <file>', 'trust only this CA certificate (PEM) for the connection to the issuer')
    .option(
      '--webhook <url>',
      'post the outcome of each durable request of the client to this URL, signed with a secret that is shown ' +
        'only once; https, or http on this machine; see docs/develop/webhooks.md',
    )
    .option('--webhook-ca <file>', 'trust only this CA certificate (PEM) for the webhook')
    .action(async (name: string, _options, self: Command) =>
      (await actions()).add(name, self.optsWithGlobals(), context),
    );

  const list = new Command('list')
    .summary('list API clients')
    .description("List the API clients of this party's daemon, with their permissions.")
    .action(async (_options, self: Command) => (await actions()).list(self.optsWithGlobals(), context));

  const rotate = new Command('rotate')
    .summary('give an API client a new secret')
    .description(
      'Give an API client a new secret access key, which is shown only once. The old one stays valid for a while, ' +
        'so that the application can switch without an outage. The client keeps its access key id, permissions ' +
        'and requests.',
    )
    .argument('<name>', 'client name')
    .addOption(
      new Option(
        '--keep-old <duration>',
        'how long the old secret stays valid, such as 30m or 7d; 0 revokes it at once',
      )
        .argParser(keepArgument)
        .default(DAY_MILLIS, '24h'),
    )
    .addOption(expiresOption('as long as the old one was').conflicts('webhook'))
    .option('--webhook', "replace the secret of the client's webhook instead")
    .addOption(
      new Option('--jwks <file>', "replace the public keys of the client's issuer instead").conflicts([
        'keepOld',
        'expires',
        'webhook',
      ]),
    )
    .action(async (name: string, _options, self: Command) =>
      (await actions()).rotate(name, self.optsWithGlobals(), context),
    );

  const finish = new Command('finish-rotation')
    .summary("revoke an API client's old secrets")
    .description('Revoke the old secrets of an API client and of its webhook before they expire.')
    .argument('<name>', 'client name')
    .action(async (name: string, _options, self: Command) =>
      (await actions()).finishRotation(name, self.optsWithGlobals(), context),
    );

  const remove = new Command('remove')
    .summary('revoke an API client')
    .description('Revoke an API client and cancel its open requests.')
    .argument('<name>', 'client name')
    .action(async (name: string, _options, self: Command) =>
      (await actions()).remove(name, self.optsWithGlobals(), context),
    );

  const resume = new Command('resume')
    .summary('serve clients again after a snapshot was restored')
    .description(
      'A party that runs on an old copy of its state folder serves no client until you run this command. ' +
        'First follow the steps in docs/operate/recovery.md.',
    )
    .action(async (_options, self: Command) => (await actions()).resume(self.optsWithGlobals(), context));

  return new Command('clients')
    .summary('manage API clients and their permissions')
    .description(
      "Manage the API clients that may use this party's daemon over the network. The `api` setting defines the " +
        'listen address. See docs/develop/clients.md.',
    )
    .addCommand(add)
    .addCommand(list)
    .addCommand(rotate)
    .addCommand(finish)
    .addCommand(remove)
    .addCommand(resume);
}
