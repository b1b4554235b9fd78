/** Flags and help of `ecdsa-mpc passphrase`. */
import { Command } from 'commander';
import type { CommandContext } from '../options.js';

export function passphraseCommand(context: CommandContext): Command {
  const subcommand = (name: 'change' | 'check'): Command =>
    new Command(name).action(async (_options, self: Command) =>
      (await import('../actions/passphrase.js'))[name](self.optsWithGlobals(), context),
    );
  const change = subcommand('change')
    .summary('encrypt the state folder under a new passphrase')
    .description(
      'Encrypt the state folder under a new passphrase. Stop the daemon first. After a crash, repeat the command.',
    )
    .option('--new-passphrase-file <file>', 'file with the new passphrase (default: a prompt)');
  const check = subcommand('check')
    .summary('test whether a passphrase opens the state folder')
    .description('Test whether a passphrase opens the state folder. The daemon may be running.');
  return new Command('passphrase')
    .summary('change or test the passphrase of the state folder')
    .description('Change or test the passphrase of the state folder; see docs/operate/keys.md.')
    .addCommand(change)
    .addCommand(check);
}
