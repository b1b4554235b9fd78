/** Paying daemons as approvers see them: in the consoles, and in a chat that all parties post to. */

import { ConsoleSnapshot, type ConsoleState } from '#src/apps/endpoints/console/state.js';
import type { Notification } from '#src/apps/endpoints/notifications/message.js';
import { Notifications } from '#src/apps/endpoints/notifications/notifications.js';
import type { ChatWebhook } from '#src/apps/endpoints/notifications/receiver.js';
import type { PartyName } from '#src/core/errors.js';
import type { Settings } from '#src/signer/config/settings.js';
import { AwaitedApprovers } from '#src/signer/service/approvers/awaited.js';
import { challengeFor } from '#src/signer/service/approvers/challenge.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import type { DaemonSettings, DaemonsWithKey } from '../daemons/daemons.js';
import { PayingDaemons } from '../daemons/payments.js';
import { PEOPLE } from './approvals.js';
import { originOf } from './people.js';

export class PaymentConsoles {
  readonly posts: (Notification & { readonly text: string })[] = [];
  /** Called before each audit record is written. */
  recording: (self: PartyName, record: AuditEvent) => void = () => {};

  /** The notifications of each party's present daemon. */
  readonly notifications = new Map<PartyName, Notifications>();

  private constructor(readonly cluster: PayingDaemons) {}

  static async start(shared: DaemonsWithKey, settings: DaemonSettings = {}): Promise<PaymentConsoles> {
    const consoles = new PaymentConsoles(
      await PayingDaemons.start(shared, { facts: true, paymentTimeoutMillis: 7 * 86_400_000, ...settings }),
    );
    for (const self of consoles.cluster.daemons.homes.parties) await consoles.restart(self);
    await consoles.cluster.pass(10_000);
    return consoles;
  }

  async restart(self: PartyName): Promise<void> {
    await this.cluster.kill(self);
    await this.up(self);
  }

  /** Connects the notifications as `serve` does. What happens during the start reaches them afterwards. */
  async up(self: PartyName): Promise<void> {
    const { cluster, posts } = this;
    const early: ((to: Notifications) => void)[] = [];
    let notifications: Notifications | undefined;
    const tell = (act: (to: Notifications) => void): void =>
      void (notifications ? act(notifications) : early.push(act));
    await cluster.up(self, {
      waits: (request, over) => tell((to) => over.signal.aborted || to.onRequestWaiting(request, over)),
      recording: (record) => {
        this.recording(self, record);
        tell((to) => to.onAuditRecord(record));
      },
    });
    const { context, daemon } = cluster.daemons.at(self);
    const post = async (_: string, message: (typeof posts)[number]) => {
      posts.push(message);
      return { status: 200 };
    };
    const ignore = (): void => {};
    notifications = new Notifications(
      { context, daemon, settings: context.settings as Settings },
      { debug: ignore, info: ignore, warn: ignore, error: ignore },
      { post, [Symbol.dispose]: ignore } as unknown as ChatWebhook,
    );
    this.notifications.set(self, notifications);
    for (const act of early) tell(act);
    const { payments } = cluster.at(self);
    payments.onEnd((payment, _, returns, file) => tell((to) => to.onPaymentEnd(payment, returns, file)));
    payments.onHeld((...held) => tell((to) => to.onHeld(...held)));
  }

  eventsAt(self: PartyName): string[] {
    return this.posts.flatMap(({ party, event }) => (party === self ? event : []));
  }

  /** Returns what the page of a signed-in approver polls. */
  async stateAt(self: PartyName, person = 'ann', find = ''): Promise<ConsoleState> {
    const { service } = this.cluster.at(self).context;
    const { context, daemon } = service;
    const parts = { context, daemon, status: async () => ({ links: [] }) };
    const snapshot = await ConsoleSnapshot.of(parts as never, new AwaitedApprovers(context));
    return JSON.parse((await snapshot.stateFor({ page: 1, find, person })).json());
  }

  /** Signs the console's challenge, and returns the time until which the decision counts. */
  decide(self: PartyName, person: keyof typeof PEOPLE, id: string, decision = 'approved'): number {
    const { context } = this.cluster.daemons.at(self);
    const { challenge, rpId: _, reason: __, ...decided } = challengeFor(context, { id, decision });
    const signed = PEOPLE[person].sign(challenge, { origin: originOf({ self }) });
    context.decisions.decide(id, { person, ...decided, ...signed });
    return decided.until;
  }
}
