/** Flags and help of `ecdsa-mpc demo`. */

import { Command } from 'commander';
import { addCeremonyOptions, type CommandContext } from '../options.js';

export function demoCommand(context: CommandContext): Command {
  return addCeremonyOptions(new Command('demo'))
    .summary('run all parties of the cluster file on this machine')
    .description(
      'Run the ceremony with every party of the signing policy as a separate process on this machine. If a party ' +
        "fails, all stop, and the command exits with that party's status. Without --config or a cluster.json, " +
        'four example parties run with temporary certificates.',
    )
    .action(async (_options, self: Command) => {
      const configNamed = self.getOptionValueSourceWithGlobals('config') !== 'default';
      return (await import('../actions/demo.js')).demo(self.optsWithGlobals(), configNamed, context);
    });
}
