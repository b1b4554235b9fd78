/**
 * Reuses processes to run one command after another. Loading ecdsa-mpc takes half a second, and starting its
 * worker threads takes as long again. Most commands need far less time than that.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { after } from 'node:test';
import { TORTURE } from '../torture.js';
import type { CommandOptions, Ended } from './command.js';
import type { CommandInvocation, Outcome } from './reused-launcher.js';

const REUSED_LAUNCHER = new URL('./reused-launcher.js', import.meta.url);

export const KNOWN_IMPORTS: readonly string[] = TORTURE
  ? []
  : [`--import=${new URL('./known-imports.js', import.meta.url).href}`];

let isReusing = false;
const alive = new Set<ChildProcess>();
const idle: ChildProcess[] = [];

/**
 * Makes `command` and `DaemonProcesses.run` reuse processes for the rest of the test file. Call it at the top
 * of a file that tests what commands do, and not how their processes behave. A torture run still starts a new
 * process for each command.
 */
export function reuseProcesses(): void {
  isReusing = !TORTURE;
  after(async () => {
    isReusing = false;
    await Promise.all([...alive].map(end));
  });
}

/**
 * Runs a command in a reused process. Returns undefined if the test file does not reuse processes, or if
 * `options` require a new process.
 */
export function runReused(args: readonly string[], options: CommandOptions): Promise<Ended> | undefined {
  const { cwd = process.cwd(), env = process.env, storedPrimes = false, input = '', ...others } = options;
  const isSpecial =
    Object.values(others).some((value) => value !== undefined) ||
    Object.keys(env).some((name) => name.startsWith('NODE_') && env[name] !== process.env[name]);
  if (!isReusing || isSpecial) return undefined;
  const invocation = { args, cwd: String(cwd), env: { ...env }, storedPrimes, input, marker: randomUUID() };
  return run(idle.pop() ?? launch(), invocation);
}

function launch(): ChildProcess {
  const child = fork(REUSED_LAUNCHER, {
    execArgv: [...KNOWN_IMPORTS],
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    serialization: 'advanced',
  });
  alive.add(child);
  child.once('close', () => alive.delete(child));
  return child;
}

async function end(child: ChildProcess): Promise<void> {
  if (!alive.has(child)) return;
  const closed = once(child, 'close');
  child.kill('SIGKILL');
  await closed;
}

async function run(child: ChildProcess, invocation: CommandInvocation): Promise<Ended> {
  const [stdout, stderr, { status, isClean }] = await Promise.all([
    textBefore(invocation.marker, child.stdout!),
    textBefore(invocation.marker, child.stderr!),
    outcomeOf(child, invocation),
  ]);
  if (isClean) idle.push(child);
  else await end(child);
  return { status, stdout, stderr };
}

/** Sends a command to the process, and waits until the command has finished or the process has exited. */
function outcomeOf(child: ChildProcess, invocation: CommandInvocation): Promise<Outcome> {
  return new Promise((resolve) => {
    const died = (status: number | null) => resolve({ status, isClean: false });
    child.once('exit', died).once('message', (outcome: Outcome) => {
      child.off('exit', died);
      resolve(outcome);
    });
    child.send(invocation);
  });
}

/** The text of `stream` up to `marker`, or up to its end. */
function textBefore(marker: string, stream: Readable): Promise<string> {
  return new Promise((resolve) => {
    let text = '';
    const finish = (length?: number) => {
      stream.off('data', take).off('end', finish);
      resolve(text.slice(0, length));
    };
    const take = (part: string) => {
      const searched = Math.max(0, text.length - marker.length);
      text += part;
      const at = text.indexOf(marker, searched);
      if (at >= 0) finish(at);
    };
    stream.setEncoding('utf8').on('data', take).on('end', finish);
  });
}
