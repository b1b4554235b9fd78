/** Flags and help of `ecdsa-mpc completion`. */

import { Argument, Command } from 'commander';

const SHELLS = ['bash', 'zsh', 'fish'] as const;

export function completionCommand(program: Command): Command {
  return new Command('completion')
    .summary('print a script that completes commands in bash, zsh or fish')
    .description(
      'Print a shell completion script for commands, options, option values and files. Regenerate it after an ' +
        'upgrade.',
    )
    .addArgument(new Argument('<shell>', 'the shell').choices(SHELLS))
    .action(async (shell: (typeof SHELLS)[number]) => {
      const { completionScript } = await import('../completion/scripts.js');
      process.stdout.write(completionScript(program, shell));
    });
}
