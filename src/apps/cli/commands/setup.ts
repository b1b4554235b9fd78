/** Flags and help of `ecdsa-mpc setup`. */

import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export function setupCommand(context: CommandContext): Command {
  return new Command('setup')
    .summary('set up this machine step by step, or change the parties')
    .description(
      'Found a cluster or join one: the command asks, checks each answer, and says what to send to whom. ' +
        'It also replaces a lost machine or restores it from backups, adds or removes a party, corrects an ' +
        'address, and adds an application. You can interrupt it anywhere, and run it again.\n\n' +
        'Without a terminal, or with --json, it changes nothing, and prints the checklist and the next ' +
        'command.',
    )
    .action(async (_options, self: Command) =>
      (await import('../setup/setup.js')).setup(self.optsWithGlobals(), context),
    );
}
