/** Flags and help of `ecdsa-mpc notifications`. */
import { Command, Option } from 'commander';
import { CHAT_FORMATS } from '../../config/chat-formats.js';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

export const notificationsCommand = (context: CommandContext): Command =>
  new Command('notifications')
    .summary('post requests and incidents to a chat')
    .description(
      'Post waiting requests and their ends, freezes, suspensions and failed backups to a webhook.',
    )
    .addCommand(
      addExamples(new Command('setup'), '  $ ecdsa-mpc notifications setup --self alice')
        .summary('set the URL of the webhook')
        .description(
          'Post a test message to a webhook, store its URL beside the settings, and reload the daemon if it is running.',
        )
        .argument('[file]', 'a file with the URL (default: ask for it, or read standard input)')
        .option('--ca <file>', 'trust only these CA certificates for the webhook, PEM')
        .addOption(
          new Option(
            '--format <format>',
            'the form of the body (default: chosen by the host of the URL)',
          ).choices(CHAT_FORMATS),
        )
        .action(async (file: string | undefined, _options, self: Command) =>
          (await import('../actions/notifications.js')).setup(file, self.optsWithGlobals(), context),
        ),
    )
    .addCommand(
      addExamples(new Command('test'), '  $ ecdsa-mpc notifications test --self alice')
        .summary('post a test message')
        .description('Post a test message to the configured webhook. The command needs no daemon.')
        .action(async (_options, self: Command) =>
          (await import('../actions/notifications.js')).test(self.optsWithGlobals(), context),
        ),
    );
