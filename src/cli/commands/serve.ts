/** `ecdsa-mpc serve`: one party as a daemon. */
import { setFlagsFromString } from 'node:v8';
import { Command } from 'commander';
import { writeTogether } from '../../network/write-together.js';
import type { EventSink } from '../../party/events.js';
import { filesOf } from '../daemon.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, partyOptions, requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { isRead } from '../ui.js';
import { programVersion } from '../version.js';

const EXAMPLES = `  $ ecdsa-mpc serve --self alice
  [alice] Listening on 127.0.0.1:7001, waiting for bob, charlie, dave
  [alice] Serving (version 0.3.0); requests of peers are decided on by: manual
  …
  $ ecdsa-mpc sign --self alice --message "first of March"      asks that daemon, and through it the others
  $ ecdsa-mpc requests --self bob                               what waits for bob's approval
  $ ecdsa-mpc approve ID --self bob                              the whole id, as it stands there`;

/**
 * The heap may grow to three times its size between two full garbage collections. V8 would choose a factor of 1.1 to 4, by how fast
 * objects are made. It overlooks the megabytes of messages, and then collects three times a second under load.
 */
const HEAP_GROWTH = '--heap-growing-percent=200';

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
    .action((_options, self: Command) => serve(self.optsWithGlobals<SharedOptions>(), context));
  return addExamples(command, EXAMPLES);
}

async function serve(options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    // Before the user is asked for a passphrase.
    const read = await filesOf(options, self);
    const { settings } = read();
    // A forced exit would lose what `writeTogether` holds back.
    process.once('exit', () => process.stdout.uncork());
    const whileRead: EventSink = (event) => {
      writeTogether(process.stdout);
      if (isRead(process.stdout)) emit(event);
    };
    await withStore(options, { self, tellsDue: false, ...context }, async (store, cluster) => {
      const { serve: run } = await import('../../doors/serve.js');
      setFlagsFromString(HEAP_GROWTH);
      await run({
        ...partyOptions({ self, cluster, emit: whileRead }, options, context),
        store,
        settings,
        read,
        becomeService: context.becomeService,
        version: programVersion(),
      });
    });
  });
}
