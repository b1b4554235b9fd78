/** Hands the events of a daemon to the webhook and to the `notify` script. Nothing waits for either, and their failures are only reported. */
import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import { EVENTS, type NotificationEvent } from '../../config/notification-settings.js';
import type { Settings } from '../../config/settings.js';
import { pause } from '../../core/clock.js';
import { asMpcError } from '../../core/errors.js';
import type { ApprovalRequest } from '../../daemon/approvals/approval-request.js';
import { Notifier } from '../../daemon/approvals/notify.js';
import type { TransportLogger } from '../../network/log.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import type { Table } from '../../storage/journal/journal.js';
import { type Details, eventOf, notificationOf, type Source, waitingEvent } from './events.js';
import { bodyOf, chatText, type Notification } from './message.js';
import { GIVE_UP_MILLIS, Queue, type Queued } from './queue.js';
import type { Receiver } from './receiver.js';

/** Backups count as failing, or as working again, after two checks in a row: a busy daemon may take its folder for hanging. */
const CHECK_MILLIS = 2_000;
/** The rejections of so many requests are remembered. */
const MAX_REJECTED = 10_000;

/** An undelivered message by its id, or `null` under the name of something that was announced. */
export const storedNotification = z
  .strictObject({ event: z.enum(EVENTS), at: z.number(), body: z.string() })
  .nullable();

export class Notifications implements Disposable {
  /** Why the last post failed, if it did. */
  problem: string | undefined;
  readonly #source: Source;
  readonly #logger: TransportLogger;
  readonly #stored: Table<z.output<typeof storedNotification>>;
  readonly #queues = new Map<NotificationEvent, Queue>();
  readonly #scripts = new Map<NotificationEvent, Notifier>();
  readonly #rejected = new Set<string>();
  #receiver: Receiver | undefined;

