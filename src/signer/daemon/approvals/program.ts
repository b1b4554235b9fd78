/**
 * Runs an executable that the operator has configured: the approval hook, or the notification script (the
 * setting `notify`). The executable gets one line of JSON on its standard input. It runs without a shell, in
 * its own process group. The whole group is killed when the executable exits.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { whenAborted } from '../../../core/abort-signal.js';
import { MpcError } from '../../../core/errors.js';
import { asciiJson } from '../../../core/untrusted.js';
import { checkUserProgram, type UserProgram } from '../../config/settings.js';
import { CREDENTIALS_FOLDER } from '../../storage/keystore/passphrase.js';
import { type ApprovalRequest, describeMessage, riskFlagsIn } from './approval-request.js';

/** The number of bytes of a program's output that are kept. The rest is discarded. */
const MAX_OUTPUT = 4096;
/**
 * How long to wait for more output after the program has exited. The wait must be limited, because a child
 * process that has left the process group may keep the pipe open.
 */
const OUTPUT_MILLIS = 1_000;

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the environment without the variables that give access to the daemon's passphrase, or to the
 * service manager (systemd).
 */
function withoutSecrets(environment: Environment): Record<string, string> {
  const hidden = (name: string) => name.startsWith('ECDSA_MPC_') || HIDDEN.includes(name);
  return Object.fromEntries(
    Object.entries(environment).filter((entry): entry is [string, string] => !hidden(entry[0])),
  );
}

const HIDDEN: readonly string[] = [CREDENTIALS_FOLDER, 'NOTIFY_SOCKET'];

export interface ProgramOptions {
  /**
   * The program's environment. Defaults to that of this process. Variables that give access to a passphrase
   * are removed.
   */
  readonly environment?: Environment | undefined;
  readonly signal: AbortSignal;
}

export interface ProgramResult {
  readonly status: number | null;
  readonly killedBy: string | null;
  /** Whether the program was killed because it took too long. */
  readonly late: boolean;
  /** The first non-blank line that the program printed, or an empty string. */
  readonly line: string;
}

/**
 * Runs the program with `input`, and waits until it exits. Kills the program if `signal` is aborted. Throws
 * `FILE` if the program cannot be started, or if other users of this machine can modify it.
 */
export async function runProgram(
  userProgram: UserProgram,
  input: object,
  { environment = process.env, signal }: ProgramOptions,
): Promise<ProgramResult> {
  // Check the file permissions again, because they may have changed since the settings were read.
  checkUserProgram(userProgram);
  const { program, args, folder, timeoutMillis } = userProgram;
  const env = withoutSecrets(environment);
  const child = spawnOrThrow(() => spawn(program, args, { cwd: folder, env, detached: true, shell: false }));
  const output = new FirstLine();
  const errors = new FirstLine();
  child.stdout?.on('data', (chunk: Uint8Array) => output.push(chunk)).on('error', () => {});
  child.stderr?.on('data', (chunk: Uint8Array) => errors.push(chunk)).on('error', () => {});
  // Ignore write errors, because the program may exit without reading its input.
  child.stdin?.on('error', () => {}).end(`${asciiJson(input)}\n`);
  let late = false;
  const timer = setTimeout(() => {
    late = true;
    killGroup(child);
  }, timeoutMillis);
  const stopListening = whenAborted(signal, () => killGroup(child));
  try {
    const { status, killedBy } = await waitForExit(child);
    return { status, killedBy, late, line: output.text || errors.text };
  } finally {
    clearTimeout(timer);
    stopListening();
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream?.destroy();
  }
}

/**
 * Spawns the child process, and converts a synchronous failure to a `FILE` error. Other spawn failures arrive
 * as `error` events, which `waitForExit` handles.
 */
function spawnOrThrow(spawnChild: () => ChildProcess): ChildProcess {
  try {
    return spawnChild();
  } catch (error) {
    throw spawnError(error as NodeJS.ErrnoException);
  }
}

export function inputOf(request: ApprovalRequest): object {
  const { messages } = request;
  const described = messages.map((decoded) => ({ ...describeMessage(decoded), payment: decoded.payment }));
  return { ...request, grave: riskFlagsIn(messages), messages: described };
}

/**
 * Waits until the program has exited and its output is closed. Kills any processes that remain in its process
 * group.
 */
function waitForExit(child: ChildProcess): Promise<Pick<ProgramResult, 'status' | 'killedBy'>> {
  return new Promise((resolve, reject) => {
    child.on('error', (error: NodeJS.ErrnoException) => reject(spawnError(error)));
    child.once('exit', (status, killedBy) => {
      killGroup(child);
      const timer = setTimeout(() => resolve({ status, killedBy }), OUTPUT_MILLIS);
      child.once('close', () => {
        clearTimeout(timer);
        resolve({ status, killedBy });
      });
    });
  });
}

const spawnError = (cause: NodeJS.ErrnoException): MpcError =>
  new MpcError('FILE', cause.code ?? cause.message, { cause });

/**
 * Kills the program's process group. This ends the program and all its child processes that are still in the
 * group.
 */
function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The group is empty, or this system has no process groups.
    child.kill('SIGKILL');
  }
}

/** Collects up to {@link MAX_OUTPUT} bytes of a program's output, and provides the first non-blank line. */
export class FirstLine {
  #bytes = Buffer.alloc(0);

  push(chunk: Uint8Array): void {
    const remaining = MAX_OUTPUT - this.#bytes.length;
    if (remaining > 0) this.#bytes = Buffer.concat([this.#bytes, chunk.subarray(0, remaining)]);
  }

  get text(): string {
    const lines = this.#bytes.toString('utf8').split(/\r?\n/);
    return lines.find((line) => line.trim() !== '')?.trim() ?? '';
  }
}
