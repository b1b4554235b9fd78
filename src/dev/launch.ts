/**
 * Starts a local cluster under a supervisor process. Each side cleans up if the other is killed: the supervisor when its channel
 * closes, and this process when the supervisor exits. No signal handler is installed, because this may be an application's process.
 */
import { spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { whenAborted } from '../core/abort-signal.js';
import { MpcError } from '../core/errors.js';
import type { ClusterDetails, Plan, Report } from './messages.js';

const SUPERVISOR = fileURLToPath(new URL('./supervisor.js', import.meta.url));

/** Variables that belong to the user's real cluster, or to a debugger, loader or test runner. */
const NOT_INHERITED = /^(ECDSA_MPC_|NODE_(?!EXTRA_CA_CERTS$))/;

export interface Launched {
  readonly details: ClusterDetails;
  /** Resolves with the cause when the cluster is gone. */
  readonly ended: Promise<MpcError>;
  /** Resolves when all processes and files are gone. */
  readonly stop: () => Promise<void>;
  /** Lets this process exit while the cluster runs. */
  readonly unref: () => void;
}

/** Resolves when the cluster can sign. Otherwise cleans up, and throws the cause or the reason of `signal`. */
export async function launch(plan: Plan, signal: AbortSignal | undefined): Promise<Launched> {
  signal?.throwIfAborted();
  const child = spawn(process.execPath, [SUPERVISOR], {
    // A process group of its own survives a signal to ours, and can be killed as a whole.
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
      // No process of the group is left.
    }
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
  process.once('exit', destroy);
  child.on('error', (cause) => {
    failure = new MpcError('UNREACHABLE', `the local cluster cannot start: ${cause.message}`, { cause });
  });
  const ready = new Promise<ClusterDetails>((resolve) =>
    child.on('message', (report: Report) => {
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
    const details = await Promise.race([ready, ended]);
    signal?.throwIfAborted();
    if (details instanceof MpcError) throw details;
    return { details, ended, stop, unref };
  } catch (error) {
    await stop();
    throw error;
  } finally {
    stopListening();
  }
}
