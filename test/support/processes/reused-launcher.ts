/**
 * The program of a reused process: runs src/cli/main.ts anew for each order. Each command has its own
 * arguments, folder, environment, input and output. The commands share the loaded modules and one worker
 * thread.
 */
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { useStoredPrimes } from './stored-primes-job.js';

export interface Order {
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  readonly storedPrimes: boolean;
  readonly input: string | Uint8Array;
  /** Follows the command's output, on standard output and on standard error. */
  readonly marker: string;
}

export interface Outcome {
  readonly status: number | null;
  /** Whether the command has left nothing running, so that the process can take another order. */
  readonly isClean: boolean;
}

const MAIN = import.meta.resolve('#src/cli/main.js');
const exit = process.exit.bind(process);

/** Has all pools of this process use the same thread, which outlives them. */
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
 * The timers of the present command. Some do not keep a process alive, and would go off during a later
 * command.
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
 * Returns a function that removes the listeners which `emitter` gets from now on, and calls those of `exit`.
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

/** Standard output, standard error, and the channel to the test. */
const OWN_PIPES = 3;

/**
 * Whether a socket, a process or a job still keeps this process alive. What has been closed takes some turns
 * to go.
 */
async function isBusy(): Promise<boolean> {
  for (let turns = 0; turns < 10; turns++) {
    await nextTurn();
    if (process.getActiveResourcesInfo().filter((kind) => kind !== 'Immediate').length <= OWN_PIPES)
      return false;
  }
  return true;
}

async function run({ args, cwd, env, storedPrimes, input, marker }: Order): Promise<Outcome> {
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
  // main.ts lets go of the channel.
  process.channel?.ref();
  for (const stream of [process.stdout, process.stderr])
    await new Promise((done) => stream.write(marker, done));
  return { status, isClean: !(await isBusy()) };
}

shareThread();
noteTimers();
// Set by ../shortcuts.ts.
if (process.env.ECDSA_MPC_TEST_OPEN_TRANSFERS !== undefined) await import('../shortcuts.js');
process.on('message', async (order: Order) => process.send?.(await run(order)));
process.on('disconnect', () => exit());
