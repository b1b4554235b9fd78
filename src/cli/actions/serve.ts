/** `ecdsa-mpc serve`: one party as a daemon. */

import { setFlagsFromString } from 'node:v8';
import { writeTogether } from '../../network/write-together.js';
import type { EventSink } from '../../party/events.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, partyOptions, requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { withStore } from '../store.js';
import { isRead } from '../ui.js';
import { programVersion } from '../version.js';

/**
 * The heap may grow to three times its size between two full garbage collections. V8 would choose a factor of 1.1 to 4, by how fast
 * objects are made. It overlooks the megabytes of messages, and then collects three times a second under load.
 * Measured with and without the flag in turns (Node.js 20, `ot`): it saves 8 to 10 % of the CPU of a signature with 64 requests at a
 * time; with one at a time, no gain is clear. A daemon under load holds 30 to 50 MB more.
 */
const HEAP_GROWTH = '--heap-growing-percent=200';

export async function serve(options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const read = () => readFiles(options, self);
    // The files are checked before the user is asked for a passphrase.
    const { settings } = read();
    // A forced exit would lose what `writeTogether` holds back.
    process.once('exit', () => process.stdout.uncork());
    const whileRead: EventSink = (event) => {
      writeTogether(process.stdout);
      if (isRead(process.stdout)) emit(event);
    };
    await withStore(options, { self, tellsDue: false, ...context }, async (store, cluster) => {
      // The daemon is loaded last: faulty files and a wrong passphrase are reported sooner.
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
