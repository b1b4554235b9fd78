/**
 * Runs a program of the user: one that decides on requests, or tells people of them. It gets one line of JSON on its standard
 * input. It runs without a shell, in a process group of its own that ends with it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { checkUserProgram, type UserProgram } from '../../config/settings.js';
import { whenAborted } from '../../core/abort-signal.js';
import { MpcError } from '../../core/errors.js';
import { asciiJson } from '../../core/untrusted.js';
import { messageFields } from '../../party/one-message.js';
import { CREDENTIALS_FOLDER } from '../../storage/keystore/passphrase.js';
import { type ApprovalRequest, describeMessage, graveIn } from './approval-request.js';

/** So many bytes of a program's output are read. */
const MAX_OUTPUT = 4096;
/** How long to wait for output after a program's end: a process that has left its group may hold the pipe open. */
const OUTPUT_MILLIS = 1_000;

export type Environment = Readonly<Record<string, string | undefined>>;

/** The daemon's environment without what leads to a passphrase or to the service manager. */
function withoutSecrets(environment: Environment): Record<string, string> {
  const hidden = (name: string) => name.startsWith('ECDSA_MPC_') || HIDDEN.includes(name);
  return Object.fromEntries(
    Object.entries(environment).filter((entry): entry is [string, string] => !hidden(entry[0])),
  );
}

const HIDDEN: readonly string[] = [CREDENTIALS_FOLDER, 'NOTIFY_SOCKET'];

export interface Surroundings {
  /** Default: that of this process. What leads to a passphrase is left out. */
  readonly environment?: Environment | undefined;
  readonly signal: AbortSignal;
}

/** How a program has ended. */
export interface Ended {
  readonly status: number | null;
  readonly killedBy: string | null;
  /** Whether it was killed because it took too long. */
  readonly late: boolean;
  /** The first line that it printed, or an empty text. */
  readonly line: string;
}

/**
 * Gives `input` to the program, and waits for its end. Kills it when `signal` is aborted. Throws `FILE` when it cannot be
 * started, or when other users can change it.
 */
export async function runProgram(
  user: UserProgram,
  input: object,
  { environment = process.env, signal }: Surroundings,
): Promise<Ended> {
  // Other users may have changed it since the settings were read.
  checkUserProgram(user);
  const { program, args, folder, timeoutMillis } = user;
  const env = withoutSecrets(environment);
  const child = started(() => spawn(program, args, { cwd: folder, env, detached: true, shell: false }));
  const [output, errors] = [new FirstLine(), new FirstLine()];
  child.stdout?.on('data', (chunk: Uint8Array) => output.push(chunk)).on('error', () => {});
  child.stderr?.on('data', (chunk: Uint8Array) => errors.push(chunk)).on('error', () => {});
  // It may end without reading its input.
  child.stdin?.on('error', () => {}).end(`${asciiJson(input)}\n`);
  let late = false;
  const timer = setTimeout(() => {
    late = true;
    killGroup(child);
  }, timeoutMillis);
  const deaf = whenAborted(signal, () => killGroup(child));
  try {
    const { status, killedBy } = await endOf(child);
    return { status, killedBy, late, line: output.text || errors.text };
  } finally {
    clearTimeout(timer);
    deaf();
    for (const stream of [child.stdin, child.stdout, child.stderr]) stream?.destroy();
  }
}

/** Some failures are thrown at once, others are events of the process: see `endOf`. */
function started(spawnChild: () => ChildProcess): ChildProcess {
  try {
    return spawnChild();
  } catch (error) {
    throw notStarted(error as NodeJS.ErrnoException);
  }
}

export function inputOf(request: ApprovalRequest): object {
  const { operation, messages } = request;
  const short = operation === 'sign' ? messageFields(messages) : {};
  return { ...request, grave: graveIn(messages), messages: messages.map(describeMessage), ...short };
}

/** Waits for the end of a program and of its output, and kills what it has left running. */
function endOf(child: ChildProcess): Promise<Pick<Ended, 'status' | 'killedBy'>> {
  return new Promise((resolve, reject) => {
    child.on('error', (error: NodeJS.ErrnoException) => reject(notStarted(error)));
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

const notStarted = (cause: NodeJS.ErrnoException): MpcError =>
  new MpcError('FILE', cause.code ?? cause.message, { cause });

/** Kills a program and the processes that it has started, unless they have left its process group. */
function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The group is empty, or this system has no process groups.
    child.kill('SIGKILL');
  }
}

/** The first line of an output that is not blank, of its first {@link MAX_OUTPUT} bytes. */
export class FirstLine {
  #bytes = Buffer.alloc(0);

  push(chunk: Uint8Array): void {
    const room = MAX_OUTPUT - this.#bytes.length;
    if (room > 0) this.#bytes = Buffer.concat([this.#bytes, chunk.subarray(0, room)]);
  }

  get text(): string {
    const lines = this.#bytes.toString('utf8').split(/\r?\n/);
    return lines.find((line) => line.trim() !== '')?.trim() ?? '';
  }

  /** How many bytes are held. */
  get length(): number {
    return this.#bytes.length;
  }
}
