/**
 * Starts a local cluster. This process spawns a supervisor process, which runs the daemons. If either process
 * is killed, the other one deletes the cluster's files, and the daemons end. This file installs no signal
 * handlers, because it may run inside an application's process.
 *
 * This folder implements the throw-away cluster of `ecdsa-mpc dev` and `ecdsa-mpc/testing`.
 */
import { spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { whenAborted } from '../../core/abort-signal.js';
import { MpcError } from '../../core/errors.js';
import type { PlanWithChains, ReadyCluster, SupervisorMessage } from './messages.js';

const SUPERVISOR = fileURLToPath(new URL('../cli/dev-main.js', import.meta.url));

/**
 * The number of attempts to start the cluster. The ports are chosen before the daemons start, so a start
 * fails if another process takes one of these ports in between.
 */
const ATTEMPTS = 3;

/**
 * The environment variables that the local cluster does not inherit, because they are meant for the user's
 * real cluster, or for a debugger, loader or test runner.
 */
const NOT_INHERITED = /^(ECDSA_MPC_|NODE_(?!EXTRA_CA_CERTS$))/;

export interface RunningCluster extends ReadyCluster {
  /** Resolves when the cluster has exited, with an error that says why. */
  readonly ended: Promise<MpcError>;
  /** Stops the cluster. Resolves when its process has exited and its files are deleted. */
  readonly stop: () => Promise<void>;
  /** Lets this process exit while the cluster runs. */
  readonly unref: () => void;
}

/**
 * Starts the cluster, and resolves when it can sign. If the start fails or `signal` is aborted, cleans up and
 * throws the error or the abort reason.
 */
export const launch = (plan: PlanWithChains, signal: AbortSignal | undefined): Promise<RunningCluster> =>
  tryLaunch(plan, signal, ATTEMPTS);

async function tryLaunch(
  plan: PlanWithChains,
  signal: AbortSignal | undefined,
  attempts: number,
): Promise<RunningCluster> {
  signal?.throwIfAborted();
  const child = spawn(process.execPath, [SUPERVISOR], {
    // Give the supervisor its own process group, so that Ctrl-C in the terminal does not reach it. One
    // signal to that group also kills the processes that the daemons have started.
    detached: true,
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !NOT_INHERITED.test(name))),
  });
  let folder: string | undefined;
  let failure: MpcError | undefined;
  const destroy = (): void => {
    if (folder === undefined) return;
    try {
      process.kill(-child.pid!, 'SIGKILL');
    } catch {
      // All processes of the group have already exited.
    }
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
  process.once('exit', destroy);
  child.on('error', (cause) => {
    failure = new MpcError('UNREACHABLE', `the local cluster cannot start: ${cause.message}`, { cause });
  });
  const ready = new Promise<ReadyCluster>((resolve) =>
    child.on('message', (report: SupervisorMessage) => {
      if ('folder' in report) folder = report.folder;
      else if ('ready' in report) resolve(report.ready);
      else failure = new MpcError(report.error.code, report.error.message, report.error);
    }),
  );
  const ended = new Promise((resolve) => child.once('close', resolve)).then(() => {
    process.off('exit', destroy);
    destroy();
    const how = child.signalCode ?? `status ${child.exitCode}`;
    return failure ?? new MpcError('UNREACHABLE', `the local cluster has exited (${how})`);
  });
  const stop = async (): Promise<void> => {
    child.ref();
    child.channel?.ref();
    child.kill();
    await ended;
  };
  const unref = (): void => {
    child.unref();
    child.channel?.unref();
  };
  const stopListening = whenAborted(signal, () => child.kill());
  try {
    child.send(plan, () => {});
    const started = await Promise.race([ready, ended]);
    signal?.throwIfAborted();
    if (started instanceof MpcError) throw started;
    return { ...started, ended, stop, unref };
  } catch (error) {
    await stop();
    // A supervisor that was killed reports no failure, and is not started again.
    if (attempts === 1 || failure?.code !== 'UNREACHABLE') throw error;
  } finally {
    stopListening();
  }
  return await tryLaunch(plan, signal, attempts - 1);
}
