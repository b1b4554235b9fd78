/** The time limits that a user gives with an order: `timeout` and `connectTimeout`. */
import type { z } from 'zod';
import { anyOf, type CombinedSignal } from '../core/abort-signal.js';
import { formatDuration } from '../core/duration.js';
import { MpcError } from '../core/errors.js';
import type { DaemonContext } from '../daemon/context.js';
import type { OwnRequest } from '../daemon/requests/own-request.js';
import { notDone } from '../daemon/requests/request-errors.js';
import type { limitsSchema } from './lasting-schemas.js';
import type { ServiceParts } from './parts.js';

type Context = Pick<DaemonContext, 'self' | 'clock' | 'isUp'>;

export class TimeLimits implements Disposable {
  /** Aborted with the user's signal, and when a limit is over. */
  readonly signal: AbortSignal;
  #ending: CombinedSignal | undefined;
  readonly #timers: Disposable[] = [];
  #own: OwnRequest | undefined;

  /** The time runs from now. */
  constructor(
    { timeout, connectTimeout }: z.output<typeof limitsSchema>,
    signal: AbortSignal,
    { context, daemon }: Pick<ServiceParts, 'context' | 'daemon'>,
  ) {
    this.#ending = timeout === undefined && connectTimeout === undefined ? undefined : anyOf(signal);
    this.signal = this.#ending?.signal ?? signal;
    for (const [millis, errorOf] of [
      [connectTimeout, unconnected],
      [timeout, notDone],
    ] as const) {
      if (millis === undefined) continue;
      const giveUp = (): void => {
        const error = errorOf(formatDuration(millis), this.#own, context);
        if (error === undefined) return;
        // No signal ends a lasting request.
        if (this.#own?.lasts) daemon.initiator.giveUp(this.#own.request.id, error);
        else this.#ending?.abort(error);
      };
      this.#timers.push(context.clock.after(millis, giveUp));
    }
  }

  /** From now on the errors name the parties that `own` waits for, and only the returned function ends the limits. */
  watch(own: OwnRequest): (() => void) | undefined {
    this.#own = own;
    if (own.lasts) {
      // The user's signal may hold a connection.
      this.#ending?.[Symbol.dispose]();
      this.#ending = undefined;
    }
    return this.#timers.length === 0 ? undefined : () => this.#end();
  }

  [Symbol.dispose](): void {
    if (this.#own === undefined) this.#end();
  }

  #end(): void {
    for (const timer of this.#timers) timer[Symbol.dispose]();
    this.#ending?.[Symbol.dispose]();
  }
}

function unconnected(time: string, own: OwnRequest | undefined, { isUp }: Context): MpcError | undefined {
  const missing = own?.peers.filter((name) => !isUp(name)) ?? [];
  if (missing.length === 0) return undefined;
  return new MpcError('UNREACHABLE', `no connection to ${missing.join(', ')} within ${time}`, {
    hint: 'see why: ecdsa-mpc status; or wait longer with --connect-timeout',
    culprits: missing,
  });
}
