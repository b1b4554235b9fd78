/** Helpers for abort signals. */
import { platform } from '#platform';
import { asMpcError, type MpcError } from './errors.js';

/**
 * Calls `act` with the reason when `signal` is aborted. If the signal is already aborted, `act` is called
 * immediately. Returns a function that removes the listener.
 *
 * This function also turns off Node's warning about too many listeners on `signal`. Many listeners are normal
 * here, because every protocol session and every running job adds one.
 */
export function whenAborted(signal: AbortSignal | undefined, act: (reason: MpcError) => void): () => void {
  if (!signal) return () => {};
  const listener = () => act(asMpcError(signal.reason));
  if (signal.aborted) {
    listener();
    return () => {};
  }
  platform.allowManyListeners(signal);
  signal.addEventListener('abort', listener, { once: true });
  return () => signal.removeEventListener('abort', listener);
}

export interface CombinedSignal extends Disposable {
  readonly signal: AbortSignal;
  /** Aborts the combined signal, but none of its sources. */
  readonly abort: (reason: MpcError) => void;
}

/**
 * Returns a signal that is aborted as soon as any of `sources` is aborted, with the same reason. Disposing
 * the result removes its listeners from the sources. `AbortSignal.any` offers no such clean-up. A source may
 * live for months, so leftover listeners would pile up on it.
 */
export function anyOf(...sources: readonly (AbortSignal | undefined)[]): CombinedSignal {
  const controller = new AbortController();
  const abort = (reason: MpcError): void => controller.abort(reason);
  const stops = sources.map((source) => whenAborted(source, abort));
  return {
    signal: controller.signal,
    abort,
    [Symbol.dispose]: () => {
      for (const stop of stops) stop();
    },
  };
}
