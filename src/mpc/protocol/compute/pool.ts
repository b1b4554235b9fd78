/**
 * Runs jobs on worker threads. This uses several cores, and keeps the main thread free to handle its sockets.
 */
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { Piscina } from 'piscina';
import { anyOf, whenAborted } from '../../../core/abort-signal.js';
import { arithmeticName } from '../../../core/arithmetic-choice.js';
import { asMpcError, MpcError, throwIfAborted } from '../../../core/errors.js';
import { onDemand } from '../../../core/on-demand.js';
import type { Compute } from '../session/run.js';
import { takeSecrets, wipeSecrets, withSharedSecrets } from './secrets.js';
import type { ErrorData, Outcome, Task } from './worker.js';

export class WorkerPool {
  readonly #threads: number;
  /** The thread pool, which is loaded and started with the first job. */
  #piscina: Promise<Piscina> | undefined;
  /** Aborts all running jobs when the pool closes. */
  readonly #closing = new AbortController();

  /**
   * Creates a pool of at most `threads` threads. Threads start when they are needed, and then keep running.
   */
  constructor(threads: number = availableParallelism()) {
    this.#threads = Math.max(1, threads);
  }

  readonly compute: Compute = async <I, O>(
    { module, name }: { readonly module: string; readonly name: string },
    input: I,
    { signal }: { readonly signal?: AbortSignal } = {},
  ): Promise<O> => {
    using either = anyOf(this.#closing.signal, signal);
    throwIfAborted(either.signal);
    const flag = new Int32Array(new SharedArrayBuffer(4));
    const task: Task = { module, name, input: withSharedSecrets(input), flag, arithmetic: arithmeticName() };
    // Rejects as soon as the caller cancels the job. The thread continues until the job notices.
    const abandoned = new Promise<never>((_, reject) => {
      whenAborted(either.signal, (reason) => {
        Atomics.store(flag, 0, 1);
        reject(reason);
      });
    });
    return (await Promise.race([this.#outcome(task), abandoned])) as O;
  };

  /**
   * Ends all threads at once. Running jobs reject with `INTERRUPTED`. The memory of the threads is freed, not
   * wiped.
   */
  async close(): Promise<void> {
    this.#closing.abort(new MpcError('INTERRUPTED', 'the worker threads are closing'));
    await (await this.#piscina)?.destroy();
  }

  async #outcome(task: Task): Promise<unknown> {
    const outcome = await this.#post(task);
    if ('error' in outcome) throw rebuilt(outcome.error);
    if (Atomics.load(task.flag, 0) !== 0) wipeSecrets(outcome.output);
    return takeSecrets(outcome.output);
  }

  async #post(task: Task): Promise<Outcome> {
    this.#piscina ??= startPiscina(this.#threads);
    try {
      const piscina = await this.#piscina;
      throwIfAborted(this.#closing.signal);
      return (await piscina.run(task)) as Outcome;
    } catch (error) {
      throw asMpcError(error);
    } finally {
      // The thread has wiped the secrets, unless it never got them.
      wipeSecrets(task.input);
    }
  }
}

const loadPiscina = onDemand('always', () => import('piscina'));

async function startPiscina(maxThreads: number): Promise<Piscina> {
  const { Piscina } = await loadPiscina();
  const filename = fileURLToPath(new URL('./entry.cjs', import.meta.url));
  // Keep at least one thread, so that piscina replaces a thread that dies while jobs are queued.
  const piscina = new Piscina({
    filename,
    minThreads: 1,
    maxThreads,
    idleTimeout: Number.POSITIVE_INFINITY,
    recordTiming: false,
    // Jobs keep almost nothing, and Node.js 24 would let each thread's young generation grow to 128 MB.
    resourceLimits: { maxYoungGenerationSizeMb: 12 },
    // With atomics enabled, idle threads block in `Atomics.wait`. On Node.js 24 such a thread may not notice
    // that it should exit, and the process would wait for it for ever.
    atomics: 'disabled',
  });
  // If a thread dies during a job, that job rejects. An idle thread that dies affects nothing.
  piscina.on('error', () => {});
  return piscina;
}

const rebuilt = ({ code, message, hint, culprits, stack }: ErrorData): MpcError =>
  new MpcError(code, message, { hint, culprits, cause: stack });
