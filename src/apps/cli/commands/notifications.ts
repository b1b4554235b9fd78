/** Flags and help of `ecdsa-mpc notifications`. */
import { Command, Option } from 'commander';
import { CHAT_FORMATS } from '../../../signer/config/chat-formats.js';
import type { CommandContext } from '../options.js';

export const notificationsCommand = (context: CommandContext): Command =>
  new Command('notifications')
    .summary('post requests and incidents to a chat')
    .description(
      'Tell a chat, through its webhook, about waiting requests and their outcomes, freezes, ' +
        'suspensions and failed backups.',
    )
    .addCommand(
      new Command('setup')
        .summary('set the URL of the webhook')
        .description(
          'Post a test message to a webhook, store its URL beside the settings, and reload the daemon if it is running.',
        )
        .argument('[file]', 'a file with the URL (default: ask for it, or read standard input)')
        .option('--ca <file>', 'trust only these CA certificates for the webhook, PEM')
        .addOption(
          new Option(
            '--format <format>',
            'message format of the chat service (default: chosen by the host of the URL)',
          ).choices(CHAT_FORMATS),
        )
        .action(async (file: string | undefined, _options, self: Command) =>
          (await import('../actions/notifications.js')).setup(file, self.optsWithGlobals(), context),
        ),
    )
    .addCommand(
      new Command('test')
        .summary('post a test message')
        .description('Post a test message to the configured webhook. The command needs no daemon.')
        .action(async (_options, self: Command) =>
          (await import('../actions/notifications.js')).test(self.optsWithGlobals(), context),
        ),
    );
