/**
 * Sends a daemon's events to two receivers: the webhook of a chat service, and the operator's script that the
 * setting `notify` names. The daemon never waits for either receiver. If one fails, the daemon only reports
 * the failure.
 *
 * This folder implements notifications for approvers and operators.
 */

import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import { pause } from '../../../core/clock.js';
import { asMpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { EVENTS, type NotificationEvent } from '../../../signer/config/notification-settings.js';
import { longestLifetimeOf, type Settings } from '../../../signer/config/settings.js';
import type { ApprovalRequest } from '../../../signer/daemon/approvals/approval-request.js';
import { Notifier } from '../../../signer/daemon/approvals/notify.js';
import { type Sighting, twoMachinesText } from '../../../signer/daemon/two-machines.js';
import type { CurrentProxy } from '../../../signer/network/http-proxy.js';
import type { TransportLogger } from '../../../signer/network/log.js';
import type { FileProgress, Payment, PaymentCause } from '../../../signer/public-types/payment.js';
import type { DroppedProposal } from '../../../signer/service/approvals/overtaken-edits.js';
import { firstBackupGap, firstBackupProblem } from '../../../signer/service/backups/backup-status.js';
import { OUTDATED } from '../../../signer/storage/audit/proposal.js';
import type { AuditEvent } from '../../../signer/storage/audit/record.js';
import type { JournalTable } from '../../../signer/storage/journal/journal.js';
import type { Finding } from '../../../treasury/payments/watch.js';
import type { PostResult } from '../webhooks/post.js';
import { endIdOf } from '../webhooks/start-webhooks.js';
import {
  eventOf,
  fileEvent,
  frozenEvent,
  hasExpired,
  type NotificationDetails,
  type NotificationSource,
  notificationOf,
  paymentEvent,
  unfrozenEvent,
  waitingEvent,
} from './events.js';
import type { ChatMessage } from './formats.js';
import { chatText, type Notification } from './message.js';
import { GIVE_UP_MILLIS, NotificationQueue, type QueuedNotification } from './queue.js';
import type { ChatWebhook } from './receiver.js';
import { type CallForApproval, Reminders } from './reminders.js';
import { ReportedRequests, reportedRequestSchema } from './reported-requests.js';
import { WatchEvents } from './watch-events.js';

/**
 * The interval between checks of the backups and the limits. A change between working and failing counts only
 * if two checks in a row see it. A single check on a busy daemon can wrongly find that the backup disk hangs.
 */
const CHECK_MILLIS = 2_000;

/** A check that visits all keys runs less often. That also leaves the peers time to report a new backup. */
const GAP_CHECK = { mark: 'backup gap', millis: 30_000 } as const;
/** How often the initiators of reported requests are looked for. A restart of one takes less. */
const ABSENCE_MILLIS = 30_000;

/** How often two machines under one name are reported, so that not even a lying peer can flood the chat. */
const TWO_MACHINES_MILLIS = 3_600_000;

/**
 * An entry in the journal, the daemon's store for state that must survive a restart. There are two kinds:
 *
 * - An undelivered message, stored under its id.
 * - `null`, which means "already reported". It is stored under the event of a lasting problem, under the end
 *   of a payment, or under a key that contains the id of a waiting request.
 */
export const storedNotification = z
  .strictObject({ event: z.enum(EVENTS), at: z.number(), body: z.string() })
  .nullable();

export class Notifications implements Disposable {
  readonly #source: NotificationSource;
  readonly #logger: TransportLogger;
  readonly #stored: JournalTable<z.output<typeof storedNotification>>;
  readonly #queue: NotificationQueue;
  readonly #scripts = new Map<NotificationEvent, Notifier>();
  readonly #requests: ReportedRequests;
  readonly #reminders: Reminders;
  readonly #watchEvents: WatchEvents;
  /** The approvers who are known to be suspended somewhere. The lifting of no suspension is no news. */
  readonly #suspended = new Set<string>();
  readonly #proxy: CurrentProxy | undefined;
  #receiver: ChatWebhook | undefined;

  constructor(
    source: NotificationSource,
    logger: TransportLogger,
    receiver: ChatWebhook | undefined,
    proxy?: CurrentProxy,
  ) {
    const { journal, clock, signal, decisions } = source.context;
    this.#source = source;
    this.#logger = logger;
    this.#proxy = proxy;
    this.#stored = journal.table('notifications', storedNotification);
    for (const event of EVENTS) {
      const failed = (reason: string): void => logger.warn({ reason }, 'the program of `notify`');
      this.#scripts.set(event, new Notifier(undefined, { failed, signal }));
    }
    this.#queue = new NotificationQueue({
      clock,
      signal,
      post: (id, message) => this.#post(id, message),
      summary: (event, omitted) => this.#store(this.#message({ event, omitted })),
      warn: (reason) => logger.warn({ reason }, 'notifications'),
    });
    this.use(receiver);
    for (const id of this.#stored.keys()) {
      const stored = this.#stored.getIfIntact(id);
      if (!stored) continue;
      const message = jsonOf(stored.body, 'a stored notification', 'FILE') as ChatMessage;
      const done = (): void => this.#forget(id);
      this.#queue.add({
        id,
        at: stored.at,
        about: { ...message, event: stored.event },
        message: () => message,
        done,
      });
    }
    this.#requests = new ReportedRequests(source, {
      table: journal.table('reported requests', reportedRequestSchema),
      announce: (...message) => this.#announce(...message),
      hasReceiver: () => this.#hasReceiver,
      guard: (act) => this.#runAndLogErrors(act),
    });
    this.#reminders = new Reminders(source, {
      marks: this.#stored,
      post: (reminder) => this.#callForApproval(reminder, true),
      guard: (act) => this.#runAndLogErrors(act),
    });
    this.#watchEvents = new WatchEvents(source, {
      marks: this.#stored,
      isWanted: (event) => this.#isWanted(event),
      announce: (...message) => this.#announce(...message),
    });
    decisions.prohibitions.frozenByPeer = (key, operator, isFrozen) =>
      this.#runAndLogErrors(() =>
        this.#announce((isFrozen ? frozenEvent : unfrozenEvent)(source, key, operator)),
      );
    // The promises reject when the daemon stops, which is not an error.
    void Promise.allSettled([
      this.#watch('backup-failed', () => firstBackupProblem(source)),
      this.#watch('backup-failed', () => ({ reason: firstBackupGap(source) }), GAP_CHECK),
      this.#watch('limit-problem', () => ({ reason: source.context.limits.problems().at(-1) })),
      this.#watchInitiators(),
    ]);
  }

  /**
   * Reads the chat webhook that the settings configure, if any. The import is dynamic, so that a daemon
   * without a webhook does not load an HTTP client. Throws `CONFIG` or `FILE`.
   */
  static async receiverOf({ notifications }: Settings): Promise<ChatWebhook | undefined> {
    return notifications && (await import('./receiver.js')).ChatWebhook.read(notifications);
  }

  /**
   * Applies the current settings, switches to the webhook `receiver`, and retries all undelivered messages.
   */
  use(receiver: ChatWebhook | undefined): void {
    const { notify, notifyEvents = ['waiting'] } = this.#source.settings;
    this.#receiver?.[Symbol.dispose]();
    this.#receiver = receiver;
    // Suspensions are not followed while there is no receiver.
    const { suspended, prohibitions } = this.#source.context.decisions;
    for (const person of [...suspended, ...prohibitions.unnamed]) this.#suspended.add(person);
    for (const [event, script] of this.#scripts)
      script.program = notifyEvents.includes(event) ? notify : undefined;
    this.#queue.retry();
  }

  /**
   * Reports that a request has started to wait for approval. `over.signal` is aborted when the wait ends. The
   * webhook is normally notified once per request. It is notified again only in these cases:
   *
   * - A reminder is due (see `Reminders`).
   * - This party had approved the request, and the request waits again.
   * - An approval does not count any more (see `ReportedRequests`).
   * - The request stops waiting for the approvers and waits for the operator instead, or the other way round.
   */
  onRequestWaiting(request: ApprovalRequest, over: Pick<AbortController, 'signal'>): void {
    this.#runAndLogErrors(() => {
      const { context, settings } = this.#source;
      const mark = `${context.policyApprovals.waitsForPeople(request) ? 'policy' : 'user'} ${request.id}`;
      const isNew = !this.#stored.has(mark);
      // A reload may add a receiver before a reminder is due.
      this.#reminders.waits(request, over, isNew);
      if (!this.#hasReceiver) return;
      const { signal } = over;
      const until = this.#now + longestLifetimeOf(settings);
      const isPosted = isNew && this.#isPosted('waiting') && !hasExpired(this.#source, request);
      const details = (): NotificationDetails => waitingEvent(this.#source, request);
      const done = (): void =>
        this.#runAndLogErrors(() => isPosted && !signal.aborted && this.#stored.put(mark, null, until));
      this.#callForApproval({ request, signal, details, done }, isPosted);
      this.#requests.waits(request, isNew);
    });
  }

  /** The message is not stored, because after a restart the request either waits again, or needs nobody. */
  #callForApproval({ request, signal, details, done }: CallForApproval, isForChat: boolean): void {
    const id = randomUUID();
    const at = this.#now;
    const notification = (): Notification => notificationOf(this.#source, details(), at);
    const script = this.#scripts.get('waiting')!;
    if (script.program) script.notify(request, signal, () => withText(notification()));
    const about = { event: 'waiting', id: request.id } as const;
    if (!isForChat || !this.#isPosted('waiting')) done();
    else if (this.#queue.add({ id, at, about, message: () => withText(notification()), done }))
      signal.addEventListener('abort', () => this.#queue.delete(id));
  }

  /**
   * Sends the notification, if any, for an audit record. Called before the record is written to the audit
   * log.
   */
  onAuditRecord(record: AuditEvent): void {
    if (!this.#hasReceiver) return;
    this.#runAndLogErrors(() => {
      if (
        record.event === 'decided' ||
        record.event === 'done' ||
        (record.event === 'failed' && record.state)
      )
        // The request has stopped waiting, so delete the journal entries that mark it as reported.
        for (const by of ['policy', 'user']) this.#forget(`${by} ${record.id}`);
      this.#requests.recording(record);
      // A freeze is lifted only after its record is written, and the message says whether another remains.
      if (record.event === 'unfreeze')
        queueMicrotask(() => this.#runAndLogErrors(() => this.#report(record)));
      else this.#report(record);
    });
  }

  #report(record: AuditEvent): void {
    const details = eventOf(this.#source, record);
    if (record.event === 'suspension') {
      const { person, suspended } = record;
      if (!suspended && !this.#suspended.has(person)) return;
      // The reason of a lifting says where the approver is still suspended.
      this.#suspended[suspended || details?.reason ? 'add' : 'delete'](person);
    }
    if (details !== undefined) this.#announce(details);
  }

  /**
   * Reports the end of a payment. A restart can repeat that end, which is then not reported again. The script
   * hears of each row of a file, and the chat gets one message when `file` says that all have ended. That
   * can take days, so the chat also hears of a file's first row that goes wrong on the chain.
   */
  onPaymentEnd(payment: Payment, returns = 0, file?: FileProgress): void {
    const once = (mark: string, act: () => void): void => {
      if (this.#stored.has(mark)) return;
      act();
      this.#stored.put(mark, null, this.#now + GIVE_UP_MILLIS);
    };
    this.#runAndLogErrors(() => {
      const details = paymentEvent(payment);
      if (payment.file ? this.#scripts.get(details.event)!.program : this.#isWanted(details.event))
        once(endIdOf(payment, returns), () =>
          payment.file ? this.#runScript(details) : this.#announce(details),
        );
      const isAlarming = payment.state !== 'paid' && payment.hash !== undefined;
      if (payment.file && file === undefined && isAlarming && this.#isPosted(details.event))
        once(`file ${payment.file.id} ${details.event}`, () => this.#enqueue(details));
      if (file === undefined) return;
      const whole = fileEvent(payment, file);
      if (this.#isPosted(whole.event))
        once(`file ${file.id} ${JSON.stringify(file.states)}`, () => this.#enqueue(whole));
    });
  }

  /** Posts that an approved payment request waits for a signer. Its approvers would take it for paid. */
  onHeld(id: string, reason: string, cause: PaymentCause): void {
    this.#runAndLogErrors(() => this.#hasReceiver && this.#requests.held(id, reason, cause));
  }

  /** Follows the message that a proposal is outdated. Its author would otherwise wait for it to come back. */
  onDroppedProposal({ why, ...proposal }: DroppedProposal): void {
    const about = { ...proposal, from: this.#source.context.self, operation: 'approvals' };
    this.#runAndLogErrors(() =>
      this.#announce({ event: 'rejected', ...about, reason: OUTDATED, warnings: [why] }),
    );
  }

  onTwoMachines(sighting: Sighting): void {
    this.#runAndLogErrors(() => {
      const mark = `two-machines ${sighting.party}`;
      if (!this.#isWanted('two-machines') || this.#stored.has(mark)) return;
      this.#announce({ event: 'two-machines', peer: sighting.party, reason: twoMachinesText(sighting) });
      this.#stored.put(mark, null, this.#now + TWO_MACHINES_MILLIS);
    });
  }

  onFinding(finding: Finding): void {
    this.#runAndLogErrors(() => this.#watchEvents.found(finding));
  }

  [Symbol.dispose](): void {
    this.#receiver?.[Symbol.dispose]();
  }

  get receiver(): ChatWebhook | undefined {
    return this.#receiver;
  }

  /** Says which messages are undelivered, and why. */
  get problem(): string | undefined {
    return this.#queue.problem;
  }

  get #now(): number {
    return this.#source.context.clock.now().getTime();
  }

  get #hasReceiver(): boolean {
    return this.#receiver !== undefined || this.#source.settings.notify !== undefined;
  }

  #isPosted(event: NotificationEvent): boolean {
    const events = this.#source.settings.notifications?.events ?? EVENTS;
    return this.#receiver !== undefined && events.includes(event);
  }

  #isWanted(event: NotificationEvent): boolean {
    return this.#isPosted(event) || this.#scripts.get(event)!.program !== undefined;
  }

  #message(details: NotificationDetails): QueuedNotification {
    const id = randomUUID();
    const at = this.#now;
    return {
      id,
      at,
      about: details,
      message: () => withText(notificationOf(this.#source, details, at)),
      done: () => this.#forget(id),
    };
  }

  /**
   * Sends an event to the receivers that get it, or that get one of the events that it `corrects`. `request`
   * is the waiting request, which the script gets in full.
   */
  #announce(
    details: NotificationDetails,
    corrects: readonly NotificationEvent[] = [],
    request?: ApprovalRequest,
  ): void {
    const events = [details.event, ...corrects];
    this.#runScript(details, events, request);
    if (events.some((each) => this.#isPosted(each))) this.#enqueue(details);
  }

  #runScript(details: NotificationDetails, events = [details.event], request?: ApprovalRequest): void {
    const at = this.#now;
    events
      .map((each) => this.#scripts.get(each)!)
      .find(({ program }) => program !== undefined)
      ?.notify(request, undefined, () => withText(notificationOf(this.#source, details, at)));
  }

  #enqueue(details: NotificationDetails): void {
    const queued = this.#message(details);
    if (this.#queue.add(queued)) this.#store(queued);
  }

  /** Keeps a message for the next start, until it is delivered. */
  #store(queued: QueuedNotification): QueuedNotification {
    const { id, at, about } = queued;
    const body = JSON.stringify(queued.message());
    this.#stored.put(id, { event: about.event, at, body }, at + GIVE_UP_MILLIS);
    return queued;
  }

  async #post(id: string, message: ChatMessage): Promise<PostResult | undefined> {
    const { clock, signal } = this.#source.context;
    const receiver = this.#receiver;
    const result = await receiver?.post(id, message, clock, signal, this.#proxy?.());
    // After a reload, the answer of the earlier webhook must neither drop the message nor start a pause.
    const isOutdated = receiver !== this.#receiver && !signal.aborted;
    if (isOutdated && (typeof result !== 'object' || result.status >= 300)) return this.#post(id, message);
    return result;
  }

  /**
   * Watches for a lasting problem, which `problemOf` describes while it exists. The problem is reported once
   * a day, no matter how often the daemon meets it.
   */
  async #watch(
    event: NotificationEvent,
    problemOf: () => Pick<NotificationDetails, 'key' | 'reason'>,
    { mark, millis }: { mark: string; millis: number } = { mark: event, millis: CHECK_MILLIS },
  ): Promise<void> {
    const { context } = this.#source;
    for (let wasFailing: boolean | undefined; ;) {
      await pause(context.clock, millis, context.signal);
      if (!this.#isWanted(event)) continue;
      this.#runAndLogErrors(() => {
        const { key, reason } = problemOf();
        if (reason === undefined && wasFailing === false) this.#forget(mark);
        if (reason !== undefined && wasFailing && !this.#stored.has(mark)) {
          this.#stored.put(mark, null, this.#now + GIVE_UP_MILLIS);
          this.#announce({ event, key, reason });
        }
        wasFailing = reason !== undefined;
      });
    }
  }

  async #watchInitiators(): Promise<void> {
    const { clock, signal } = this.#source.context;
    for (;;) {
      await pause(clock, ABSENCE_MILLIS, signal);
      if (this.#hasReceiver) this.#runAndLogErrors(() => this.#requests.checkInitiators());
    }
  }

  #forget(key: string): void {
    this.#runAndLogErrors(() => this.#stored.has(key) && this.#stored.delete(key));
  }

  /**
   * Runs `act`, and logs any error instead of throwing it. Otherwise an error in a notification could break
   * the action that it reports, such as a freeze.
   */
  #runAndLogErrors(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.#logger.warn({ reason: asMpcError(error).message }, 'notifications');
    }
  }
}

const withText = (notification: Notification): ChatMessage => ({
  text: chatText(notification),
  ...notification,
});
