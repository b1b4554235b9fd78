/**
 * The supervisor of the throw-away cluster of `ecdsa-mpc dev`. It creates the cluster's folder, and runs all
 * three daemons in its own process, so that the program is loaded and compiled only once. The daemons still
 * talk to each other over TLS. When its parent process exits, the supervisor deletes the folder and exits.
 */
import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { asMpcError, describeError, MpcError } from '../../core/errors.js';
import { terminalSafe } from '../../core/untrusted.js';
import { withHint } from '../../core/with-hint.js';
import type { Keystore } from '../../signer/storage/keystore/keystore.js';
import { runCommand } from '../endpoints/control/client.js';
import { startAnvil } from './anvil.js';
import { withChains } from './chains.js';
import { configIn, createFolder, PARTIES, socketIn } from './folder.js';
import type { PlanWithChains, SupervisorMessage } from './messages.js';
import { createKeys, writeFiles } from './provision.js';
import { enforce, sharesPolicy } from './rules.js';

/** Runs the daemon of the party of `store`, with the cluster file `config`. Its output goes to `log`. */
type Serve = (config: string, store: Keystore, log: (text: string) => void) => Promise<void>;

const START_MILLIS = 120_000;

let isEnding = false;

const sendToParent = (message: SupervisorMessage): Promise<unknown> =>
  new Promise((resolve) => process.send!(message, resolve));

/** Runs the daemon of a party. When the daemon ends, closes `store`, and throws an error with the cause. */
async function runDaemon(folder: string, store: Keystore, serve: Serve): Promise<never> {
  using _open = store;
  const log = (text: string): void => {
    try {
      appendFileSync(join(folder, `${store.party}.log`), text);
    } catch {
      // A daemon keeps running if its output fails.
    }
  };
  const cause = await serve(configIn(folder), store, log).then(
    () => 'it was stopped',
    (error) => withHint(asMpcError(error)),
  );
  log(`ecdsa-mpc: ${terminalSafe(cause)}\n`);
  throw new MpcError('UNREACHABLE', `the daemon of ${store.party} has exited (${cause})`);
}

const isConnected = (socket: string): Promise<boolean> =>
  runCommand({ socket }, 'status', {}).then(
    ({ links }) => links.every(({ up }) => up),
    () => false,
  );

async function untilAll(
  folder: string,
  exited: Promise<never>,
  isReady: (socket: string) => Promise<boolean>,
): Promise<void> {
  const deadline = performance.now() + START_MILLIS;
  for (const party of PARTIES)
    while (!(await Promise.race([exited, isReady(socketIn(folder, party))]))) {
      if (performance.now() > deadline)
        throw new MpcError('TIMEOUT', `${party} did not connect to its peers`);
      await setTimeout(50);
    }
}

async function supervise(given: PlanWithChains, serve: Serve): Promise<void> {
  process.umask(0o077);
  const folder = createFolder();
  // A write that a daemon has begun may still create a file while the folder is being deleted.
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  await sendToParent({ folder });
  // The path may have relative entries, so anvil starts before the working directory changes.
  const anvil = given.people && given.nodes === undefined ? await startAnvil(end) : undefined;
  const plan = anvil === undefined ? given : await withChains({ ...given, nodes: [anvil] });
  process.chdir(folder);
  const { url, policy, stores } = await writeFiles(folder, plan);
  const exits = stores.map((store) => runDaemon(folder, store, serve));
  const exited = Promise.race(exits);
  await untilAll(folder, exited, isConnected);
  const details = await Promise.race([exited, createKeys(folder, url, plan)]);
  // The rules come last, so that they need not allow the creation of the keys.
  if (policy !== undefined) {
    await Promise.race([exited, enforce(folder, policy)]);
    await untilAll(folder, exited, sharesPolicy);
  }
  await sendToParent({ ready: { details, plan } });
  // From here on, only the end of alice ends the cluster, because she can sign with either peer.
  await exits[0];
}

/** Exits the process. The daemons need no clean shutdown, because their state is thrown away. */
async function end(cause?: unknown): Promise<void> {
  if (isEnding) return;
  isEnding = true;
  if (cause !== undefined) await sendToParent({ error: describeError(asMpcError(cause)) });
  process.exit();
}

/** Makes this process the supervisor. It starts the cluster when its parent sends the plan. */
export function runSupervisor(serve: Serve): void {
  for (const event of ['disconnect', 'SIGINT', 'SIGTERM', 'SIGHUP']) process.on(event, () => end());
  // Without a listener, this signal would start the debugger of Node.js, which can read the shares.
  process.on('SIGUSR1', () => {});
  process.on('uncaughtException', end);
  process.once('message', (plan: PlanWithChains) => process.connected && supervise(plan, serve).catch(end));
}
