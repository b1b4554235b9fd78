/**
 * The queue and the backoff of one webhook, be it a client's or the chat's. The queue holds only the ids of
 * the undelivered messages, and decides when each is sent.
 *
 * A failed attempt starts a pause, which doubles until a message is accepted. If the webhook is unavailable,
 * nothing is sent during the pause. If the message itself may be at fault, other messages are tried, so that
 * it cannot block the queue.
 */
import { whenAborted } from '../../../core/abort-signal.js';
import type { Clock } from '../../../core/clock.js';
import type { PostResult } from './post.js';

const FIRST_PAUSE_MILLIS = 1_000;
/** The longest pause. It bounds how long a message waits after the end of an outage. */
const MAX_PAUSE_MILLIS = 60_000;
/** A longer `Retry-After` is cut to this, so that one wrong header cannot stop the delivery for days. */
const MAX_RETRY_AFTER_MILLIS = 3_600_000;
/** The statuses that are about the server and not about the message. */
const UNAVAILABLE: readonly number[] = [408, 429, 502, 503, 504];

export interface Attempt {
  /**
   * - `accepted`: the webhook has taken the message.
   * - `dropped`: the message leaves the queue without that.
   * - `unavailable`: the webhook takes no message at present.
   * - `refused`: the webhook works, but does not take this message.
   * - `failed`: either of the last two.
   */
  readonly outcome: 'accepted' | 'dropped' | 'unavailable' | 'refused' | 'failed';
  readonly retryAfterMillis?: number | undefined;
}

/** Interprets the result of a post. `isRefusal` says which statuses are about the message alone. */
export function attemptOf(result: PostResult, isRefusal: (status: number) => boolean): Attempt {
  if (typeof result === 'string') return { outcome: 'unavailable' };
  const { status, retryAfterMillis } = result;
  if (status >= 200 && status < 300) return { outcome: 'accepted' };
  if (UNAVAILABLE.includes(status) || retryAfterMillis) return { outcome: 'unavailable', retryAfterMillis };
  return { outcome: isRefusal(status) ? 'refused' : 'failed' };
}

/** Says why a post has failed. The answer's body is left out, because it may repeat the secret URL. */
export const failureOf = (result: PostResult): string =>
  typeof result === 'string' ? result : `status ${result.status}`;

export interface DeliveryQueueOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Makes one attempt. Never rejects. */
  readonly send: (id: string) => Promise<Attempt>;
  /** Whether another attempt may start while `running` attempts are under way. By default, none may. */
  readonly hasRoom?: (running: number) => boolean;
  /** The least time between the end of an attempt and the start of the next. */
  readonly gapMillis?: number;
  /**
   * Chooses the next message, by default the first of `ids`. During a pause, `ids` has only the messages that
   * may be tried in spite of it.
   */
  readonly choose?: (ids: Iterable<string>, isPaused: boolean) => string | undefined;
}

export class DeliveryQueue {
  readonly #options: DeliveryQueueOptions;
  /** A waiting message is in one of these two sets. The suspects may have caused their own failure. */
  readonly #ordinary = new Set<string>();
  readonly #suspects = new Set<string>();
  /** The messages that are being sent, and whether each is sent again after a failure. */
  readonly #running = new Map<string, boolean>();
  /** The messages that have failed in the current pause. */
  readonly #failed = new Set<string>();
  /** The number of pauses since a message was accepted. */
  #pauses = 0;
  #pausedAt = Number.NEGATIVE_INFINITY;
  #pausedUntil = Number.NEGATIVE_INFINITY;
  /** Nothing at all is sent before this time. */
  #silentUntil = Number.NEGATIVE_INFINITY;
  #timer: Disposable | undefined;

