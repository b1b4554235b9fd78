/** Enforces the time limits that a caller can set on a call: `timeout` and `connectTimeout`. */
import type { z } from 'zod';
import { anyOf, type CombinedSignal } from '../../../core/abort-signal.js';
import { formatDuration } from '../../../core/duration.js';
import { MpcError } from '../../../core/errors.js';
import type { limitsSchema } from '../../api/durable-schemas.js';
import type { DaemonContext } from '../../daemon/context.js';
import type { OwnRequest } from '../../daemon/requests/own-request.js';
import { disconnectedText, notDone } from '../../daemon/requests/request-errors.js';
import type { ServiceParts } from '../parts.js';

type TimeLimitContext = Pick<DaemonContext, 'self' | 'clock' | 'isUp' | 'otherVersionOf'>;

export class TimeLimits implements Disposable {
  /** Aborted when the caller's signal is aborted, or when a time limit expires. */
  readonly signal: AbortSignal;
  #combinedSignal: CombinedSignal | undefined;
  readonly #timers: Disposable[] = [];
  #own: OwnRequest | undefined;

  constructor(
    { timeout, connectTimeout }: z.output<typeof limitsSchema>,
    signal: AbortSignal,
    { context, daemon }: Pick<ServiceParts, 'context' | 'daemon'>,
  ) {
    this.#combinedSignal = timeout === undefined && connectTimeout === undefined ? undefined : anyOf(signal);
    this.signal = this.#combinedSignal?.signal ?? signal;
    for (const [millis, errorOf] of [
      [connectTimeout, connectTimeoutError],
      [timeout, notDone],
    ] as const) {
      if (millis === undefined) continue;
      const giveUp = (): void => {
        const error = errorOf(formatDuration(millis), this.#own, context);
        if (error === undefined) return;
        // Aborting `signal` would not end a durable request, because such a request ignores its caller's
        // signal. So tell the daemon directly to end it.
        if (this.#own?.isDurable) daemon.initiator.giveUp(this.#own.request.id, error);
        else this.#combinedSignal?.abort(error);
      };
      this.#timers.push(context.clock.after(millis, giveUp));
    }
  }

  /**
   * Attaches the limits to the request `own`, so that a timeout error can name the parties that the request
   * waits for.
   *
   * Returns a function that stops the timers, or undefined if there are none. Call that function when the
   * request has ended. After `watch`, disposing of this object does not stop the timers.
   */
  watch(own: OwnRequest): (() => void) | undefined {
    this.#own = own;
    if (own.isDurable) {
      // Stop listening to the caller's signal. A durable request can outlive its caller by days. The link to
      // the signal would keep the caller's closed connection in memory for all that time.
      this.#combinedSignal?.[Symbol.dispose]();
      this.#combinedSignal = undefined;
    }
    return this.#timers.length === 0 ? undefined : () => this.#end();
  }

  [Symbol.dispose](): void {
    if (this.#own === undefined) this.#end();
  }

  #end(): void {
    for (const timer of this.#timers) timer[Symbol.dispose]();
    this.#combinedSignal?.[Symbol.dispose]();
  }
}

function connectTimeoutError(
  time: string,
  own: OwnRequest | undefined,
  context: TimeLimitContext,
): MpcError | undefined {
  const missing = own?.peers.filter((name) => !context.isUp(name)) ?? [];
  if (missing.length === 0) return undefined;
  return new MpcError(
    'UNREACHABLE',
    `no connection to ${disconnectedText(missing, context)} within ${time}`,
    {
      hint: 'see why: ecdsa-mpc status; or wait longer with --connect-timeout',
      culprits: missing,
    },
  );
}
