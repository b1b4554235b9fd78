/** Runs the `ecdsa-mpc` command as users do: through its launcher, in a separate process. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { KNOWN_IMPORTS, runReused } from './reused-processes.js';

export { beginOf, STUCK_IN } from './stuck-in.js';

export const LAUNCHER = fileURLToPath(new URL('../../../../scripts/ecdsa-mpc.js', import.meta.url));
const STORED_PRIMES_LAUNCHER = fileURLToPath(new URL('./stored-primes-launcher.js', import.meta.url));

/** The flags with which the systemd unit, the container and the pod start Node.js. */
export const SERVICE_FLAGS: readonly string[] = [
  '--disallow-code-generation-from-strings',
  '--disable-proto=delete',
  '--disable-sigusr1',
  '--no-addons',
];

const MACHINE_CAS = process.env.NODE_EXTRA_CA_CERTS;

export interface Ended {
  /** The exit status, or `null` if a signal killed the process. */
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * How long a test waits for a process to print something. The limit is generous, because the process or the
 * machine may be busy.
 */
const PRINTING_MILLIS = 5 * 60_000;

export interface Running {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  /** All of standard output so far. */
  readonly stdout: () => string;
  readonly stderr: () => string;
  /** Resolves when standard output matches. Rejects if the process exits first, or takes too long. */
  readonly prints: (pattern: RegExp) => Promise<void>;
}

export interface StartOptions extends SpawnOptions {
  /** The complete standard input. By default there is none. */
  readonly input?: string | Uint8Array;
}

/** Starts a program. */
export function start(
  program: string,
  args: readonly string[],
  { input, ...options }: StartOptions = {},
): Running {
  const child = spawn(program, args, {
    ...options,
    stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
  });
  // Ignore write errors, because the process may exit before it reads its input.
  child.stdin?.on('error', () => {}).end(input);
  const text = { stdout: '', stderr: '' };
  const watchers = new Set<() => void>();
  child.stdout?.setEncoding('utf8').on('data', (part) => {
    text.stdout += part;
    for (const watcher of watchers) watcher();
  });
  child.stderr?.setEncoding('utf8').on('data', (part) => {
    text.stderr += part;
  });
  const ended = new Promise<Ended>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (status) => resolve({ status, ...text }));
  });
  const prints = (pattern: RegExp) =>
    new Promise<void>((resolve, reject) => {
      const watcher = () => {
        if (!pattern.test(text.stdout)) return;
        watchers.delete(watcher);
        resolve();
      };
      watchers.add(watcher);
      watcher();
      const fail = (how: string) =>
        reject(new Error(`${how} without printing ${pattern}:\n${text.stdout}${text.stderr}`));
      setTimeout(() => fail(`has run for ${PRINTING_MILLIS} ms`), PRINTING_MILLIS).unref();
      void ended.then(() => fail('ended'));
    });
  return { child, ended, stdout: () => text.stdout, stderr: () => text.stderr, prints };
}

export interface CommandOptions extends StartOptions {
  /**
   * Whether the party uses stored primes instead of generating its own, which cuts the cost of a ceremony to
   * a quarter. The party must be called alice, bob, charlie or dave. This does not work with `demo`, which
   * starts its parties itself.
   */
  readonly storedPrimes?: boolean;
  /** Launcher of another build. */
  readonly launcher?: string | undefined;
}

/**
 * Returns standard error with each message on one line. ecdsa-mpc wraps a message at 80 columns if it may
 * contain text from a peer.
 */
export const unfolded = ({ stderr }: Pick<Ended, 'stderr'>): string => stderr.replaceAll('\n  > ', '');

/**
 * Returns `env` without the machine's own NODE_EXTRA_CA_CERTS, because Node.js takes a tenth of a second to
 * read that file at every start. A value that a test has set is kept.
 */
export function withoutMachineCas(env: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  const { NODE_EXTRA_CA_CERTS, ...rest } = env;
  return NODE_EXTRA_CA_CERTS === MACHINE_CAS ? rest : env;
}

/** Starts `ecdsa-mpc` with `args`. */
export function startCommand(
  args: readonly string[],
  { storedPrimes = false, launcher, ...options }: CommandOptions = {},
): Running {
  const flags = [...(args.includes('serve') ? SERVICE_FLAGS : []), ...(storedPrimes ? KNOWN_IMPORTS : [])];
  const program = launcher ?? (storedPrimes ? STORED_PRIMES_LAUNCHER : LAUNCHER);
  return start(process.execPath, [...flags, program, ...args], {
    ...options,
    env: withoutMachineCas(options.env),
  });
}

/**
 * Runs `ecdsa-mpc` with `args`, and waits until it finishes. It runs in a new process, unless the test file
 * has called `reuseProcesses`.
 */
export const command = (args: readonly string[], options: CommandOptions = {}): Promise<Ended> =>
  runReused(args, options) ?? startCommand(args, options).ended;