  constructor(options: DeliveryQueueOptions) {
    this.#options = options;
    whenAborted(options.signal, () => this.#timer?.[Symbol.dispose]());
  }

  get size(): number {
    return this.#ordinary.size + this.#suspects.size + this.#running.size;
  }

  /** Adds a message, which `advance` then sends. A suspect comes after all other messages. */
  add(id: string, isSuspect = false): void {
    (isSuspect ? this.#suspects : this.#ordinary).add(id);
  }

  /** Removes a message. If it is being sent, that attempt is its last. */
  delete(id: string): void {
    for (const ids of [this.#ordinary, this.#suspects]) ids.delete(id);
    if (this.#running.has(id)) this.#running.set(id, false);
  }

  /** Ends the pause, even one that the webhook has asked for. */
  resetBackoff(): void {
    this.#pauses = 0;
    this.#pausedUntil = Number.NEGATIVE_INFINITY;
    this.#silentUntil = Number.NEGATIVE_INFINITY;
  }

  /** Starts the attempts that are due, and sets a timer for the next one. */
  advance(): void {
    const { clock, signal, hasRoom, choose = ([first]) => first } = this.#options;
    this.#timer?.[Symbol.dispose]();
    if (signal.aborted) return;
    const now = clock.millis();
    const isPaused = now < this.#pausedUntil;
    // After a pause, a single attempt finds out whether the webhook works again.
    const mayStart = (): boolean =>
      this.#running.size === 0 || (this.#pauses === 0 && hasRoom?.(this.#running.size) === true);
    while (now >= this.#silentUntil && mayStart()) {
      const id = choose(this.#candidates(isPaused), isPaused);
      if (id === undefined) break;
      void this.#run(id);
    }
    const next = now < this.#silentUntil ? this.#silentUntil : this.#pausedUntil;
    if (next > now && this.size > this.#running.size)
      this.#timer = clock.after(Math.ceil(next - now), () => this.advance());
  }

  /**
   * Yields the messages that may be sent. A pause leaves room for a second suspect, because the first may be
   * the only message that the webhook does not take.
   */
  *#candidates(isPaused: boolean): Generator<string> {
    yield* this.#ordinary;
    if (isPaused && this.#failed.size > 1) return;
    for (const id of this.#suspects) if (!isPaused || !this.#failed.has(id)) yield id;
  }

  async #run(id: string): Promise<void> {
    const { clock, send, gapMillis = 0 } = this.#options;
    const wasSuspect = this.#suspects.has(id);
    this.delete(id);
    this.#running.set(id, true);
    const attempt = await send(id);
    const { outcome } = attempt;
    const now = clock.millis();
    const isWanted = this.#running.get(id);
    this.#running.delete(id);
    this.#silentUntil = Math.max(this.#silentUntil, now + gapMillis);
    if (outcome === 'accepted') {
      this.#pauses = 0;
      this.#pausedUntil = Math.min(this.#pausedUntil, this.#pausedAt + FIRST_PAUSE_MILLIS);
    } else if (outcome !== 'dropped') {
      if (isWanted) this.add(id, wasSuspect || outcome !== 'unavailable');
      this.#backOff(id, attempt, wasSuspect, now);
    }
    this.advance();
  }

  #backOff(id: string, { outcome, retryAfterMillis = 0 }: Attempt, wasSuspect: boolean, now: number): void {
    // Further failures during a pause do not lengthen it, so attempts that run together count once.
    if (now >= this.#pausedUntil) {
      this.#pausedAt = now;
      this.#pausedUntil = now + Math.min(FIRST_PAUSE_MILLIS * 2 ** this.#pauses, MAX_PAUSE_MILLIS);
      this.#pauses += 1;
      this.#failed.clear();
    }
    this.#failed.add(id);
    // If a message that was not suspected fails right after another one, the webhook is at fault.
    if (outcome === 'unavailable' || (outcome === 'failed' && !wasSuspect && this.#failed.size > 1)) {
      const asked = now + Math.min(retryAfterMillis, MAX_RETRY_AFTER_MILLIS);
      this.#silentUntil = Math.max(this.#silentUntil, this.#pausedUntil, asked);
    }
  }
}
