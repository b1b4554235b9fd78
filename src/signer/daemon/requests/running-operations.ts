/** Tracks the running operations and their progress, for the command `ecdsa-mpc status`. */

import type { Clock } from '../../../core/clock.js';
import { Condition } from '../../../core/condition.js';
import type { Progress } from '../../../mpc/protocol/session/run.js';

export interface RunningOperation {
  readonly id: string;
  readonly operation: string;
  readonly key?: string | undefined;
  readonly since: Date;
  readonly stage: string;
  readonly done: number;
  readonly total: number;
}

export class RunningOperations {
  readonly #running = new Set<RunningOperation>();

  readonly #condition = new Condition();
  readonly #clock: Clock;
  readonly #took: (operation: string, millis: number) => void;

  /** `took` is called with the duration of each operation when it ends. */
  constructor(clock: Clock, took: (operation: string, millis: number) => void = () => {}) {
    this.#clock = clock;
    this.#took = took;
  }

  /** Resolves when no operation is running. If `signal` is aborted first, rejects with its reason. */
  ended(signal: AbortSignal): Promise<void> {
    return this.#condition.until(() => this.isIdle, signal);
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  list(): readonly RunningOperation[] {
    return Array.from(this.#running, (entry) => ({ ...entry }));
  }

  /**
   * Lists an operation as running until the returned object is disposed. Call that object's `progress` to
   * report how far the operation has come.
   */
  enter({
    id,
    operation,
    key,
  }: Pick<RunningOperation, 'id' | 'operation' | 'key'>): Disposable & { readonly progress: Progress } {
    const entry = { id, operation, key, since: this.#clock.now(), stage: 'beginning', done: 0, total: 1 };
    const began = this.#clock.millis();
    this.#running.add(entry);
    return {
      progress: (stage, done, total) => void Object.assign(entry, { stage, done, total }),
      [Symbol.dispose]: () => {
        this.#running.delete(entry);
        this.#condition.changed();
        this.#took(operation, this.#clock.millis() - began);
      },
    };
  }
}
