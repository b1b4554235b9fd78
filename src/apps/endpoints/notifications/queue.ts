/**
 * The undelivered notifications of the chat. They are sent one at a time and in the order of their events,
 * except that freezes go first. Messages about the same request, freeze or approver never change their order.
 *
 * Each type of event has its own quota, so that a burst of requests cannot displace the news of a freeze.
 * Messages beyond the quota are counted, and one summary later says how many there were.
 */

import type { Clock } from '../../../core/clock.js';
import { asMpcError } from '../../../core/errors.js';
import type { NotificationEvent } from '../../../signer/config/notification-settings.js';
import { type Attempt, attemptOf, DeliveryQueue, failureOf } from '../webhooks/delivery-queue.js';
import type { PostResult } from '../webhooks/post.js';
import type { ChatMessage } from './formats.js';
import { literal, type Notification } from './message.js';

export const MAX_QUEUED = 50;
export const GIVE_UP_MILLIS = 24 * 3_600_000;
/** The time between posts. Slack and Google Chat accept about one message a second. */
const GAP_MILLIS = 1_000;
/** After this time the first message is tried again before any other, as the webhook may work by then. */
const JUST_FAILED_MILLIS = 3_000;
/** A message that is sent this long after its event says when the event happened. */
const LATE_MILLIS = 10_000;
/** A first attempt may take this long before `problem` reports the message as undelivered. */
const FIRST_ATTEMPT_MILLIS = 2_000;
/**
 * The statuses with which a service refuses a message for good. After 401, 403, 404 or 410 the URL is at
 * fault, so the messages are kept for a new one. 400 can mean either: Teams sends it while a workflow is
 * turned off, and Mattermost whenever it cannot load the webhook.
 */
const REFUSALS: readonly number[] = [413, 422];

export interface QueuedNotification {
  readonly id: string;
  /** When the event occurred, milliseconds since 1970. */
  readonly at: number;
  readonly about: Pick<
    Notification,
    'id' | 'state' | 'key' | 'approver' | 'payment' | 'chain' | 'omitted'
  > & {
    readonly event: NotificationEvent;
  };
  readonly message: () => ChatMessage;
  /** Called when the message was accepted, was given up, or did not fit into the queue. */
  readonly done: () => void;
}

export interface NotificationQueueOptions {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Posts a message. Resolves to undefined if there is no webhook any more. */
  readonly post: (id: string, message: ChatMessage) => Promise<PostResult | undefined>;
  /** Creates and stores the summary that replaces `omitted` messages. */
  readonly summary: (event: NotificationEvent, omitted: number) => QueuedNotification;
  readonly warn: (reason: string) => void;
}

/** Returns what a message is about. Two messages with a common subject keep their order. */
const subjectsOf = ({ about: { event, id, key, approver, payment, chain } }: QueuedNotification): string[] =>
  [
    id && `request ${id}`,
    payment && `payment ${payment.id}`,
    chain && `chain ${chain} ${key}`,
    ['frozen', 'unfrozen'].includes(event) ? `freeze ${key}` : !id && approver && `approver ${approver}`,
  ].filter((subject) => typeof subject === 'string');

const eventsIn = ({ about }: QueuedNotification): number => about.omitted ?? 1;

/** Adds the time of the event below the heading. */
function asLate(message: ChatMessage): ChatMessage {
  const [heading, ...lines] = message.text.split('\n');
  const time = literal(`${message.time.slice(0, 19).replace('T', ' ')} UTC`);
  return {
    ...message,
    text: [heading, `This message is late. It happened at: ${time}`, ...lines].join('\n'),
  };
}

const notifications = (count: number, one: string, many: string): string =>
  count === 1 ? `1 notification ${one}` : `${count} notifications ${many}`;

export class NotificationQueue {
  readonly #options: NotificationQueueOptions;
  readonly #delivery: DeliveryQueue;
  /** The messages in the order of their events. */
  readonly #messages = new Map<string, QueuedNotification>();
  /** The summary of each event that is over its quota. It joins the messages once there is room. */
  readonly #summaries = new Map<NotificationEvent, QueuedNotification>();
  /** Why the last attempt failed, if it did. */
  #failure: string | undefined;
  #failedAt = 0;
  /** The messages that were given up: their number, and the reason and time for the last one. */
  #lost: { readonly count: number; readonly reason: string; readonly at: number } | undefined;

