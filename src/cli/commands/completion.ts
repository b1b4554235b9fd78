/** Flags and help of `ecdsa-mpc completion`. */

import { Argument, Command } from 'commander';
import { addExamples } from '../help.js';

const SHELLS = ['bash', 'zsh', 'fish'] as const;

const EXAMPLES = `  $ ecdsa-mpc completion bash > ~/.local/share/bash-completion/completions/ecdsa-mpc
  $ ecdsa-mpc completion zsh > "\${fpath[1]}/_ecdsa-mpc"
  $ ecdsa-mpc completion fish > ~/.config/fish/completions/ecdsa-mpc.fish
  $ source <(ecdsa-mpc completion bash)          for this shell only`;

export function completionCommand(program: Command): Command {
  const command = new Command('completion')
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
  return addExamples(command, EXAMPLES);
}
