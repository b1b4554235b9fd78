/** Flags and help of `ecdsa-mpc console`. */

import { Command } from 'commander';
import type { CommandContext } from '../options.js';

function setupCommand(): Command {
  const command = new Command('setup')
    .summary('set the address of this party’s console')
    .description(
      'Check that passkeys can work at this address, and write it into the settings. Restart the daemon afterwards. If the ' +
        'approval policy names the present address, the daemon serves both, so that nobody is locked out.',
    )
    .argument('[url]', 'the address that approvers open (default: localhost)')
    .action(async (url: string | undefined, _options, self: Command) =>
      (await import('../actions/console-settings.js')).setup(url, self.optsWithGlobals()),
    );
  return withConsoleOptions(command);
}

function allowSendCommand(context: CommandContext): Command {
  return new Command('allow-send')
    .summary('let approvers send payments from a key at this console')
    .description(
      'Turn on Send, Speed up and Cancel for a key at this party’s console. The running daemon applies it at once. Each ' +
        'payment needs the sender’s passkey, and the rules decide on it as on a request of this party’s operator. So a ' +
        'rule that needs no approvals lets any one approver or clerk pay.',
    )
    .argument('[key]', 'name or id of the key (default: list the keys that have Send)')
    .option('--off', 'turn Send off for the key')
    .action(async (key: string | undefined, _options, self: Command) =>
      (await import('../actions/console-send.js')).allowSend(key, self.optsWithGlobals(), context),
    );
}

export const withConsoleOptions = (command: Command): Command =>
  command
    .option(
      '--console-cert <file>',
      'the console’s PEM certificate chain, which browsers must trust; omit it behind a proxy',
    )
    .option('--console-key <file>', 'the private key of that certificate, mode 0600')
    .option(
      '--console-listen <address>',
      'HOST:PORT to listen on (default: with a certificate, 0.0.0.0 and the port of the URL; otherwise loopback)',
    );

export function consoleCommand(context: CommandContext): Command {
  return new Command('console')
    .summary('print a sign-in link for this party’s web console')
    .description(
      "Print a sign-in link for this party's web console. The link works once, within ten minutes. Anyone who " +
        "has it can see the daemon's status and requests, but approving or rejecting requires a passkey. The " +
        '`console` setting defines the address.',
    )
    .option(
      '--invite <name>',
      'print an invitation instead, with which this approver enrols one passkey within 24 hours',
    )
    .addCommand(setupCommand())
    .addCommand(allowSendCommand(context))
    .action(async (_options, self: Command) =>
      (await import('../actions/console.js')).link(self.optsWithGlobals(), context),
    );
}