  constructor(options: NotificationQueueOptions) {
    this.#options = options;
    this.#delivery = new DeliveryQueue({
      clock: options.clock,
      signal: options.signal,
      gapMillis: GAP_MILLIS,
      send: (id) => this.#send(this.#messages.get(id)!),
      choose: (ids, isPaused) => this.#choose([...ids], isPaused),
    });
  }

  /** Says which messages are undelivered, and why. A message that was given up is reported for a day. */
  get problem(): string | undefined {
    const [first] = this.#messages.values();
    const count = [...this.#messages.values(), ...this.#summaries.values()].reduce(
      (sum, each) => sum + eventsIn(each),
      0,
    );
    const isWaiting = first && (this.#failure || count > 1 || this.#now - first.at >= FIRST_ATTEMPT_MILLIS);
    const lost = this.#recentlyLost;
    const problems = [
      isWaiting &&
        `${notifications(count, 'is', 'are')} not delivered yet${this.#failure ? `: ${this.#failure}` : ''}`,
      lost &&
        `${notifications(lost.count, 'was', 'were')} not delivered, and will not be sent again: ${lost.reason}`,
    ];
    return problems.filter(Boolean).join('; ') || undefined;
  }

  /** Adds a message, and returns whether it was queued. Otherwise it is counted for the summary. */
  add(queued: QueuedNotification): boolean {
    const { event } = queued.about;
    const summary = this.#summaries.get(event);
    if (summary !== undefined || this.#countOf(event) >= MAX_QUEUED) {
      const omitted = (summary ? eventsIn(summary) : 0) + eventsIn(queued);
      this.#summaries.set(event, this.#options.summary(event, omitted));
      summary?.done();
      queued.done();
      return false;
    }
    this.#messages.set(queued.id, queued);
    this.#delivery.add(queued.id);
    this.#advanceSoon();
    return true;
  }

  delete(id: string): void {
    const event = this.#messages.get(id)?.about.event;
    if (event === undefined) return;
    this.#messages.delete(id);
    this.#delivery.delete(id);
    const summary = this.#summaries.get(event);
    this.#summaries.delete(event);
    if (summary !== undefined) this.add(summary);
    if (this.#messages.size === 0) this.#failure = undefined;
  }

  /** Tries again at once, and stops reporting the messages that were given up. */
  retry(): void {
    this.#lost = undefined;
    this.#delivery.resetBackoff();
    this.#advanceSoon();
  }

  get #now(): number {
    return this.#options.clock.now().getTime();
  }

  get #recentlyLost(): { readonly count: number; readonly reason: string } | undefined {
    return this.#lost && this.#now - this.#lost.at < GIVE_UP_MILLIS ? this.#lost : undefined;
  }

  #countOf(event: NotificationEvent): number {
    return [...this.#messages.values()].filter(({ about }) => about.event === event).length;
  }

  /** Lets the caller's code finish first, because the caller may be in the middle of a state change. */
  #advanceSoon(): void {
    this.#options.clock.after(0, () => this.#delivery.advance());
  }

  /**
   * Chooses the oldest freeze, or else the oldest message. If that one has just failed, the others take turns
   * in the order of `ids`, as far as they need not wait for it.
   */
  #choose(ids: readonly string[], isPaused: boolean): string | undefined {
    const ready = ids
      .map((id) => this.#messages.get(id)!)
      .filter((each) => !isPaused || this.#firstBefore(each) === each);
    if (ready.length === 0) return undefined;
    const hasJustFailed = isPaused && this.#options.clock.millis() - this.#failedAt < JUST_FAILED_MILLIS;
    const choice = hasJustFailed ? ready : [...this.#messages.values()];
    return this.#firstBefore(choice.find(({ about }) => about.event === 'frozen') ?? choice[0]!).id;
  }

  /** Returns the message that must be sent first for `queued` to keep its order. That may be itself. */
  #firstBefore(queued: QueuedNotification): QueuedNotification {
    const subjects = subjectsOf(queued);
    for (const other of this.#messages.values()) {
      if (other === queued) break;
      if (subjectsOf(other).some((subject) => subjects.includes(subject))) return this.#firstBefore(other);
    }
    return queued;
  }

  /** Whether a message calls for the approval of a request whose end is in the queue already. */
  #asksInVain({ about: { event, id } }: QueuedNotification): boolean {
    if (event !== 'waiting' || id === undefined) return false;
    return [...this.#messages.values()].some(({ about }) => about.id === id && about.state !== undefined);
  }

  async #send(queued: QueuedNotification): Promise<Attempt> {
    const { signal, post } = this.#options;
    const isLate = this.#now - queued.at >= LATE_MILLIS;
    if (isLate && this.#asksInVain(queued)) {
      this.#finish(queued);
      return { outcome: 'dropped' };
    }
    let result: PostResult | undefined;
    try {
      const message = queued.message();
      result = await post(queued.id, isLate ? asLate(message) : message);
    } catch (error) {
      // Report only the code of an unexpected error, because its message could contain the secret URL.
      return this.#onFailure(queued, { outcome: 'failed' }, `error ${asMpcError(error).code}`);
    }
    // The message stays in the journal for the next start.
    if (signal.aborted) return { outcome: 'dropped' };
    if (result !== undefined) {
      const attempt = attemptOf(result, (status) => REFUSALS.includes(status));
      if (attempt.outcome !== 'accepted') return this.#onFailure(queued, attempt, failureOf(result));
    }
    this.#failure = undefined;
    this.#finish(queued);
    return { outcome: 'accepted' };
  }

  #onFailure(queued: QueuedNotification, attempt: Attempt, failure: string): Attempt {
    if (attempt.outcome === 'refused') {
      this.#giveUp(queued, `the webhook refused "${queued.about.event}" with ${failure}`);
      return { outcome: 'dropped' };
    }
    if (failure !== this.#failure) this.#options.warn(`a notification was not delivered: ${failure}`);
    this.#failure = failure;
    this.#failedAt = this.#options.clock.millis();
    for (const old of [...this.#messages.values()].filter(({ at }) => this.#now - at >= GIVE_UP_MILLIS))
      this.#giveUp(old, `"${old.about.event}" could not be sent for a day (${failure})`);
    return attempt;
  }

  #giveUp(queued: QueuedNotification, reason: string): void {
    this.#lost = { count: (this.#recentlyLost?.count ?? 0) + 1, reason, at: this.#now };
    this.#options.warn(`a notification is given up: ${reason}`);
    this.#finish(queued);
  }

  #finish(queued: QueuedNotification): void {
    this.delete(queued.id);
    queued.done();
  }
}
