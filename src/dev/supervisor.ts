/**
 * The supervisor process of the throw-away cluster of `ecdsa-mpc dev`. It creates the cluster's folder and
 * runs the daemons. When its parent process exits, it kills the daemons and deletes the folder. `launch.ts`
 * starts this process.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { asMpcError, describeError, MpcError } from '../core/errors.js';
import { runCommand } from '../endpoints/control/client.js';
import { createFolder, PARTIES, socketIn } from './folder.js';
import type { ClusterPlan, SupervisorMessage } from './messages.js';
import { createKeys, writeFiles } from './provision.js';
import { enforce, sharesPolicy } from './rules.js';

const MAIN = fileURLToPath(new URL('../cli/main.js', import.meta.url));
/**
 * The number of attempts to start the cluster. The ports are chosen before the daemons start, so a start
 * fails if another process takes one of these ports in between.
 */
const ATTEMPTS = 3;
const START_MILLIS = 120_000;

const daemons = new Set<ChildProcess>();
let isEnding = false;

const sendToParent = (message: SupervisorMessage): Promise<unknown> =>
  new Promise((resolve) => process.send!(message, resolve));

/**
 * Runs the daemon of a party. When the daemon exits, throws an error that contains the last lines of its log.
 */
async function runDaemon(folder: string, party: string): Promise<never> {
  const path = join(folder, `${party}.log`);
  const log = openSync(path, 'w');
  const args = [MAIN, 'serve', `--self=${party}`, '--passphrase-file=passphrase'];
  // A daemon exits when its IPC channel closes. So give it a channel, to make it stop if this process dies.
  const child = spawn(process.execPath, args, { cwd: folder, stdio: ['ignore', log, log, 'ipc'] });
  closeSync(log);
  daemons.add(child);
  const [status, signal] = await once(child, 'exit').finally(() => daemons.delete(child));
  const cause = signal ?? (status && readFileSync(path, 'utf8').trim().split('\n').slice(-2).join('; '));
  throw new MpcError('UNREACHABLE', `the daemon of ${party} has exited (${cause || 'it was stopped'})`);
}

/** Kills the daemons with SIGKILL. They need no clean shutdown, because their state is thrown away. */
const killDaemons = (): Promise<unknown> =>
  Promise.all([...daemons].map((child) => child.kill('SIGKILL') && once(child, 'exit')));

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

async function supervise(plan: ClusterPlan): Promise<void> {
  process.umask(0o077);
  const folder = createFolder();
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  process.chdir(folder);
  await sendToParent({ folder });
  for (let attempt = 1; ; attempt++) {
    const { url, policy } = await writeFiles(folder, plan);
    if (isEnding) return;
    const exits = PARTIES.map((party) => runDaemon(folder, party));
    const exited = Promise.race(exits);
    try {
      await untilAll(folder, exited, isConnected);
      const ready = await Promise.race([exited, createKeys(folder, url, plan)]);
      // The rules come last, so that they need not allow the creation of the keys.
      if (policy !== undefined) {
        await Promise.race([exited, enforce(folder, policy)]);
        await untilAll(folder, exited, sharesPolicy);
      }
      await sendToParent({ ready });
    } catch (error) {
      if (attempt === ATTEMPTS || asMpcError(error).code !== 'UNREACHABLE') throw error;
      await killDaemons();
      rmSync(join(folder, 'state'), { recursive: true });
      continue;
    }
    // From here on, only the exit of alice ends the cluster. Users may stop bob or charlie to see that the
    // other two can still sign.
    return await exits[0];
  }
}

async function end(cause?: unknown): Promise<void> {
  if (isEnding) return;
  isEnding = true;
  if (cause !== undefined) await sendToParent({ error: describeError(asMpcError(cause)) });
  await killDaemons();
  process.exit();
}

for (const event of ['disconnect', 'SIGINT', 'SIGTERM', 'SIGHUP']) process.on(event, () => end());
process.on('uncaughtException', end);
process.once('message', (plan: ClusterPlan) => process.connected && supervise(plan).catch(end));
