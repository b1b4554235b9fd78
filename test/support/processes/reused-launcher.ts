/**
 * The main module of a reused process. It runs src/apps/cli/main.ts again for each command that the test sends.
 * Each command has its own arguments, working directory, environment, input and output. All commands share
 * the loaded modules and one worker thread.
 */
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { useStoredPrimes } from './stored-primes-job.js';

export interface CommandInvocation {
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  readonly storedPrimes: boolean;
  readonly input: string | Uint8Array;
  /**
   * A string that is written to standard output and standard error after the command, to mark the end of its
   * output.
   */
  readonly marker: string;
}

export interface Outcome {
  readonly status: number | null;
  /** Whether the command has left nothing running, so that the process can run another command. */
  readonly isClean: boolean;
}

const MAIN = import.meta.resolve('#src/apps/cli/main.js');
const exit = process.exit.bind(process);

/** Makes all worker pools of this process share one thread, which keeps running when a pool is destroyed. */
function shareThread(): void {
  const piscina: typeof import('piscina') = createRequire(import.meta.url)('piscina');
  const { Piscina } = piscina;
  let shared: InstanceType<typeof Piscina> | undefined;
  class SharedPiscina {
    readonly #pool: InstanceType<typeof Piscina>;
    constructor(options: ConstructorParameters<typeof Piscina>[0]) {
      shared ??= new Piscina({ ...options, maxThreads: 1 }).on('error', () => {});
      this.#pool = shared;
    }
    on(): void {}
    run(...task: Parameters<InstanceType<typeof Piscina>['run']>): Promise<unknown> {
      return this.#pool.run(...task);
    }
    async destroy(): Promise<void> {}
  }
  Object.defineProperty(piscina, 'Piscina', { value: SharedPiscina });
}

/**
 * The timers of the current command. They are cleared when it finishes, because a timer that does not keep
 * the process alive could otherwise fire during a later command.
 */
const timers: NodeJS.Timeout[] = [];

function noteTimers(): void {
  for (const name of ['setTimeout', 'setInterval'] as const) {
    const set: (act: () => void, millis?: number) => NodeJS.Timeout = globalThis[name];
    const noting = (...args: Parameters<typeof set>) => timers[timers.push(set(...args)) - 1];
    Object.assign(globalThis, { [name]: noting });
  }
}

/**
 * Returns a cleanup function, which removes all listeners that are added to `emitter` after this call. It
 * also calls the `exit` listeners among them.
 */
function listenersKept(emitter: EventEmitter): () => void {
  const listeners = () =>
    emitter.eventNames().flatMap((name) => emitter.listeners(name).map((listener) => ({ name, listener })));
  const before = new Set(listeners().map(({ listener }) => listener));
  return () => {
    for (const { name, listener } of listeners()) {
      if (before.has(listener)) continue;
      emitter.off(name, listener as () => void);
      if (name === 'exit') listener();
    }
  };
}

/**
 * The number of handles that are always open: standard output, standard error, and the IPC channel to the
 * test.
 */
const OWN_PIPES = 3;

/**
 * Whether a socket, a child process or a job still keeps this process alive. It checks repeatedly, because a
 * closed handle takes a few turns of the event loop to disappear.
 */
async function isBusy(): Promise<boolean> {
  for (let turns = 0; turns < 10; turns++) {
    await nextTurn();
    if (process.getActiveResourcesInfo().filter((kind) => kind !== 'Immediate').length <= OWN_PIPES)
      return false;
  }
  return true;
}

async function run({ args, cwd, env, storedPrimes, input, marker }: CommandInvocation): Promise<Outcome> {
  const undo = [process, process.stdout, process.stderr].map(listenersKept);
  if (storedPrimes) undo.push(useStoredPrimes(args));
  process.chdir(cwd);
  for (const name of Object.keys(process.env)) delete process.env[name];
  for (const [name, value] of Object.entries(env)) if (value !== undefined) process.env[name] = value;
  process.argv = [process.execPath, MAIN, ...args];
  Object.defineProperty(process, 'stdin', { value: new PassThrough().end(input), configurable: true });
  const status = await new Promise<number>((resolve, reject) => {
    process.exit = resolve as typeof process.exit;
    import(`${MAIN}?${marker}`).catch(reject);
  });
  for (const each of undo) each();
  for (const timer of timers.splice(0)) clearTimeout(timer);
  // main.ts unrefs the IPC channel, but this process must stay alive for the next command.
  process.channel?.ref();
  for (const stream of [process.stdout, process.stderr])
    await new Promise((done) => stream.write(marker, done));
  return { status, isClean: !(await isBusy()) };
}

shareThread();
noteTimers();
await import('./inherited-shortcuts.js');
process.on('message', async (invocation: CommandInvocation) => process.send?.(await run(invocation)));
process.on('disconnect', () => exit());
