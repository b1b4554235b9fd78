/**
 * Entry point of the supervisor process of a throw-away cluster; see `src/apps/dev/launch.ts`. It runs each
 * daemon with the default options of `ecdsa-mpc serve`, and with the same output.
 */

import { WorkerPool } from '../../mpc/protocol/compute/pool.js';
import { storedName } from '../../signer/party/choose-key.js';
import { runSupervisor } from '../dev/supervisor.js';
import { BriefNarrator } from './brief-narrator.js';
import { avoidFastCalls } from './fast-calls.js';
import { steerHeapGrowth } from './heap-growth.js';
import type { CommandContext, SharedOptions } from './options.js';
import { createLogger, partyOptions } from './party-command.js';
import { readFiles } from './party-files.js';
import { humanSink } from './ui.js';
import { programVersion } from './version.js';

/** The daemons share their worker threads, because each thread loads and compiles the protocols anew. */
const { compute } = new WorkerPool();

steerHeapGrowth();
avoidFastCalls();
runSupervisor(async (config, store, log) => {
  const self = store.party;
  const options: SharedOptions = { config, logLevel: 'warn' };
  // Nothing stops a single daemon. All three end with the process.
  const context: CommandContext = { signal: new AbortController().signal, becomeService: () => {} };
  const read = () => readFiles(options, self);
  const { cluster, settings } = read();
  const emit = humanSink(self, { write: log }, new BriefNarrator(self, (keyId) => storedName(store, keyId)));
  const { serve } = await import('../serve/serve.js');
  await serve({
    ...partyOptions({ self, cluster, emit }, options, context),
    logger: createLogger(self, options.logLevel, (_severity, line) => log(`${line}\n`)),
    compute,
    store,
    settings,
    read,
    becomeService: context.becomeService,
    version: programVersion(),
  });
});
