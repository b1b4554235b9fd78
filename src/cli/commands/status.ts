/** Flags and help of `ecdsa-mpc status`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

const EXAMPLES = `  $ ecdsa-mpc status --self alice
  Party:         alice, version 0.6.0, up since 2026-11-22T10:02:03.456Z
  Cluster:       SHA-256 5d41c7e0…
  Certificate:   until 2028-02-25
  Approval:      manual
  Peer:          bob is connected, version 0.6.0
  …`;

export function statusCommand(context: CommandContext): Command {
  const command = new Command('status')
    .summary('show daemon health, peer connections, operations and keys')
    .description(
      "Show the status of this party's daemon. If it is not running, show what the party's files contain, and " +
        'exit with status 3.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/status.js')).status(self.optsWithGlobals(), context),
    );
  return addExamples(command, EXAMPLES);
}
