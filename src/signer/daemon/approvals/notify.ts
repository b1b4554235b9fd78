/**
 * Runs the operator's notification script (the setting `notify`). The script gets one line of JSON on its
 * standard input, which describes an event. If the event is about a request that waits for a decision, the
 * line also has the fields that an approval hook gets.
 *
 * A failing script does not delay any request. If a request stops waiting while its notification is still
 * queued, the notification is dropped.
 */

import { Semaphore } from '../../../core/condition.js';
import { asMpcError } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import type { UserProgram } from '../../config/settings.js';
import type { ApprovalRequest } from './approval-request.js';
import { inputOf, runProgram } from './program.js';

/** The maximum number of script processes that run at once. Further notifications are queued. */
const MAX_RUNNING = 4;

/**
 * The limits for all queued and running notifications together. `count` limits their number. `bytes` limits
 * the total size of the messages to sign, which the notifications keep in memory.
 */
const LIMITS = { count: 10_000, bytes: 64 * 1024 * 1024 };

export interface NotifierOptions {
  readonly failed: (reason: string) => void;
  /** Aborted when the daemon stops. */
  readonly signal: AbortSignal;
  readonly limits?: typeof LIMITS;
}

export class Notifier {
  /** The script to run. Changing it affects only notifications that are queued afterwards. */
  program: UserProgram | undefined;
  readonly #options: NotifierOptions;
  readonly #slots = new Semaphore(MAX_RUNNING);
  readonly #queued = { count: 0, bytes: 0 };
  /**
   * Whether a notification has been dropped because the queue was full. Reset when the queue is empty again.
   */
  #hasDropped = false;

  constructor(program: UserProgram | undefined, options: NotifierOptions) {
    this.program = program;
    this.#options = options;
  }

  /**
   * Queues a run of the script, if one is configured, and returns at once. `fields` returns the fields of the
   * event. The caller aborts `over` when the request stops waiting.
   */
  notify(request: ApprovalRequest | undefined, over?: AbortSignal, fields?: () => object): void {
    if (this.program === undefined) return;
    const { failed, limits = LIMITS } = this.#options;
    const queued = this.#queued;
    const bytes = (request?.messages ?? []).reduce((sum, { message }) => sum + message.length, 0);
    if (queued.count >= limits.count || queued.bytes + bytes > limits.bytes) {
      if (!this.#hasDropped)
        failed('the notify command is too slow: it is not told of further requests until it has caught up');
      this.#hasDropped = true;
      return;
    }
    queued.count += 1;
    queued.bytes += bytes;
    const input = (): object => ({ ...fields?.(), ...(request && inputOf(request)) });
    void this.#run(this.program, input, over).finally(() => {
      queued.count -= 1;
      queued.bytes -= bytes;
      if (queued.count === 0) this.#hasDropped = false;
    });
  }

  async #run(program: UserProgram, input: () => object, over: AbortSignal | undefined): Promise<void> {
    const { failed, signal } = this.#options;
    using place = await this.#slots.enter(over ?? signal).catch(() => undefined);
    if (place === undefined || signal.aborted) return;
    try {
      const { status, late, killedBy, line } = await runProgram(program, input(), { signal });
      if (status === 0 || signal.aborted) return;
      const how = late ? 'took too long' : `ended with ${killedBy ?? `status ${status}`}`;
      failed(`the notify command ${how}${line && `: ${legible(line)}`}`);
    } catch (cause) {
      if (!signal.aborted) failed(`the notify command cannot be run: ${asMpcError(cause).message}`);
    }
  }
}