  constructor(source: Source, logger: TransportLogger, receiver: Receiver | undefined) {
    const { journal, clock, signal, statements } = source.context;
    this.#source = source;
    this.#logger = logger;
    this.#stored = journal.table('notifications', storedNotification);
    for (const event of EVENTS) {
      const failed = (reason: string): void => logger.warn({ reason }, 'the program of `notify`');
      this.#scripts.set(event, new Notifier(undefined, { failed, signal }));
      const send = (message: Queued): Promise<boolean> => this.#send(message);
      const summary = (omitted: number): Queued => this.#message({ event, omitted });
      this.#queues.set(event, new Queue({ clock, signal: AbortSignal.any([signal]), send, summary }));
    }
    this.use(receiver);
    for (const id of this.#stored.keys()) {
      const stored = this.#stored.getIfIntact(id);
      if (stored)
        this.#queues
          .get(stored.event)!
          .add({ id, at: stored.at, body: () => stored.body, done: () => this.#forget(id) });
    }
    statements.prohibitions.frozenByPeer = (key, operator) =>
      this.#guarded(() => this.#announce({ event: 'frozen', key, operator }));
    // It rejects when the daemon ends.
    this.#watchBackups().catch(() => {});
  }

  /** Throws `CONFIG` or `FILE`. Daemons without a webhook load no HTTP client. */
  static async receiverOf({ notifications }: Settings): Promise<Receiver | undefined> {
    return notifications && (await import('./receiver.js')).Receiver.read(notifications);
  }

  /** Follows the settings in force, and tries all undelivered messages again. */
  use(receiver: Receiver | undefined): void {
    const { notify, notifyEvents = ['waiting'] } = this.#source.settings;
    this.#receiver?.[Symbol.dispose]();
    this.#receiver = receiver;
    this.problem = undefined;
    for (const [event, script] of this.#scripts)
      script.program = notifyEvents.includes(event) ? notify : undefined;
    for (const queue of this.#queues.values()) queue.retry();
  }

  /** A request has begun to wait. The webhook hears of it again only after it was approved here, or when others decide on it. */
  waits(request: ApprovalRequest, over: Pick<AbortController, 'signal'>): void {
    this.#guarded(() => {
      const { context, settings } = this.#source;
      const at = this.#now;
      const notification = (): Notification =>
        notificationOf(this.#source, waitingEvent(this.#source, request), at);
      const script = this.#scripts.get('waiting')!;
      if (script.program) script.tell(request, over.signal, () => scriptFields(notification()));
      const mark = `${context.policyApprovals.waitsForPeople(request) ? 'policy' : 'user'} ${request.id}`;
      const queue = this.#queueOf('waiting');
      if (queue === undefined || this.#stored.has(mark)) return;
      const [id, until] = [randomUUID(), at + settings.requestTimeoutMillis];
      const done = (): void =>
        this.#guarded(() => over.signal.aborted || this.#stored.put(mark, null, until));
      if (queue.add({ id, at, body: () => bodyOf(notification()), done }))
        over.signal.addEventListener('abort', () => queue.delete(id));
    });
  }

  /** Takes a record before the audit log does. */
  recording(record: AuditEvent): void {
    if (this.#receiver === undefined && this.#source.settings.notifyEvents === undefined) return;
    this.#guarded(() => {
      if (
        record.event === 'decided' ||
        record.event === 'done' ||
        (record.event === 'failed' && record.state)
      )
        for (const by of ['policy', 'user']) this.#forget(`${by} ${record.id}`);
      const details = eventOf(this.#source, record);
      if (details === undefined || this.#rejected.has(details.id ?? '')) return;
      if (details.id !== undefined && this.#rejected.add(details.id).size > MAX_REJECTED)
        this.#rejected.delete(this.#rejected.values().next().value!);
      this.#announce(details);
    });
  }

  [Symbol.dispose](): void {
    this.#receiver?.[Symbol.dispose]();
  }

  get receiver(): Receiver | undefined {
    return this.#receiver;
  }

  get #now(): number {
    return this.#source.context.clock.now().getTime();
  }

  #queueOf(event: NotificationEvent): Queue | undefined {
    const events = this.#source.settings.notifications?.events ?? EVENTS;
    return this.#receiver && events.includes(event) ? this.#queues.get(event) : undefined;
  }

  #message(details: Details): Queued {
    const [id, at] = [randomUUID(), this.#now];
    return {
      id,
      at,
      body: () => bodyOf(notificationOf(this.#source, details, at)),
      done: () => this.#forget(id),
    };
  }

  #announce(details: Details): void {
    const { event } = details;
    const message = this.#message(details);
    const { id, at } = message;
    this.#scripts
      .get(event)!
      .tell(undefined, undefined, () => scriptFields(notificationOf(this.#source, details, at)));
    if (this.#queueOf(event)?.add(message))
      this.#stored.put(id, { event, at, body: message.body() }, at + GIVE_UP_MILLIS);
  }

  async #send({ id, body }: Queued): Promise<boolean> {
    const { clock, signal } = this.#source.context;
    const receiver = this.#receiver;
    const attempt = async (): Promise<string | undefined> =>
      await receiver?.post({ id, body: body() }, clock, signal);
    // The message of an unexpected error could quote the URL.
    const failure = await attempt().catch((error: unknown) => `error ${asMpcError(error).code}`);
    if (signal.aborted || receiver !== this.#receiver) return failure === undefined;
    const problem = failure && `the last notification was not delivered: ${failure}`;
    if (problem !== undefined && problem !== this.problem)
      this.#logger.warn({ reason: problem }, 'notifications');
    this.problem = problem;
    return failure === undefined;
  }

  /** Announces failing backups once a day, however often they are retried. */
  async #watchBackups(): Promise<void> {
    const { context, daemon } = this.#source;
    const event = 'backup-failed';
    for (let wasFailing: boolean | undefined; ; ) {
      await pause(context.clock, CHECK_MILLIS, context.signal);
      if (!this.#queueOf(event) && !this.#scripts.get(event)!.program) continue;
      this.#guarded(() => {
        const [reason] = daemon.backups.problems();
        if (reason === undefined && wasFailing === false) this.#forget(event);
        if (reason !== undefined && wasFailing && !this.#stored.has(event)) {
          this.#stored.put(event, null, this.#now + GIVE_UP_MILLIS);
          const [key] = context.backups.auto?.failures.keys() ?? [];
          this.#announce({ event, key, reason });
        }
        wasFailing = reason !== undefined;
      });
    }
  }

  #forget(key: string): void {
    this.#guarded(() => this.#stored.has(key) && this.#stored.delete(key));
  }

  /** A notification must never fail the request or the freeze that it is about. */
  #guarded(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.#logger.warn({ reason: asMpcError(error).message }, 'notifications');
    }
  }
}

/** For scripts, `text` has always been the text to sign. */
const scriptFields = (notification: Notification): object => ({
  ...notification,
  chatText: chatText(notification),
});
