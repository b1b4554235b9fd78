/** Flags and help of `ecdsa-mpc serve`. */

import { Command } from 'commander';
import { addExamples } from '../help.js';
import type { CommandContext } from '../options.js';

const EXAMPLES = `  $ ecdsa-mpc serve --self alice
  [alice] Listening on 127.0.0.1:7001, waiting for bob, charlie, dave
  [alice] Serving (version 0.3.0); requests of peers are decided on by: manual
  …
  $ ecdsa-mpc sign --self alice --message "first of March"      asks that daemon, and through it the others
  $ ecdsa-mpc requests --self bob                               what waits for bob's approval
  $ ecdsa-mpc approve ID --self bob                              the whole id, as it stands there`;

export function serveCommand(context: CommandContext): Command {
  const command = new Command('serve')
    .summary('run this party as a daemon')
    .description(
      'Run this party as a daemon. It keeps the links to the other parties, and takes part in the ' +
        'requests that this party approves: by hand (`requests`, `approve`, `reject`), always, or as a ' +
        'program decides; see the settings in docs/deciding.md. The commands `sign`, `refresh`, ' +
        '`keygen`, `keys` and `status` of this party use its daemon. SIGTERM or Ctrl-C ends it when ' +
        'running operations have ended; a second one ends it at once.',
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/serve.js')).serve(self.optsWithGlobals(), context),
    );
  return addExamples(command, EXAMPLES);
}
