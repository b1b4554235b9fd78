/**
 * Runs the `notify` script. It gets the fields of an event, and a waiting request as an approval hook does, in one
 * line of JSON on its standard input. A failure holds up nothing. Of a request that has
 * stopped waiting before its turn, nobody is told.
 */
import type { UserProgram } from '../../config/settings.js';
import { Semaphore } from '../../core/condition.js';
import { asMpcError } from '../../core/errors.js';
import { legible } from '../../core/untrusted.js';
import type { ApprovalRequest } from './approval-request.js';
import { inputOf, runProgram } from './program.js';

/** How many run at a time. The others wait: a request waits longer. */
const MAX_RUNNING = 4;

/** Most requests that the program is still to be told of, and most bytes of their messages. */
const LIMITS = { count: 10_000, bytes: 64 * 1024 * 1024 };

export interface NotifierOptions {
  /** Called with the reason why people were not notified. */
  readonly failed: (reason: string) => void;
  /** Aborted when the daemon ends. */
  readonly signal: AbortSignal;
  readonly limits?: typeof LIMITS;
}

export class Notifier {
  /** A change is for requests that come later. */
  program: UserProgram | undefined;
  readonly #options: NotifierOptions;
  readonly #places = new Semaphore(MAX_RUNNING);
  readonly #queued = { count: 0, bytes: 0 };
  /** Whether a request was left out since the queue was empty. */
  #isBehind = false;

  constructor(program: UserProgram | undefined, options: NotifierOptions) {
    this.program = program;
    this.#options = options;
  }

  /** Runs the program, if there is one. Returns at once. `over` is aborted when the request has stopped waiting. */
  tell(request: ApprovalRequest | undefined, over?: AbortSignal, fields?: () => object): void {
    if (this.program === undefined) return;
    const { failed, limits = LIMITS } = this.#options;
    const queued = this.#queued;
    const bytes = (request?.messages ?? []).reduce((sum, { message }) => sum + message.length, 0);
    if (queued.count >= limits.count || queued.bytes + bytes > limits.bytes) {
      if (!this.#isBehind)
        failed('the program is too slow: it is not told of further requests until it has caught up');
      this.#isBehind = true;
      return;
    }
    queued.count += 1;
    queued.bytes += bytes;
    const input = (): object => ({ ...fields?.(), ...(request && inputOf(request)) });
    void this.#run(this.program, input, over).finally(() => {
      queued.count -= 1;
      queued.bytes -= bytes;
      if (queued.count === 0) this.#isBehind = false;
    });
  }

  async #run(program: UserProgram, input: () => object, over: AbortSignal | undefined): Promise<void> {
    const { failed, signal } = this.#options;
    using place = await this.#places.enter(over ?? signal).catch(() => undefined);
    if (place === undefined || signal.aborted) return;
    try {
      const { status, late, killedBy, line } = await runProgram(program, input(), { signal });
      if (status === 0 || signal.aborted) return;
      const how = late ? 'took too long' : `ended with ${killedBy ?? `status ${status}`}`;
      failed(`the program ${how}${line && `: ${legible(line)}`}`);
    } catch (cause) {
      if (!signal.aborted) failed(`the program cannot be run: ${asMpcError(cause).message}`);
    }
  }
}
