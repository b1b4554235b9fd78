/**
 * The queue of undelivered chat notifications for one event type. Each type has its own queue, so that a
 * burst of requests cannot delay the notification of a freeze.
 *
 * If the queue is full, further messages are dropped. A "summary" message later says how many were dropped.
 */
import { type Clock, pause } from '../../core/clock.js';
import { RetrySchedule } from '../webhooks/backlog.js';

export const MAX_QUEUED = 50;
export const GIVE_UP_MILLIS = 24 * 3_600_000;
/** The pause between posts. Slack accepts about one message a second. */
const PAUSE_MILLIS = 1_000;

export interface QueuedNotification {
  readonly id: string;
  /** When the event occurred, milliseconds since 1970. */
  readonly at: number;
  readonly body: () => string;
  /**
   * Called when the message leaves the queue because it was delivered, or because it was still undelivered
   * after `GIVE_UP_MILLIS`. Also called if the message is dropped because the queue is full.
   */
  readonly done: () => void;
}

export interface NotificationQueueOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Posts a message. Resolves to true if no further attempt is needed. Never rejects. */
  readonly send: (message: QueuedNotification) => Promise<boolean>;
  /** Creates the summary message that replaces `omitted` dropped messages. */
  readonly summary: (omitted: number) => QueuedNotification;
}

export class NotificationQueue {
  readonly #options: NotificationQueueOptions;
  readonly #messages = new Map<string, QueuedNotification>();
  readonly #backlog = new RetrySchedule();
  #omitted = 0;
  #isRunning = false;
  #timer: Disposable | undefined;

  constructor(options: NotificationQueueOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => this.#timer?.[Symbol.dispose](), { once: true });
  }

  get size(): number {
    return this.#messages.size;
  }

  /**
   * Adds a message and returns whether it was queued. After an overflow, new messages are dropped and counted
   * (`#omitted`) until `#next` has queued the summary.
   */
  add(message: QueuedNotification): boolean {
    if (this.size >= MAX_QUEUED || this.#omitted > 0) {
      this.#omitted += 1;
      message.done();
      return false;
    }
    this.#messages.set(message.id, message);
    this.retry([message.id]);
    return true;
  }

  delete(id: string): void {
    this.#backlog.delete(id);
    if (this.#messages.delete(id)) this.retry([]);
  }

  /** Makes the messages `ids` (default: all) due immediately, and starts sending. */
  retry(ids: Iterable<string> = this.#messages.keys()): void {
    for (const id of ids) {
      this.#backlog.delete(id);
      this.#backlog.add(id);
    }
    // The promise rejects when the daemon stops, which is not an error.
    if (!this.#isRunning) this.#run().catch(() => {});
  }

  async #run(): Promise<void> {
    const { clock, signal, send } = this.#options;
    this.#isRunning = true;
    this.#timer?.[Symbol.dispose]();
    // Let the caller's code finish before sending anything, because the caller may be in the middle of a
    // state change.
    await pause(clock, 0, signal);
    for (let message = this.#next(); message !== undefined; message = this.#next()) {
      const isDone = await send(message);
      signal.throwIfAborted();
      const age = clock.now().getTime() - message.at;
      if (isDone || age >= GIVE_UP_MILLIS) {
        this.delete(message.id);
        message.done();
      } else if (this.#messages.has(message.id)) this.#backlog.repeat(message.id, age, clock.millis());
      await pause(clock, PAUSE_MILLIS, signal);
    }
    this.#isRunning = false;
    const millis = Math.ceil(this.#backlog.due - clock.millis());
    if (Number.isFinite(millis)) this.#timer = clock.after(millis, () => this.retry([]));
  }

  #next(): QueuedNotification | undefined {
    const id = this.#backlog.take(this.#options.clock.millis());
    if (id !== undefined) return this.#messages.get(id);
    if (this.#omitted === 0 || this.size >= MAX_QUEUED) return undefined;
    const summary = this.#options.summary(this.#omitted);
    this.#omitted = 0;
    this.#messages.set(summary.id, summary);
    return summary;
  }
}
