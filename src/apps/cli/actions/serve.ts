/** `ecdsa-mpc serve`: runs one party as a daemon. */

import { ApiNodesError } from '../../../signer/config/node-list.js';
import type { Settings } from '../../../signer/config/settings.js';
import { writeTogether } from '../../../signer/network/write-together.js';
import { storedName } from '../../../signer/party/choose-key.js';
import type { EventSink } from '../../../signer/party/events.js';
import { avoidFastCalls } from '../fast-calls.js';
import { steerHeapGrowth } from '../heap-growth.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, loadPino, partyOptions, requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { withStore } from '../store.js';
import { isBeingConsumed } from '../ui.js';
import { programVersion } from '../version.js';

interface ServeOptions extends SharedOptions {
  readonly bundle?: string;
}

/** Rewrites settings of an earlier format, and returns a function that undoes that. */
async function migrateSettingsFor(error: unknown): Promise<() => void> {
  if (!(error instanceof ApiNodesError)) throw error;
  return (await import('../migrate-settings.js')).migrateSettings(error);
}

export async function serve(options: ServeOptions, context: CommandContext): Promise<void> {
  loadPino();
  const self = requireSelf(options);
  if (options.bundle !== undefined) (await import('./certs.js')).installOnce(options.bundle, self, options);
  await asParty(self, options, async (emit, nameKeys) => {
    const read = () => readFiles(options, self);
    // Check the configuration files before the user is asked for a passphrase.
    let settings: Settings;
    let undoMigration = (): void => {};
    // After a failed start, the previous release must find the settings as they were.
    using _unlessStarted = { [Symbol.dispose]: () => undoMigration() };
    try {
      settings = read().settings;
    } catch (error) {
      undoMigration = await migrateSettingsFor(error);
      settings = read().settings;
    }
    // The call of `writeTogether` below buffers standard output until the next turn of the event loop. Flush
    // that buffer on exit. Otherwise a forced exit would lose the last lines.
    process.once('exit', () => process.stdout.uncork());
    const emitWhileOutputIsRead: EventSink = (event) => {
      writeTogether(process.stdout);
      if (isBeingConsumed(process.stdout)) emit(event);
    };
    await withStore(
      options,
      { self, tellsDue: false, migrates: false, ...context },
      async (store, cluster) => {
        nameKeys((keyId) => storedName(store, keyId));
        // This comes first, because loading the daemon's code would already let the young generation grow.
        steerHeapGrowth();
        avoidFastCalls();
        // Load the daemon's code last, so that invalid files and a wrong passphrase are reported sooner.
        const { serve: run } = await import('../../serve/serve.js');
        await run({
          ...partyOptions({ self, cluster, emit: emitWhileOutputIsRead }, options, context),
          store,
          settings,
          read,
          becomeService(service) {
            undoMigration = () => {};
            context.becomeService(service);
          },
          version: programVersion(),
        });
      },
    );
  });
}
